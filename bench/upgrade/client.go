//go:build go1.27

// A client-go client with one HTTP/2 connection, as controllers have: client KUBECONFIG CONFIGMAP...
// It patches one of them every 100 ms until stdin is closed, and prints a line of JSON for each request.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"sync"
	"syscall"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"
)

type attemptsKey struct{}

// countingTransport makes client-go's own retries visible.
type countingTransport struct{ next http.RoundTripper }

func (t countingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	*request.Context().Value(attemptsKey{}).(*int)++
	return t.next.RoundTrip(request)
}

func reason(err error) string {
	var status apierrors.APIStatus
	switch {
	case errors.As(err, &status):
		return fmt.Sprint(status.Status().Code)
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refused"
	case errors.Is(err, syscall.ECONNRESET):
		return "reset"
	case os.IsTimeout(err):
		return "timeout"
	}
	return "other"
}

func write(configMaps dynamic.ResourceInterface, name string) {
	began, attempts, failure := time.Now(), 0, ""
	ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), attemptsKey{}, &attempts), time.Minute)
	defer cancel()
	patch := fmt.Appendf(nil, `{"data":{"client-go":"%d"}}`, began.UnixNano())
	if _, err := configMaps.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
		failure = reason(err) + ": " + err.Error()
	}
	result := map[string]any{
		"at":      float64(began.UnixMilli()) / 1000,
		"took":    time.Since(began).Seconds(),
		"failure": failure,
		"retries": max(0, attempts-1),
	}
	if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
		log.Fatal(err)
	}
}

func main() {
	config, err := clientcmd.BuildConfigFromFlags("", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	config.QPS = -1
	config.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil } // ignore $HTTPS_PROXY
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return countingTransport{next} })
	resource := schema.GroupVersionResource{Version: "v1", Resource: "configmaps"}
	configMaps := dynamic.NewForConfigOrDie(config).Resource(resource).Namespace("default")

	closed := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		close(closed)
	}()
	var pending sync.WaitGroup
	defer pending.Wait()
	names, ticks := os.Args[2:], time.Tick(100*time.Millisecond)
	for turn := 0; ; turn++ {
		select {
		case <-closed:
			return
		case <-ticks:
			pending.Go(func() { write(configMaps, names[turn%len(names)]) })
		}
	}
}

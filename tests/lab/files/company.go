//go:build go1.27

// The services that a regulated company attaches to its API servers.
//
//	company kms DIRECTORY            a KMS v2 plugin, which listens on DIRECTORY/kms.sock and writes DIRECTORY/history
//	company https ADDRESS PAIR_FILE  an OIDC issuer, an audit backend and an authorizer; it prints the path of each request
package main

import (
	"context"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"google.golang.org/grpc"
	kms "k8s.io/kms/apis/v2"
)

const keyID = "lab"

type object = map[string]any

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// The plugin protects nothing: it only reverses the bytes of a key.
type plugin struct {
	kms.UnimplementedKeyManagementServiceServer
}

func reversed(data []byte) []byte {
	result := slices.Clone(data)
	slices.Reverse(result)
	return result
}

func (plugin) Status(context.Context, *kms.StatusRequest) (*kms.StatusResponse, error) {
	return &kms.StatusResponse{Version: "v2", Healthz: "ok", KeyId: keyID}, nil
}

func (plugin) Encrypt(_ context.Context, request *kms.EncryptRequest) (*kms.EncryptResponse, error) {
	return &kms.EncryptResponse{Ciphertext: reversed(request.Plaintext), KeyId: keyID}, nil
}

func (plugin) Decrypt(_ context.Context, request *kms.DecryptRequest) (*kms.DecryptResponse, error) {
	return &kms.DecryptResponse{Plaintext: reversed(request.Ciphertext)}, nil
}

// Like the plugins of cloud providers, it deletes whatever socket is at its path when it starts, and again when it stops.
func serveKMS(directory string) {
	history := must(os.OpenFile(filepath.Join(directory, "history"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644))
	if syscall.Flock(int(history.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		fmt.Fprintln(history, "overlap")
	}
	fmt.Fprintln(history, "start")
	socket := filepath.Join(directory, "kms.sock")
	os.Remove(socket)
	server := grpc.NewServer()
	kms.RegisterKeyManagementServiceServer(server, plugin{})
	go server.Serve(must(net.Listen("unix", socket)))

	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	<-stop
	time.Sleep(time.Second) // for the calls in flight
	server.Stop()
	fmt.Fprintln(history, "stop")
}

func encoded(data []byte) string {
	return base64.RawURLEncoding.EncodeToString(data)
}

func signedToken(key *rsa.PrivateKey, claims object) string {
	header := object{"alg": "RS256", "kid": keyID}
	text := encoded(must(json.Marshal(header))) + "." + encoded(must(json.Marshal(claims)))
	digest := sha256.Sum256([]byte(text))
	return text + "." + encoded(must(rsa.SignPKCS1v15(nil, key, crypto.SHA256, digest[:])))
}

func serveHTTPS(address, pairFile string) {
	key := must(tls.LoadX509KeyPair(pairFile, pairFile)).PrivateKey.(*rsa.PrivateKey)
	issuer := "https://" + address
	handle := func(path string, respond func(body []byte) object) {
		http.HandleFunc(path, func(writer http.ResponseWriter, request *http.Request) {
			fmt.Println(path)
			body, _ := io.ReadAll(request.Body)
			writer.Header().Set("Content-Type", "application/json")
			json.NewEncoder(writer).Encode(respond(body))
		})
	}
	handle("/.well-known/openid-configuration", func([]byte) object {
		return object{"issuer": issuer, "jwks_uri": issuer + "/keys", "id_token_signing_alg_values_supported": []string{"RS256"}}
	})
	handle("/keys", func([]byte) object {
		modulus, exponent := encoded(key.N.Bytes()), encoded(big.NewInt(int64(key.E)).Bytes())
		return object{"keys": []object{{"kty": "RSA", "use": "sig", "kid": keyID, "n": modulus, "e": exponent}}}
	})
	handle("/credential", func([]byte) object {
		expiry := time.Now().Add(2 * time.Minute)
		claims := object{"iss": issuer, "aud": "kubernetes", "sub": "operator", "groups": []string{"platform"}, "exp": expiry.Unix()}
		status := object{"token": signedToken(key, claims), "expirationTimestamp": expiry.UTC().Format(time.RFC3339)}
		return object{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": status}
	})
	handle("/audit", func([]byte) object { return object{} })
	// It denies the namespace `vault` to everybody, and has no opinion on anything else.
	handle("/authorize", func(body []byte) object {
		var review struct {
			Spec struct{ ResourceAttributes struct{ Namespace string } }
		}
		json.Unmarshal(body, &review)
		status := object{"allowed": false, "denied": review.Spec.ResourceAttributes.Namespace == "vault"}
		return object{"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "status": status}
	})
	log.Fatal(http.ListenAndServeTLS(address, pairFile, pairFile, nil))
}

func main() {
	if os.Args[1] == "kms" {
		serveKMS(os.Args[2])
	} else {
		serveHTTPS(os.Args[2], os.Args[3])
	}
}

//go:build go1.27

// A minimal CSI driver. `plugin NAME NODE` is its node plugin, which stages each volume as a tmpfs, so the data is gone
// when the kubelet unstages it, and publishes it as a bind mount. `registrar NAME` registers it with the kubelet.
// https://github.com/container-storage-interface/spec/blob/master/spec.md
package main

import (
	"context"
	"errors"
	"log"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	registration "k8s.io/kubelet/pkg/apis/pluginregistration/v1"
)

type driver struct {
	csi.UnimplementedIdentityServer
	csi.UnimplementedNodeServer
	registration.UnimplementedRegistrationServer
	name, node, socket string
}

func (d *driver) GetInfo(context.Context, *registration.InfoRequest) (*registration.PluginInfo, error) {
	return &registration.PluginInfo{
		Type: registration.CSIPlugin, Name: d.name, Endpoint: d.socket, SupportedVersions: []string{"1.0.0"},
	}, nil
}

func (d *driver) NotifyRegistrationStatus(_ context.Context, status *registration.RegistrationStatus) (*registration.RegistrationStatusResponse, error) {
	if !status.PluginRegistered {
		// Like node-driver-registrar. Older kubelets try again only when the restarted container has a new socket.
		log.Fatalf("registration failed: %s", status.Error)
	}
	return &registration.RegistrationStatusResponse{}, nil
}

func (d *driver) GetPluginInfo(context.Context, *csi.GetPluginInfoRequest) (*csi.GetPluginInfoResponse, error) {
	return &csi.GetPluginInfoResponse{Name: d.name, VendorVersion: "lab"}, nil
}

func (d *driver) GetPluginCapabilities(context.Context, *csi.GetPluginCapabilitiesRequest) (*csi.GetPluginCapabilitiesResponse, error) {
	return &csi.GetPluginCapabilitiesResponse{}, nil
}

func (d *driver) Probe(context.Context, *csi.ProbeRequest) (*csi.ProbeResponse, error) {
	return &csi.ProbeResponse{}, nil
}

func (d *driver) NodeGetInfo(context.Context, *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	return &csi.NodeGetInfoResponse{NodeId: d.node}, nil
}

func (d *driver) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (*csi.NodeGetCapabilitiesResponse, error) {
	stages := &csi.NodeServiceCapability_RPC{Type: csi.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME}
	return &csi.NodeGetCapabilitiesResponse{
		Capabilities: []*csi.NodeServiceCapability{{Type: &csi.NodeServiceCapability_Rpc{Rpc: stages}}},
	}, nil
}

func (d *driver) NodeStageVolume(_ context.Context, request *csi.NodeStageVolumeRequest) (*csi.NodeStageVolumeResponse, error) {
	return &csi.NodeStageVolumeResponse{}, mount(request.VolumeId, request.StagingTargetPath, "tmpfs", 0)
}

func (d *driver) NodeUnstageVolume(_ context.Context, request *csi.NodeUnstageVolumeRequest) (*csi.NodeUnstageVolumeResponse, error) {
	return &csi.NodeUnstageVolumeResponse{}, unmount(request.StagingTargetPath)
}

func (d *driver) NodePublishVolume(_ context.Context, request *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	return &csi.NodePublishVolumeResponse{}, mount(request.StagingTargetPath, request.TargetPath, "", syscall.MS_BIND)
}

func (d *driver) NodeUnpublishVolume(_ context.Context, request *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	if err := unmount(request.TargetPath); err != nil {
		return nil, err
	}
	return &csi.NodeUnpublishVolumeResponse{}, remove(request.TargetPath)
}

// mount is idempotent, because a restarted kubelet stages and publishes every volume again.
func mount(source, target, kind string, flags uintptr) error {
	if mounted, err := isMounted(target); mounted || err != nil {
		return err
	}
	if err := os.MkdirAll(target, 0o750); err != nil {
		return err
	}
	return syscall.Mount(source, target, kind, flags, "")
}

func unmount(target string) error {
	if mounted, err := isMounted(target); !mounted {
		return err
	}
	return syscall.Unmount(target, 0)
}

func isMounted(target string) (bool, error) {
	table, err := os.ReadFile("/proc/self/mounts")
	return slices.Contains(strings.Fields(string(table)), target), err
}

func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

func logged(ctx context.Context, request any, call *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	response, err := handle(ctx, request)
	if !strings.HasSuffix(call.FullMethod, "Capabilities") {
		log.Printf("%s %v: error %v", call.FullMethod, request, err)
	}
	return response, err
}

func serve(server *grpc.Server, socket string) {
	if err := errors.Join(os.MkdirAll(filepath.Dir(socket), 0o750), remove(socket)); err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("unix", socket)
	if err != nil {
		log.Fatal(err)
	}
	go server.Serve(listener)
}

func main() {
	role, name := os.Args[1], os.Args[2]
	d := &driver{name: name, socket: "/var/lib/kubelet/plugins/" + name + "/csi.sock"}
	server := grpc.NewServer(grpc.UnaryInterceptor(logged))
	if role == "registrar" {
		registration.RegisterRegistrationServer(server, d)
		serve(server, "/var/lib/kubelet/plugins_registry/"+name+"-reg.sock")
	} else {
		d.node = os.Args[3]
		csi.RegisterIdentityServer(server, d)
		csi.RegisterNodeServer(server, d)
		serve(server, d.socket)
	}

	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	<-stop
	server.Stop()
}

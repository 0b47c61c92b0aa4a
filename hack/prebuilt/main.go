// Command prebuilt downloads the binaries that Kubernetes and etcd publish, verifies their checksums and installs them. It needs only Go.
//
//	go run ./hack/prebuilt kube-apiserver@v1.37.2=bin/kube-apiserver etcd@v3.6.11=bin/etcd-3.6.11
//
// KUBERNETES_RELEASES and ETCD_RELEASES select mirrors with the same layout as the release sites.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	s := sites{
		kubernetes: address("KUBERNETES_RELEASES", "https://dl.k8s.io/release"),
		etcd:       address("ETCD_RELEASES", "https://github.com/etcd-io/etcd/releases/download"),
		arch:       runtime.GOARCH,
	}
	if err := run(ctx, s, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "prebuilt:", err)
		os.Exit(1)
	}
}

func address(variable, fallback string) string {
	if mirror := os.Getenv(variable); mirror != "" {
		return strings.TrimSuffix(mirror, "/")
	}
	return fallback
}

// run downloads each release once, even if several of its binaries are requested.
func run(ctx context.Context, s sites, args []string) error {
	var releases []*release
	byURL := map[string]*release{}
	for _, arg := range args {
		what, file, _ := strings.Cut(arg, "=")
		name, version, _ := strings.Cut(what, "@")
		if version == "" || file == "" {
			return fmt.Errorf("%q is not NAME@VERSION=FILE", arg)
		}
		r := s.release(name, version)
		if byURL[r.url] == nil {
			r.folder = filepath.Dir(file)
			byURL[r.url] = r
			releases = append(releases, r)
		}
		byURL[r.url].files[name] = file
	}
	for i, r := range releases {
		fmt.Fprintf(os.Stderr, "%d of %d: downloading %s\n", i+1, len(releases), r.url)
		if err := r.install(ctx); err != nil {
			return err
		}
	}
	return nil
}

// install downloads and verifies the release in a temporary directory, and only then moves the binaries into place.
func (r *release) install(ctx context.Context) error {
	scratch, err := os.MkdirTemp(r.folder, ".download-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	downloaded := filepath.Join(scratch, "release")
	if err := r.download(ctx, downloaded); err != nil {
		return err
	}
	found := map[string]string{}
	if !r.archive {
		for name := range r.files {
			found[name] = downloaded
		}
	} else if found, err = r.unpack(downloaded, scratch); err != nil {
		return err
	}
	for name, file := range r.files {
		if err := os.Chmod(found[name], 0o755); err != nil { //nolint:gosec // must be executable
			return err
		}
		if err := os.Rename(found[name], file); err != nil {
			return err
		}
	}
	return nil
}

package shared

import (
	"context"
	"fmt"
	"os"

	"github.com/go-logr/logr"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
)

// Env is a running API server with our CRDs and a garbage collector. Unlike env.Env, it links neither Helm nor
// cert-manager into a test.
type Env struct {
	Config *rest.Config // an administrator without client-side throttling
	Client client.WithWatch
	Kube   *kube.Cluster
	S3     *s3.Server // nil unless requested

	dir string
}

// Start starts the servers. The name appears in errors.
func Start(ctx context.Context, name string, withS3 bool) (*Env, error) {
	// Without a logger, controller-runtime prints a warning and a stack trace.
	ctrllog.SetLogger(logr.Discard())
	dir, err := os.MkdirTemp("", "cozy-etcd-")
	if err != nil {
		return nil, err
	}

	e := &Env{dir: dir}
	err = e.startKubernetes(ctx)
	if err == nil && withS3 {
		err = e.startS3(ctx)
	}
	if err != nil {
		e.Stop()
		return nil, fmt.Errorf("control plane %s: %w", name, err)
	}
	return e, nil
}

func (e *Env) startKubernetes(ctx context.Context) error {
	cluster, err := kube.Start(ctx, kube.Options{Dir: e.dir, Bin: servers.Dir(), FewerAPIs: true})
	if err != nil {
		return err
	}
	e.Kube = cluster
	e.Config = cluster.Config

	if err := cluster.PlantCRDs(ctx, kube.CRDDirs(servers.Root())...); err != nil {
		return err
	}
	e.Client, err = client.NewWithWatch(e.Config, client.Options{Scheme: api.NewScheme()})
	if err != nil {
		return err
	}
	return cluster.StartControllers(ctx)
}

func (e *Env) startS3(ctx context.Context) error {
	binary, err := kube.Binary(servers.Dir(), "versitygw")
	if err != nil {
		return err
	}
	e.S3, err = s3.Start(ctx, s3.Options{Dir: e.dir, Binary: binary})
	return err
}

// Namespace creates a namespace. With an S3 server, it also creates the Secret s3.SecretName there.
func (e *Env) Namespace(ctx context.Context, name string) error {
	if err := kube.CreateNamespace(ctx, e.Client, name); err != nil {
		return err
	}
	if e.S3 == nil {
		return nil
	}
	return client.IgnoreAlreadyExists(e.Client.Create(ctx, e.S3.Secret(name, s3.SecretName)))
}

// Stop stops the servers, and removes their files.
func (e *Env) Stop() {
	if e.S3 != nil {
		e.S3.Stop()
	}
	if e.Kube != nil {
		e.Kube.Stop()
	}
	_ = os.RemoveAll(e.dir)
}

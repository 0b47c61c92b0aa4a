// Package changelogwriter is the process that writes change logs. It runs one capture for each etcd that the controller has
// assigned to it, and merges the small segments that the captures store.
//
// The controller and the writer share one ConfigMap for each etcd, which is called the state (see package changelogstate).
// The controller writes an assignment into it. The assignment says what to record and where. The writer adds a head for
// each log. The head says how far the log has been written.
package changelogwriter

import (
	"context"
	"crypto/x509"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogwriter/capture"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// logDelay is the value of capture.Capture.LogDelay for all captures.
const logDelay = time.Minute

// Writer captures the etcds of one shard. Its RBAC permissions are not generated. They are in the chart's
// log-writer-rbac.yaml.
type Writer struct {
	// Client is uncached.
	Client client.Client
	// States watches only the ConfigMaps of package changelogstate.
	States cache.Informers
	// Namespace is the controller's namespace.
	Namespace string
	// Shards is the number of writers. Shard is this writer's number, from 0 to Shards-1.
	Shard, Shards int
	// BufferBytes is the memory for all changes that are not stored yet. Merges get half as much in addition.
	BufferBytes int64
	// Roots verify the store's certificate. Nil means the system roots.
	Roots   *x509.CertPool
	Resolve etcd.Resolver

	started atomic.Bool
}

// Check is the readiness check. A tenant's problem never makes the writer unready.
func (w *Writer) Check(*http.Request) error {
	if !w.started.Load() {
		return errors.New("the states of the change logs have not been read yet")
	}
	return nil
}

// Start implements manager.Runnable. After the context has ended, it returns when all captures have stored what they
// have received.
func (w *Writer) Start(ctx context.Context) error {
	informer, err := w.States.GetInformer(ctx, &corev1.ConfigMap{})
	if err != nil {
		return err
	}

	budget := capture.NewBudget(w.BufferBytes)
	shared := newSharedResources(w)
	mergeMemoryBytes := w.BufferBytes / 2
	segmentMerger := newMerger(ctx, mergeMemoryBytes, w.trustedKeys)
	if err := segmentMerger.register(ctrlmetrics.Registry); err != nil {
		return err
	}

	runCapture := func(ctx context.Context, name client.ObjectKey, flushRequests <-chan time.Time) {
		etcdTenant := &tenant{sharedResources: shared, name: name}
		etcdCapture := &capture.Capture{
			Heads:         etcdTenant,
			Access:        etcdTenant,
			Budget:        budget,
			LogDelay:      logDelay,
			Merger:        segmentMerger,
			FlushRequests: flushRequests,
		}
		etcdCapture.Run(ctx)
	}
	captures := &supervisor{shard: w.Shard, shards: w.Shards, run: runCapture}
	if _, err := informer.AddEventHandler(captures.handler(ctx)); err != nil {
		return err
	}
	w.started.Store(true)

	<-ctx.Done()
	captures.wait()
	return nil
}

func (w *Writer) trustedKeys(ctx context.Context) (changelog.Keys, error) {
	return changelogstate.TrustedKeys(ctx, w.Client, w.Namespace)
}

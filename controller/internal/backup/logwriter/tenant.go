package logwriter

import (
	"context"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/lru"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logwriter/capture"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
)

const (
	// readSlots is the number of captures that read from the API server at a time. All of them do when the writer starts.
	readSlots   = 8
	readTimeout = 20 * time.Second
	// sharedBuckets is the number of S3 clients that are kept for other etcds with the same bucket and credentials.
	sharedBuckets = 64
	// uploadSlots is the number of segments that are sent to one endpoint at a time. All captures upload when the writer stops, and
	// most are waiting for the store when it stalls.
	uploadSlots = 64
)

// platform is what all tenants share.
type platform struct {
	*Writer
	reads   chan struct{}
	pool    *s3.Pool
	buckets *lru.Cache

	uploads sync.Map // slots by endpoint
}

func newPlatform(w *Writer) *platform {
	return &platform{Writer: w, reads: make(chan struct{}, readSlots), pool: s3.NewPool(w.Roots, 0), buckets: lru.New(sharedBuckets)}
}

// read calls the API server. It must not call etcd or the store, whose speed a tenant may control.
func (p *platform) read(ctx context.Context, do func(context.Context) error) error {
	select {
	case p.reads <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-p.reads }()
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return do(ctx)
}

// bucket shares clients, each of which takes about 9 KiB.
func (p *platform) bucket(config s3.Config) *s3.Store {
	cached, _ := p.buckets.Get(config)
	bucket, ok := cached.(*s3.Store)
	if !ok {
		bucket = p.pool.New(config)
		p.buckets.Add(config, bucket)
	}
	return bucket
}

// uploadsTo returns the slots of an endpoint. Each has its own, so that one that stalls delays no other.
func (p *platform) uploadsTo(endpoint string) chan struct{} {
	stored, _ := p.uploads.LoadOrStore(endpoint, make(chan struct{}, uploadSlots))
	slots, _ := stored.(chan struct{})
	return slots
}

// tenant gives a capture the state, members and store of one etcd.
type tenant struct {
	*platform
	name client.ObjectKey
}

// Load implements capture.Heads.
func (t *tenant) Load(ctx context.Context) (state logstate.State, err error) {
	err = t.read(ctx, func(ctx context.Context) (err error) {
		state, _, err = logstate.Get(ctx, t.Client, t.Namespace, t.name.Namespace, t.name.Name)
		return err
	})
	return state, err
}

// SetLogs implements capture.Heads.
func (t *tenant) SetLogs(ctx context.Context, from logstate.State, logs logstate.Logs) (logstate.State, error) {
	return logstate.SetLogs(ctx, t.Client, t.Client, from, logs)
}

// Members implements capture.Access. It uses the members' own names, which also resolve while an alarm keeps all Pods unready.
func (t *tenant) Members(ctx context.Context, to logstate.Assignment) (dials []capture.Dial, err error) {
	err = t.read(ctx, func(ctx context.Context) error {
		cluster := etcdv1alpha2.WholeCluster()
		if err := t.Client.Get(ctx, t.name, cluster); err != nil {
			return fmt.Errorf("read the EtcdCluster: %w", err)
		}
		if string(cluster.GetUID()) != to.ClusterUID {
			return fmt.Errorf("EtcdCluster %q was recreated, and the controller has not assigned the new one yet", t.name.Name)
		}
		connector := &members.Connector{Reader: t.Client, TLS: members.FromSecrets(t.Client)}
		hosts, err := connector.MemberHosts(ctx, cluster)
		if err != nil {
			return err
		}
		admin, err := connector.AdminTarget(ctx, cluster, "")
		for _, host := range hosts {
			target := admin
			target.Host = host
			dials = append(dials, func(ctx context.Context) (capture.Member, error) { return watch.Dial(ctx, t.Resolve, target) })
		}
		return err
	})
	return dials, err
}

// Store implements capture.Access.
func (t *tenant) Store(ctx context.Context, to logstate.Assignment) (store capture.Store, err error) {
	d, secret := to.Destination, &corev1.Secret{}
	err = t.read(ctx, func(ctx context.Context) (err error) {
		if err := t.Client.Get(ctx, client.ObjectKey{Namespace: t.name.Namespace, Name: d.CredentialsSecretName}, secret); err != nil {
			return fmt.Errorf("read Secret %q with the S3 credentials: %w", d.CredentialsSecretName, err)
		}
		store.Signer, err = logstate.Signer(ctx, t.Client, t.Namespace)
		return err
	})
	if err != nil {
		return capture.Store{}, err
	}
	if key, problem := backupstrategy.CredentialsProblem(secret.Data); problem != "" {
		return capture.Store{}, fmt.Errorf("Secret %q with the S3 credentials: key %s %s", secret.Name, key, problem)
	}
	store.Uploads = t.uploadsTo(d.Endpoint)
	config := location.StoreConfig(d, secret.Data, fmt.Sprintf("Secret %q", secret.Name))
	config.MaxAttempts = 2 // the watch waits meanwhile, and the capture retries
	store.Directory = changelog.In(t.bucket(config), d.Prefix)
	return store, nil
}

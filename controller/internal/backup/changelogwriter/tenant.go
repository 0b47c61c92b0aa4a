package changelogwriter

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
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogwriter/capture"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

const (
	// readSlots is the number of captures that may read from the API server at a time. Without this limit, all captures
	// would read at once when the writer starts.
	readSlots   = 8
	readTimeout = 20 * time.Second
	// cachedBuckets is the number of S3 clients that are kept for other etcds with the same bucket and credentials.
	cachedBuckets = 64
	// uploadSlots is the number of segments that are sent to one endpoint at a time. Without this limit, all captures
	// would upload at once when the writer stops. Most of them would also hold a connection when the store stalls.
	uploadSlots = 64
	// storeAttempts is the number of attempts for each request to the store. It is low, because the watch waits during
	// a request, and the capture retries on its own.
	storeAttempts = 2
	// identityInterval is how long segments may still be encrypted for the previous identity of a private store.
	identityInterval = 10 * time.Minute
)

// sharedResources holds the clients and the limits that all tenants share.
type sharedResources struct {
	*Writer
	// reads holds a value for each read from the API server that is in progress.
	reads chan struct{}
	pool  *s3.Pool
	// buckets maps an s3.Config to its *s3.Store.
	buckets *lru.Cache
	// uploadsByEndpoint maps an endpoint to a channel that holds a value for each upload in progress.
	uploadsByEndpoint sync.Map
}

func newSharedResources(writer *Writer) *sharedResources {
	const defaultStallTimeout = 0
	return &sharedResources{
		Writer:  writer,
		reads:   make(chan struct{}, readSlots),
		pool:    s3.NewPool(writer.Roots, defaultStallTimeout),
		buckets: lru.New(cachedBuckets),
	}
}

// withReadSlot calls read with a timeout, once a slot is free. The function read must call only the API server, and
// never etcd or the store. A tenant may be able to slow those down, and could then occupy the slots of all tenants.
func (r *sharedResources) withReadSlot(ctx context.Context, read func(context.Context) error) error {
	select {
	case r.reads <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-r.reads }()

	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return read(ctx)
}

// bucketFor returns the S3 client for a configuration. Tenants with the same configuration share a client, because each
// client takes about 9 KiB.
func (r *sharedResources) bucketFor(config s3.Config) *s3.Store {
	cached, _ := r.buckets.Get(config)
	if bucket, ok := cached.(*s3.Store); ok {
		return bucket
	}

	bucket := r.pool.New(config)
	r.buckets.Add(config, bucket)
	return bucket
}

// uploadSlotsFor returns the upload slots of an endpoint. Each endpoint has its own slots, so that an endpoint that
// stalls delays no other endpoint.
func (r *sharedResources) uploadSlotsFor(endpoint string) chan struct{} {
	value, _ := r.uploadsByEndpoint.LoadOrStore(endpoint, make(chan struct{}, uploadSlots))
	slots, _ := value.(chan struct{})
	return slots
}

// tenant gives a capture access to the state, the members and the store of one etcd.
type tenant struct {
	*sharedResources
	// name identifies the etcd. The promoted field Namespace is not the etcd's namespace, but the controller's.
	name client.ObjectKey
}

// Load implements capture.Heads.
func (t *tenant) Load(ctx context.Context) (changelogstate.State, error) {
	var state changelogstate.State
	err := t.withReadSlot(ctx, func(ctx context.Context) (err error) {
		state, _, err = changelogstate.Get(ctx, t.Client, t.Namespace, t.name.Namespace, t.name.Name)
		return err
	})
	return state, err
}

// SetLogs implements capture.Heads.
func (t *tenant) SetLogs(ctx context.Context, from changelogstate.State, logs changelogstate.Logs) (changelogstate.State, error) {
	return changelogstate.SetLogs(ctx, t.Client, deps.Uncached{Reader: t.Client}, from, logs)
}

// Members implements capture.Access.
func (t *tenant) Members(ctx context.Context, assignment changelogstate.Assignment) ([]capture.Dial, error) {
	var dials []capture.Dial
	err := t.withReadSlot(ctx, func(ctx context.Context) (err error) {
		dials, err = t.readMembers(ctx, assignment)
		return err
	})
	return dials, err
}

// readMembers returns a Dial for each member of the assigned cluster. It uses the members' own host names, which
// resolve even while an alarm keeps all Pods unready.
func (t *tenant) readMembers(ctx context.Context, assignment changelogstate.Assignment) ([]capture.Dial, error) {
	cluster := etcdv1alpha2.WholeCluster()
	if err := t.Client.Get(ctx, t.name, cluster); err != nil {
		return nil, fmt.Errorf("read the EtcdCluster: %w", err)
	}
	if string(cluster.GetUID()) != assignment.ClusterUID {
		return nil, fmt.Errorf("EtcdCluster %q was recreated, and the controller has not assigned the new one yet",
			t.name.Name)
	}

	reader := deps.Uncached{Reader: t.Client}
	connector := &members.Connector{Reader: reader, TLS: members.FromSecrets(reader)}
	hosts, err := connector.MemberHosts(ctx, cluster)
	if err != nil {
		return nil, err
	}
	// All members take the same credentials, so those are read once. The loop below sets the host.
	const noHost = ""
	adminTarget, err := connector.AdminTarget(ctx, cluster, noHost)
	if err != nil {
		return nil, err
	}

	var dials []capture.Dial
	for _, host := range hosts {
		target := adminTarget
		target.Host = host
		dials = append(dials, func(ctx context.Context) (capture.Member, error) {
			return watch.Dial(ctx, t.Resolve, target)
		})
	}
	return dials, nil
}

// Store implements capture.Access. It reads the S3 credentials, and the controller's key that signs segments.
func (t *tenant) Store(ctx context.Context, assignment changelogstate.Assignment) (capture.Store, error) {
	destination := assignment.Destination

	var config s3.Config
	var keys private.Keys
	var signer *changelog.Signer
	err := t.withReadSlot(ctx, func(ctx context.Context) (err error) {
		if destination.Private {
			config, keys, err = credentials.ReadPrivate(ctx, t.Client, t.Namespace, destination)
		} else {
			config, err = t.readConfig(ctx, destination)
		}
		if err != nil {
			return err
		}
		signer, err = changelogstate.Signer(ctx, t.Client, t.Namespace)
		return err
	})
	if err != nil {
		return capture.Store{}, err
	}

	config.MaxAttempts = storeAttempts
	store := capture.Store{
		Directory: changelog.In(private.Store{Store: t.bucketFor(config), Keys: keys}, destination.Prefix),
		Signer:    signer,
		Uploads:   t.uploadSlotsFor(destination.Endpoint),
	}
	if destination.Private {
		store.Expires = time.Now().Add(identityInterval)
	}
	return store, nil
}

// readConfig returns the configuration of a store whose credentials are in the tenant's namespace.
func (t *tenant) readConfig(ctx context.Context, destination backupstrategy.Destination) (s3.Config, error) {
	secret := &corev1.Secret{}
	secretName := client.ObjectKey{Namespace: t.name.Namespace, Name: destination.CredentialsSecretName}
	if err := t.Client.Get(ctx, secretName, secret); err != nil {
		return s3.Config{}, fmt.Errorf("read Secret %q with the S3 credentials: %w", secretName.Name, err)
	}
	if key, problem := backupstrategy.CredentialsProblem(secret.Data); problem != "" {
		return s3.Config{}, fmt.Errorf("Secret %q with the S3 credentials: key %s %s", secret.Name, key, problem)
	}
	config := location.StoreConfig(destination, secret.Data, credentials.Describe(secret))
	err := storeca.AddNamespaceTrust(ctx, t.Client, secretName.Namespace, destination.TLS, &config)
	return config, err
}

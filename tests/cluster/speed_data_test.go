package cluster

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"path"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/util/uuid"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	neighborPrefix   = "/neighbor-"
	neighborCount    = 7
	filledNamespaces = 20

	// bulkTransaction is a number of keys that stays well below etcd's limit on the size of a request.
	bulkTransaction = 32
	keysInFlight    = 128

	// widgetPath is where the custom resources of testdata/crd.yaml are stored.
	widgetPath = "example.com/widgets"
)

var copiedKinds = []struct {
	apiVersion, kind, path string
	inert                  bool // no controller acts on a copy
}{
	{"v1", "Pod", "pods", false},
	{"v1", "Service", "services/specs", false},
	{"v1", "PersistentVolumeClaim", "persistentvolumeclaims", false},
	{"apps/v1", "Deployment", "deployments", false},
	{"apps/v1", "ReplicaSet", "replicasets", false},
	{"discovery.k8s.io/v1", "EndpointSlice", "endpointslices", false},
	{"v1", "ConfigMap", "configmaps", true},
	{"v1", "Secret", "secrets", true},
	{"v1", "ServiceAccount", "serviceaccounts", true},
	{"cert-manager.io/v1", "Certificate", widgetPath, true},
	{"cert-manager.io/v1", "Issuer", widgetPath, true},
	{"etcd-operator.cozystack.io/v1alpha2", "EtcdCluster", widgetPath, true},
}

// original is a real object that is copied.
type original struct {
	object     client.Object
	name, path string
	inert      bool
}

// originals returns the objects of the tenant's namespace. Custom resources become Widgets.
func (tn *tenant) originals() (all []original) {
	for _, kind := range copiedKinds {
		list := &unstructured.UnstructuredList{}
		list.SetAPIVersion(kind.apiVersion)
		list.SetKind(kind.kind + "List")
		require.NoError(tn.t, tn.List(tn.t.Context(), list, client.InNamespace(tn.namespace)))
		for _, item := range list.Items {
			item.SetResourceVersion("")
			var object client.Object = &item
			if kind.path == widgetPath {
				item.SetAPIVersion("example.com/v1")
				item.SetKind("Widget")
			} else {
				typed, err := clientgoscheme.Scheme.New(item.GroupVersionKind())
				require.NoError(tn.t, err)
				require.NoError(tn.t, runtime.DefaultUnstructuredConverter.FromUnstructured(item.Object, typed))
				object = typed.(client.Object)
			}
			all = append(all, original{object: object, name: item.GetName(), path: kind.path, inert: kind.inert})
		}
	}
	return all
}

// copier fills an etcd with copies of real objects.
type copier struct {
	tn        *tenant
	originals []original
	prefixes  []string // of the control planes that get the copies
	noise     *rand.ChaCha8

	keys  int
	bytes int64 // of all keys and values so far
}

func (tn *tenant) newCopier(prefixes ...string) *copier {
	return &copier{tn: tn, originals: tn.originals(), prefixes: prefixes, noise: rand.NewChaCha8([32]byte{})}
}

// copierForNeighbors writes for control planes that have no API server.
func (tn *tenant) copierForNeighbors() *copier {
	var prefixes []string
	for i := range neighborCount {
		prefixes = append(prefixes, fmt.Sprint(neighborPrefix, i))
	}
	return tn.newCopier(prefixes...)
}

// copierForItself writes only objects that the control plane's controllers and garbage collector leave alone.
func (p controlPlane) copierForItself() *copier {
	c := p.newCopier("/" + p.schema())
	c.originals = slices.DeleteFunc(c.originals, func(o original) bool { return !o.inert })
	for _, o := range c.originals {
		o.object.SetOwnerReferences(nil)
	}
	return c
}

func filledNamespace(number int) string { return fmt.Sprint("team-", number%filledNamespaces) }

// next returns the write of another copy.
func (c *copier) next() clientv3.Op {
	o := c.originals[c.keys%len(c.originals)]
	pass := c.keys / len(c.originals)
	o.object.SetNamespace(filledNamespace(pass))
	o.object.SetName(fmt.Sprint(o.name, "-", c.keys))
	o.object.SetUID(uuid.NewUUID())
	if secret, ok := o.object.(*corev1.Secret); ok {
		c.randomize(secret)
	}

	key := path.Join(c.prefixes[pass%len(c.prefixes)], o.path, o.object.GetNamespace(), o.object.GetName())
	value, err := encodeForStorage(o.object)
	require.NoError(c.tn.t, err)
	c.keys++
	c.bytes += int64(len(key) + len(value))
	return clientv3.OpPut(key, string(value))
}

// randomize overwrites the values with random base64, which compresses as certificates and Helm releases do.
func (c *copier) randomize(secret *corev1.Secret) {
	for _, value := range secret.Data {
		random := make([]byte, base64.StdEncoding.DecodedLen(len(value)))
		_, _ = c.noise.Read(random)
		base64.StdEncoding.Encode(value, random)
	}
}

func encodeForStorage(object client.Object) ([]byte, error) {
	if custom, ok := object.(*unstructured.Unstructured); ok {
		return json.Marshal(custom.Object)
	}
	return runtime.Encode(protobuf.NewSerializer(clientgoscheme.Scheme, clientgoscheme.Scheme), object)
}

// fillTo writes copies until their keys and values have a total size, including those of earlier calls.
func (c *copier) fillTo(bytes int64, keysPerRevision int) {
	started := time.Now()
	c.tn.onPodAddress(func(ctx context.Context, etcd *clientv3.Client) error {
		writes, ctx := errgroup.WithContext(ctx)
		writes.SetLimit(keysInFlight / keysPerRevision)
		for c.bytes < bytes && ctx.Err() == nil {
			var puts []clientv3.Op
			for range keysPerRevision {
				puts = append(puts, c.next())
			}
			writes.Go(func() error {
				_, err := etcd.Txn(ctx).Then(puts...).Commit()
				return err
			})
		}
		return writes.Wait()
	})
	c.tn.t.Logf("%s filled to %d keys and %s in %s",
		started.Format(time.TimeOnly), c.keys, formatSize(c.bytes), formatSeconds(time.Since(started)))
}

// onPodAddress calls a member once, without a port-forward, which is too slow for gigabytes.
func (tn *tenant) onPodAddress(call func(context.Context, *clientv3.Client) error) {
	tn.t.Helper()
	ctx, cancel := context.WithTimeout(tn.t.Context(), patience)
	defer cancel()
	member := tn.members()[0]
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(member.Status.PodIP, "2379"))
	}
	err := tn.onMemberThrough(ctx, dial, member.Name, func(etcd *clientv3.Client) error { return call(ctx, etcd) })
	require.NoError(tn.t, err)
}

func (tn *tenant) countNeighborKeys() int { return tn.countKeys(neighborPrefix) }

func (tn *tenant) countKeys(prefix string) (count int) {
	tn.etcd("a count", func(ctx context.Context, etcd *clientv3.Client) error {
		got, err := etcd.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err == nil {
			count = int(got.Count)
		}
		return err
	})
	return count
}

// removeNeighbors deletes their keys, and shrinks the database of the only member.
func (tn *tenant) removeNeighbors() {
	tn.onPodAddress(func(ctx context.Context, etcd *clientv3.Client) error {
		// One deletion of all keys could exceed etcd's timeout for a request.
		for i := range neighborCount {
			if _, err := etcd.Delete(ctx, fmt.Sprint(neighborPrefix, i), clientv3.WithPrefix()); err != nil {
				return err
			}
		}
		// A compaction keeps the deletions of its own revision, so it needs a later one.
		later, err := etcd.Put(ctx, "compacted", "")
		if err != nil {
			return err
		}
		if _, err := etcd.Compact(ctx, later.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
			return err
		}
		_, err = etcd.Defragment(ctx, etcd.Endpoints()[0])
		return err
	})
}

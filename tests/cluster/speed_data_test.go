package cluster

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
	// fullTransaction leaves enough of that limit for one more object of any size.
	fullTransaction = 400 << 10

	helmReleaseType = "helm.sh/release.v1"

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
	// namespace is where the object was found.
	namespace string
	// release is the JSON in one of Helm's Secrets.
	release []byte
}

// originals returns the objects of one namespace, or of all. Custom resources become Widgets.
func (tn *tenant) originals(namespace string) (all []original) {
	for _, kind := range copiedKinds {
		list := &unstructured.UnstructuredList{}
		list.SetAPIVersion(kind.apiVersion)
		list.SetKind(kind.kind + "List")
		require.NoError(tn.t, tn.List(tn.t.Context(), list, client.InNamespace(namespace)))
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
			o := original{object: object, namespace: item.GetNamespace(), name: item.GetName(), path: kind.path, inert: kind.inert}
			if secret, ok := object.(*corev1.Secret); ok && secret.Type == helmReleaseType {
				o.release = decodeRelease(tn.t, secret.Data["release"])
			}
			all = append(all, o)
		}
	}
	return all
}

var deployedAt = regexp.MustCompile(`_deployed":"[^"]*`)

// releaseIn returns the release as if its chart had just been installed in another namespace.
func (o original) releaseIn(namespace string) []byte {
	text := deployedAt.ReplaceAllLiteral(o.release, time.Now().AppendFormat([]byte(`_deployed":"`), time.RFC3339Nano))
	return bytes.ReplaceAll(text, []byte(o.namespace), []byte(namespace))
}

func decodeRelease(t *testing.T, stored []byte) []byte {
	reader, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(stored)))
	require.NoError(t, err)
	text, err := io.ReadAll(reader)
	require.NoError(t, err)
	return text
}

// encodeRelease returns what Helm stores: base64 of gzip at its highest level.
func encodeRelease(t *testing.T, text []byte) []byte {
	var compressed bytes.Buffer
	writer, err := gzip.NewWriterLevel(&compressed, gzip.BestCompression)
	require.NoError(t, err)
	_, err = writer.Write(text)
	require.NoError(t, errors.Join(err, writer.Close()))
	return base64.StdEncoding.AppendEncode(nil, compressed.Bytes())
}

// copier fills an etcd with copies of real objects.
type copier struct {
	tn        *tenant
	originals []original
	prefixes  []string // of the control planes that get the copies
	noise     *rand.ChaCha8
	// gzipsReleases gives each copy of Helm's Secrets a real release. That is too slow for gigabytes.
	gzipsReleases bool

	keys         int
	bytes        int64 // of all keys and values so far
	releaseBytes int64 // the part of them that is in Helm's Secrets
}

func (tn *tenant) newCopier(namespace string, prefixes ...string) *copier {
	return &copier{tn: tn, originals: tn.originals(namespace), prefixes: prefixes, noise: rand.NewChaCha8([32]byte{})}
}

// copierOfCluster copies the objects of all namespaces.
func (tn *tenant) copierOfCluster(prefix string) *copier {
	return tn.newCopier(metav1.NamespaceAll, prefix)
}

// copierForNeighbors writes for control planes that have no API server.
func (tn *tenant) copierForNeighbors() *copier {
	var prefixes []string
	for i := range neighborCount {
		prefixes = append(prefixes, fmt.Sprint(neighborPrefix, i))
	}
	return tn.newCopier(tn.namespace, prefixes...)
}

// copierForItself writes only objects that the control plane's controllers and garbage collector leave alone.
func (p controlPlane) copierForItself() *copier {
	c := p.newCopier(p.namespace, "/"+p.schema())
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
		if o.release != nil && c.gzipsReleases {
			secret.Data["release"] = encodeRelease(c.tn.t, o.releaseIn(fmt.Sprint("team-", c.keys)))
		}
	}

	key := path.Join(c.prefixes[pass%len(c.prefixes)], o.path, o.object.GetNamespace(), o.object.GetName())
	value, err := encodeForStorage(o.object)
	require.NoError(c.tn.t, err)
	c.keys++
	size := int64(len(key) + len(value))
	c.bytes += size
	if o.release != nil {
		c.releaseBytes += size
	}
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
func (c *copier) fillTo(total int64, keysPerRevision int) {
	started := time.Now()
	c.tn.onPodAddress(func(ctx context.Context, etcd *clientv3.Client) error {
		writes, ctx := errgroup.WithContext(ctx)
		writes.SetLimit(keysInFlight / keysPerRevision)
		for c.bytes < total && ctx.Err() == nil {
			var puts []clientv3.Op
			for full := c.bytes + fullTransaction; len(puts) < keysPerRevision && c.bytes < full; {
				puts = append(puts, c.next())
			}
			writes.Go(func() error { return commitWithRetries(ctx, etcd, puts) })
		}
		return writes.Wait()
	})
	c.tn.t.Logf("%s filled to %d keys and %s in %s",
		started.Format(time.TimeOnly), c.keys, formatSize(c.bytes), formatSeconds(time.Since(started)))
}

// fillDatabaseTo is fillTo for the size of the database, which is larger. The first half of the data shows by how much.
func (c *copier) fillDatabaseTo(size int64) {
	c.fillTo(size/2, bulkTransaction)
	c.fillTo(size*c.bytes/c.tn.databaseSize(), bulkTransaction)
}

func (tn *tenant) databaseSize() int64 {
	time.Sleep(time.Second) // until etcd has committed
	return tn.status(tn.members()[0].Name).DbSize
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

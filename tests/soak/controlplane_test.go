package soak

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const (
	writeInterval = 300 * time.Millisecond
	callTimeout   = 3 * time.Second
)

var (
	namespaces = []string{"shop", "blog"}
	// Each write sets sequenceKey to a new value, on the condition that it has the previous one. So a write can be repeated until it is
	// acknowledged, and the client notices at once if etcd has lost an earlier one.
	sequenceKey = configMapKey("kube-system", "sequence")
	rootCAKey   = configMapKey("kube-system", "kube-root-ca.crt")
)

// adminRoleKey makes a control plane whole. It never changes, so the model leaves it out.
const (
	adminRoleKey = "clusterroles/cluster-admin"
	adminRole    = `{"metadata":{"name":"cluster-admin","uid":"admin"}}`
)

// controlPlane is a TenantControlPlane, and a client that writes to its prefix as an API server would.
type controlPlane struct {
	tenant *tenant
	name   string
	schema string // a successor has the same

	mu     sync.Mutex // held during a write
	paused bool
	data   history
	cas    history // its CA certificate, under rootCAKey. The state is empty while the control plane does not exist

	privateKeys map[string]string // the CA key and the service-account key that it had with each CA certificate

	lost atomic.Pointer[error] // set if etcd lacks an acknowledged write
}

func (c *controlPlane) String() string { return c.tenant.Namespace + "/" + c.name }
func (c *controlPlane) prefix() string { return "/" + c.schema + "/" }
func (c *controlPlane) ca() string     { return c.cas.last()[rootCAKey] }
func (c *controlPlane) exists() bool   { return c.ca() != "" }

func (c *controlPlane) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *controlPlane) pause()  { c.locked(func() { c.paused = true }) }
func (c *controlPlane) resume() { c.locked(func() { c.paused = !c.exists() }) }

// history returns a copy of the data's history, which later writes do not change.
func (c *controlPlane) history() (h history) {
	c.locked(func() { h = append(h, c.data...) })
	return h
}

func (c *controlPlane) keepWriting(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(writeInterval) {
		c.locked(func() {
			if c.paused || c.lost.Load() != nil {
				return
			}
			if !c.data.pending() {
				c.data.begin(time.Now(), c.next())
			}
			c.write(ctx)
		})
	}
}

// next puts or deletes a ConfigMap. Like a real control plane, it also creates missing namespaces and publishes the CA.
func (c *controlPlane) next() state {
	s := maps.Clone(c.data.last())
	sequence := fmt.Sprint(len(c.data) + 1)
	s[sequenceKey] = sequence
	s[rootCAKey] = c.ca()
	s[namespaceKey("kube-system")] = ""
	for _, name := range namespaces {
		s[namespaceKey(name)] = ""
	}
	key := configMapKey(namespaces[rand.IntN(len(namespaces))], fmt.Sprint("item-", rand.IntN(8)))
	if s[key] = sequence; rand.IntN(3) == 0 {
		delete(s, key)
	}
	return s
}

// write sends the pending change as one transaction. After an error it stays pending.
func (c *controlPlane) write(ctx context.Context) {
	from := c.data.before(len(c.data) - 1)
	to := c.data.last()
	guard := c.prefix() + sequenceKey
	var ops []clientv3.Op
	for key, value := range to {
		if previous, found := from[key]; !found || previous != value {
			ops = append(ops, clientv3.OpPut(c.prefix()+key, encode(key, value)))
		}
	}
	for key := range from {
		if _, found := to[key]; !found {
			ops = append(ops, clientv3.OpDelete(c.prefix()+key))
		}
	}
	unchanged := clientv3.Compare(clientv3.CreateRevision(guard), "=", 0)
	if previous, found := from[sequenceKey]; found {
		unchanged = clientv3.Compare(clientv3.Value(guard), "=", encode(sequenceKey, previous))
	} else {
		ops = append(ops, clientv3.OpPut(c.prefix()+adminRoleKey, adminRole))
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	recordRevision := c.tenant.revisions.beginRequest()
	response, err := c.tenant.etcd.Load().Txn(ctx).If(unchanged).Then(ops...).Else(clientv3.OpGet(guard)).Commit()
	if err != nil {
		return
	}
	recordRevision(response.Header.Revision)
	if !response.Succeeded {
		found := response.Responses[0].GetResponseRange().Kvs
		if len(found) == 0 || string(found[0].Value) != encode(sequenceKey, to[sequenceKey]) {
			c.lost.Store(new(fmt.Errorf("write %s of %s was acknowledged, but etcd has %v", from[sequenceKey], c, found)))
			return
		}
	}
	c.data.acknowledge(time.Now())
}

// encode returns the Namespace or ConfigMap of a key, as an API server stores it.
func encode(key, value string) string {
	var o runtime.Object
	uid := types.UID(key)
	if parts := strings.Split(key, "/"); len(parts) == 2 {
		o = &corev1.Namespace{Name: parts[1], UID: uid}
	} else {
		name := metav1.ObjectMeta{Namespace: parts[1], Name: parts[2], UID: uid}
		o = &corev1.ConfigMap{ObjectMeta: name, Data: map[string]string{"value": value}}
	}
	return runtime.EncodeOrDie(storageEncoder, o)
}

var storageEncoder = scheme.Codecs.EncoderForVersion(protobuf.NewSerializer(scheme.Scheme, scheme.Scheme), corev1.SchemeGroupVersion)

// decode is the inverse of encode. It also reads JSON.
func decode[Bytes ~[]byte](objects []Bytes) (state, error) {
	s := state{}
	for _, raw := range objects {
		decoded, err := runtime.Decode(scheme.Codecs.UniversalDeserializer(), raw)
		switch o := decoded.(type) {
		case *corev1.Namespace:
			s[namespaceKey(o.Name)] = ""
		case *corev1.ConfigMap:
			s[configMapKey(o.Namespace, o.Name)] = o.Data["value"]
		default:
			return nil, errors.Join(fmt.Errorf("%q is no Namespace or ConfigMap", raw), err)
		}
	}
	return s, nil
}

// read returns the control plane's data in etcd.
func (r *run) read(c *controlPlane) state {
	var objects [][]byte
	r.await(settles, func() error {
		ctx, cancel := context.WithTimeout(r.ctx, callTimeout)
		defer cancel()
		recordRevision := c.tenant.revisions.beginRequest()
		response, err := c.tenant.etcd.Load().Get(ctx, c.prefix(), clientv3.WithPrefix())
		if err != nil {
			return fmt.Errorf("read %s: %w", c, err)
		}
		recordRevision(response.Header.Revision)
		for _, kv := range response.Kvs {
			if string(kv.Key) != c.prefix()+adminRoleKey {
				objects = append(objects, kv.Value)
			}
		}
		return nil
	})
	s, err := decode(objects)
	if err != nil {
		r.broke(nothingIsLost, "%s has a value that no client wrote: %v", c, err)
	}
	return s
}

func (c *controlPlane) object() *kamajiv1alpha1.TenantControlPlane {
	return &kamajiv1alpha1.TenantControlPlane{ObjectMeta: c.tenant.named(c.name)}
}

const controlPlaneManifest = `
apiVersion: kamaji.clastix.io/v1alpha1
kind: TenantControlPlane
metadata: {namespace: %[1]s, name: %[2]s}
spec:
  dataStore: %[5]s
  dataStoreSchema: %[4]s
  kubernetes: {version: v1.34.3, kubelet: {}}
  networkProfile: {port: 6443}
  controlPlane: {service: {serviceType: ClusterIP}, deployment: {replicas: %[3]d}}
`

// writeAdminRole makes a control plane whole before any Backup lists it. It never becomes ready here, so no run would follow a Backup
// that found it starting. After an error, the first write creates the key.
func (c *controlPlane) writeAdminRole(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_, _ = c.tenant.etcd.Load().Put(ctx, c.prefix()+adminRoleKey, adminRole)
}

// createControlPlane creates it unless it exists, and starts its client. Existing Secrets keep their keys.
func (r *run) createControlPlane(c *controlPlane) {
	c.writeAdminRole(r.ctx)
	tcp := c.object()
	began := time.Now()
	text := fmt.Sprintf(controlPlaneManifest, c.tenant.Namespace, c.name, r.env.APIServers(), c.schema, c.tenant.dataStore)
	manifest, err := harness.Parse(text)
	r.must(err)
	// Kamaji's webhook refuses a control plane until it has seen the DataStore.
	r.await(settles, func() error { return client.IgnoreAlreadyExists(c.tenant.Client.Create(r.ctx, manifest[0])) })
	r.await(settles, func() error {
		r.must(c.tenant.Client.Get(r.ctx, client.ObjectKeyFromObject(tcp), tcp))
		if tcp.Status.Storage.Setup.Schema == "" {
			return fmt.Errorf("Kamaji has not set up the storage of %s", c)
		}
		return nil
	})
	r.issueKeys(c, began)
	c.resume()
}

func (r *run) issueKeys(c *controlPlane, began time.Time) {
	r.await(settles, func() error { return r.env.IssueKeys(r.ctx, c.object()) })
	c.setCA(began, r.storedCA(c))
	c.privateKeys[c.ca()] = r.storedPrivateKeys(c)
}

func (c *controlPlane) setCA(began time.Time, ca string) {
	result := state{}
	if ca != "" {
		result[rootCAKey] = ca
	}
	c.locked(func() { c.cas.overwrite(change{period: period{began, time.Now()}, result: result}) })
}

func (c *controlPlane) caSecret() *corev1.Secret {
	return &corev1.Secret{ObjectMeta: c.tenant.named(c.name + "-ca")}
}

func (c *controlPlane) saSecret() *corev1.Secret {
	return &corev1.Secret{ObjectMeta: c.tenant.named(c.name + "-sa-certificate")}
}

// stored returns a value of a control plane's Secret, or "" if there is none.
func (r *run) stored(c *controlPlane, secret *corev1.Secret, key string) string {
	r.must(client.IgnoreNotFound(c.tenant.Client.Get(r.ctx, client.ObjectKeyFromObject(secret), secret)))
	return string(secret.Data[key])
}

func (r *run) storedCA(c *controlPlane) string { return r.stored(c, c.caSecret(), "ca.crt") }

func (r *run) storedPrivateKeys(c *controlPlane) string {
	return r.stored(c, c.caSecret(), "ca.key") + r.stored(c, c.saSecret(), "sa.key")
}

// deleteControlPlane waits until Kamaji has deleted its data, and the garbage collector its keys.
func (r *run) deleteControlPlane(c *controlPlane) {
	c.pause()
	began := time.Now()
	r.deleteAndWait(c.tenant, c.object())
	c.setCA(began, "")
	c.locked(func() { c.data.overwrite(change{period: period{began, time.Now()}, result: state{}}) })
	r.deleteAndWait(c.tenant, c.caSecret())
	r.deleteAndWait(c.tenant, c.saSecret())
}

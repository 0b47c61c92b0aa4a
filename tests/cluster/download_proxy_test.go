package cluster

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

const proxyPassword = "the-proxy-password"

// proxyPolicy takes its name, a namespace, the names of containers, a field of theirs, and what to append to it.
const proxyPolicy = `
metadata: {name: %[1]s}
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[2]s}}
    objectSelector: {matchExpressions: [{key: etcd-operator.cozystack.io/cluster, operator: Exists}]}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
  variables:
    - name: paths
      expression: >-
        (object.spec.containers[0].name in %[3]s ? ['/spec/containers/0/'] : []) +
        (object.spec.?initContainers.orValue([]).exists(c, c.name in %[3]s) ? ['/spec/initContainers/0/'] : [])
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          [JSONPatch{op: 'add', path: '/metadata/labels/%[1]s', value: 'true'}] +
          variables.paths.map(p, JSONPatch{op: 'add', path: p + '%[4]s', value: %[5]s})
---
metadata: {name: %[1]s}
spec: {policyName: %[1]s}
`

// testStoreBehindProxy lets the tenant's Pods reach the store only through a proxy that admission injects.
func testStoreBehindProxy(t *testing.T, c *cluster) {
	needStoreFirewall(t)
	proxy := c.startForwardProxy(t)
	tn := c.installLight(t, map[string]any{"replicas": 1})
	secret := &corev1.Secret{ObjectMeta: tn.meta("proxy"), StringData: map[string]string{"http_proxy": proxy.url}}
	require.NoError(t, tn.Create(t.Context(), secret))
	variable := fmt.Sprintf("{'name': 'HTTP_PROXY', 'value': '%s'}", proxy.url)
	unblock := tn.blockStore()
	defer unblock()

	t.Log("A policy that misses the init container must not let the check pass")
	remove := tn.injectProxy("incomplete", "['snapshot-agent', 'check']", "env/-", variable)
	backup := tn.backUpThenChange(tn)
	end := tn.awaitEnd(tn.restore(backup, map[string]any{"method": "Replace", "dryRun": true}))
	require.Equal(t, backupsv1alpha1.ReasonDownloadFailed, end.reason, "%s", end)
	remove()

	t.Log("A healthy etcd, with a proxy from a Secret in the operator's two containers")
	remove = tn.injectProxy("agents", "['snapshot-agent', 'restore']", "envFrom", "[{'secretRef': {'name': 'proxy'}}]")
	tn.mustSucceed(tn.restore(backup, map[string]any{"method": "Replace"}))
	tn.checkData(tn, true)
	remove()

	t.Log("A broken etcd, with a proxy in the check's Pod too, and a short outage")
	tn.injectProxy("all", "['snapshot-agent', 'restore', 'check']", "env/-", variable)
	tn.put("changed", "after")
	raiseCorrupt(&cell{tenant: tn, member: tn.members()[0].Name})
	proxy.outageDue.Store(true)
	end = tn.awaitEnd(tn.restore(backup, map[string]any{"method": "Replace", "safetySnapshot": false}))
	require.True(t, end.succeeded, "%s", end)
	require.NotContains(t, end.message, "download check")
	require.False(t, proxy.outageDue.Load(), "no Pod has met the outage")
	tn.checkData(tn, true)

	if class := setting("LOCAL_CLASS", ""); class != "" {
		t.Log("A migration")
		tn.awaitHealthy()
		tn.mustSucceed(tn.request(opsv1alpha1.EtcdOpsRequestSpec{
			Type:             opsv1alpha1.StorageMigration,
			StorageMigration: &opsv1alpha1.StorageMigrationSpec{StorageClassName: class},
			BackupClassName:  setting("BACKUP_CLASS", "etcd-s3"),
			Confirm:          tn.namespace + "/" + release,
		}))
		tn.checkData(tn, true)
	}
}

// injectProxy installs proxyPolicy, and waits until it is the only such policy in effect.
func (tn *tenant) injectProxy(name, containers, field, value string) (remove func()) {
	tn.t.Helper()
	name = tn.namespace + "-" + name
	remove = tn.createMutatingPolicy(fmt.Sprintf(proxyPolicy, name, tn.namespace, containers, field, value))

	eventually(tn.t, "the policy to take effect", func(ctx context.Context) error {
		pod := &corev1.Pod{ObjectMeta: tn.meta("dry-run")}
		pod.Labels = map[string]string{etcdv1alpha2.LabelCluster: release}
		pod.Spec.Containers = []corev1.Container{{Name: "main", Image: "none"}}
		err := tn.Create(ctx, pod, client.DryRunAll)

		delete(pod.Labels, etcdv1alpha2.LabelCluster)
		applied := slices.Collect(maps.Keys(pod.Labels))
		return errors.Join(err, unless(slices.Equal(applied, []string{name}), "these policies apply: %v", applied))
	})
	return remove
}

// forwardProxy is an HTTP proxy that requires a password, and forwards only to the store.
type forwardProxy struct {
	url       string
	storeHost string
	// outageDue makes the proxy drop all connections for 15 seconds, beginning with the next request.
	outageDue atomic.Bool
	down      atomic.Bool
}

func (c *cluster) startForwardProxy(t *testing.T) *forwardProxy {
	t.Helper()
	address := setting("LOCAL_ADDRESS", "")
	endpoint, err := url.Parse(c.classEntry(t).Parameters["endpoint"])
	require.NoError(t, err)
	if address == "" || endpoint.Scheme != "http" {
		t.Skip("needs LOCAL_ADDRESS, and a BackupClass with an http:// endpoint")
	}

	listener, err := net.Listen("tcp", net.JoinHostPort(address, "0"))
	require.NoError(t, err)
	proxy := &forwardProxy{
		url:       fmt.Sprintf("http://user:%s@%s", proxyPassword, listener.Addr()),
		storeHost: endpoint.Host,
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: proxy}}
	server.Start()
	t.Cleanup(server.Close)
	return proxy
}

func (p *forwardProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.outageDue.Swap(false) {
		p.down.Store(true)
		time.AfterFunc(15*time.Second, func() { p.down.Store(false) })
	}

	credentials := "Basic " + base64.StdEncoding.EncodeToString([]byte("user:"+proxyPassword))
	switch {
	case p.down.Load():
		panic(http.ErrAbortHandler)
	case r.Header.Get("Proxy-Authorization") != credentials:
		w.WriteHeader(http.StatusProxyAuthRequired)
	case r.URL.Host != p.storeHost:
		w.WriteHeader(http.StatusForbidden)
	default:
		forwarder := httputil.ReverseProxy{
			Rewrite:   func(*httputil.ProxyRequest) {},
			Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true},
		}
		forwarder.ServeHTTP(w, r)
	}
}

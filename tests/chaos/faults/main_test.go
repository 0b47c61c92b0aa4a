// Package faults tests that one tenant or one careless edit cannot harm other tenants or the data. It drives the controller binary from
// outside, so COZY_ETCD_CONTROLLER=path can select another version.
package faults

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const waitTimeout = 4 * time.Minute

var (
	platform *harness.Platform
	store    *s3.Proxy // all S3 requests go through it
)

func TestMain(m *testing.M) {
	os.Exit(stage.Main(m, "faults", func(ctx context.Context, p *harness.Platform) (err error) {
		platform = p
		p.Operator.Faults.Update(injectFaults)
		if store, err = s3.StartProxy(p.S3.Endpoint); err != nil {
			return err
		}
		return p.InstallBackupClassAt(ctx, store.Endpoint)
	}))
}

// Operator faults. They are set per namespace, because tests run in parallel and the operator has a single fault plan.
const (
	snapshots = "snapshots"
	members   = "members"          // etcd crashes at every start
	restored  = "restored cluster" // the first member fails immediately, unless it starts from a safety snapshot
)

var held sync.Map

func hold(t *testing.T, what, namespace string) (release func()) {
	t.Helper()
	held.Store(what+" of "+namespace, true)
	release = func() { held.Delete(what + " of " + namespace) }
	t.Cleanup(release)
	return release
}

func isHeld(what, namespace string) bool {
	_, is := held.Load(what + " of " + namespace)
	return is
}

func injectFaults(p *etcdoperator.Plan) {
	p.HoldSnapshot = func(s *etcdv1alpha2.EtcdSnapshot) bool { return isHeld(snapshots, s.Namespace) }
	p.HoldContainer = func(namespace, _, container string) bool { return container == "etcd" && isHeld(members, namespace) }
	p.GiveUp = func(namespace, name string) bool {
		cluster := &etcdv1alpha2.EtcdCluster{}
		if !isHeld(restored, namespace) ||
			platform.Client.Get(context.Background(), client.ObjectKey{Namespace: namespace, Name: name}, cluster) != nil {
			return false
		}
		b := cluster.Spec.Bootstrap
		return b != nil && b.Restore != nil && !strings.Contains(b.Restore.Source.S3.Key, "/r1-")
	}
}

// runParallel runs tests in parallel. Each must use its own tenants.
func runParallel(t *testing.T, tests map[string]func(*testing.T)) {
	t.Helper()
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// backedUp creates a tenant with one Backup, "b1", and returns the keys in it.
func backedUp(t *testing.T, namespace string) (*harness.Tenant, *clientv3.Client, harness.Keys) {
	t.Helper()
	tenant := stage.Application(t, platform, namespace)
	c := stage.Login(t, tenant)
	saved := write(t, c, "good")
	backUp(t, tenant, "b1")
	return tenant, c, saved
}

// write writes some keys and returns the whole key space.
func write(t *testing.T, c *clientv3.Client, round string) harness.Keys {
	t.Helper()
	require.NoError(t, harness.Write(t.Context(), c, "/registry", round, 20))
	keys, err := harness.ReadKeys(t.Context(), c)
	require.NoError(t, err)
	return keys
}

func backUp(t *testing.T, tenant *harness.Tenant, name string) {
	t.Helper()
	_, err := tenant.Backup(t.Context(), name)
	require.NoError(t, err)
	_, err = tenant.AwaitBackup(t.Context(), name, waitTimeout)
	require.NoError(t, err)
}

func restore(t *testing.T, tenant *harness.Tenant, name string, options map[string]any) *backupsv1alpha1.RestoreJob {
	t.Helper()
	job, err := tenant.Restore(t.Context(), name, "b1", options)
	require.NoError(t, err)
	return job
}

func reason(job *backupsv1alpha1.RestoreJob) string {
	if ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady); ready != nil {
		return ready.Reason
	}
	return ""
}

// await waits until the restore's Ready condition has the given reason.
func await(t *testing.T, job *backupsv1alpha1.RestoreJob, wanted string) {
	t.Helper()
	require.Eventually(t, func() bool {
		return platform.Client.Get(t.Context(), client.ObjectKeyFromObject(job), job) == nil && reason(job) == wanted
	}, waitTimeout, harness.Poll, "the restore did not reach %s", wanted)
}

// requireKeys checks that etcd has exactly the given keys.
func requireKeys(t *testing.T, c *clientv3.Client, want harness.Keys) {
	t.Helper()
	got, err := harness.ReadKeys(t.Context(), c)
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
}

// backdate makes an object older. The API server would reset the creation timestamp, so this writes directly to its storage.
func backdate(t *testing.T, o client.Object, kind schema.GroupVersionKind, resource string, by time.Duration) {
	t.Helper()
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(kind)
	require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKeyFromObject(o), object))
	object.SetCreationTimestamp(metav1.NewTime(time.Now().Add(-by)))
	object.SetResourceVersion("")
	raw, err := json.Marshal(object)
	require.NoError(t, err)
	key := strings.Join([]string{kind.Group, resource, o.GetNamespace(), o.GetName()}, "/")
	require.NoError(t, platform.Kube.Plant(t.Context(), map[string]json.RawMessage{key: raw}))
}

package liverestore

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// logged is a tenant whose etcd the real writer records.
type logged struct {
	*harness.Tenant
	t    *testing.T
	etcd *clientv3.Client
}

// oneWriter serializes the tests that start a writer, because each would record all tenants.
var oneWriter sync.Mutex

func startLogged(t *testing.T) logged {
	tenant := stage.Tenant(t, platform, "logged", time.Hour, harness.Quick(1))
	require.NoError(t, harness.Write(t.Context(), stage.Login(t, tenant), "/app", "base", 10))
	return startLog(t, tenant)
}

func startWriter(t *testing.T) {
	oneWriter.Lock()
	t.Cleanup(oneWriter.Unlock)
	writer, err := platform.StartWriter(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() {
		if writer.Stop(10 * time.Second); t.Failed() {
			t.Logf("the writer's log ends with:\n%s", writer.LogTail(8192))
		}
	})
}

func startLog(t *testing.T, tenant *harness.Tenant) logged {
	startWriter(t)
	l := logged{Tenant: tenant, t: t, etcd: stage.Login(t, tenant)}
	plan, err := harness.Example(platform.Root, "backup", "plan-change-log.yaml")
	require.NoError(t, err)
	plan[0].SetNamespace(l.Namespace)
	require.NoError(t, unstructured.SetNestedField(plan[0].Object, tenant.EtcdName(), "spec", "applicationRef", "name"))
	require.NoError(t, platform.Client.Create(t.Context(), plan[0]))
	t.Cleanup(func() { require.NoError(t, platform.Client.Delete(context.Background(), plan[0])) })
	return l
}

// flushOnlyOnRequest sets the longest flush interval, and waits until the writer is assigned that.
func (l logged) flushOnlyOnRequest() {
	plan := &backupsv1alpha1.Plan{Namespace: l.Namespace, Name: "continuous"}
	patch := []byte(`{"metadata":{"annotations":{"cozy-etcd.io/changeLog.flushInterval":"1h"}}}`)
	require.NoError(l.t, l.Client.Patch(l.t.Context(), plan, client.RawPatch(types.MergePatchType, patch)))
	require.Eventually(l.t, func() bool {
		states := &corev1.ConfigMapList{}
		err := l.Client.List(l.t.Context(), states, client.InNamespace(harness.SystemNamespace), client.HasLabels{"cozy-etcd.io/change-log"})
		return err == nil && slices.ContainsFunc(states.Items, func(cm corev1.ConfigMap) bool {
			return cm.Data["namespace"] == l.Namespace && strings.Contains(cm.Data["assignment"], `"1h0m0s"`)
		})
	}, stepTimeout, harness.Poll, "the flush interval is assigned")
}

// write returns the revision of its last put.
func (l logged) write(prefix, round string, n int) int64 {
	require.NoError(l.t, harness.Write(l.t.Context(), l.etcd, prefix, round, n))
	r, err := l.etcd.Get(l.t.Context(), prefix)
	require.NoError(l.t, err)
	return r.Header.Revision
}

func (l logged) keys() harness.Keys {
	keys, err := harness.ReadKeys(l.t.Context(), l.etcd)
	require.NoError(l.t, err)
	return keys
}

// awaitBackup waits for a Backup of the Plan that matches.
func (l logged) awaitBackup(what string, matches func(backupsv1alpha1.Backup) bool) (name string) {
	require.Eventually(l.t, func() bool {
		list := &backupsv1alpha1.BackupList{}
		if l.Client.List(l.t.Context(), list, client.InNamespace(l.Namespace)) != nil {
			return false
		}
		i := slices.IndexFunc(list.Items, func(b backupsv1alpha1.Backup) bool { return b.Spec.PlanRef != nil && matches(b) })
		if i >= 0 {
			name = list.Items[i].Name
		}
		return i >= 0
	}, stepTimeout, harness.Poll, what)
	return name
}

// isBase reports whether the present can be restored from a Backup. Its window starts up to a second after its creation.
func isBase(b backupsv1alpha1.Backup) bool {
	var base struct {
		LogID string
		Start time.Time
	}
	err := json.Unmarshal([]byte(b.Annotations[backupsv1alpha1.AnnotationChangeLog]), &base)
	return err == nil && base.LogID != "" && time.Now().After(base.Start)
}

// awaitLogged waits until a head has reached a revision.
func (l logged) awaitLogged(revision int64) {
	type log struct{ Head changelog.Head }
	require.Eventually(l.t, func() bool {
		states := &corev1.ConfigMapList{}
		err := l.Client.List(l.t.Context(), states, client.InNamespace(harness.SystemNamespace), client.HasLabels{"cozy-etcd.io/change-log"})
		return err == nil && slices.ContainsFunc(states.Items, func(cm corev1.ConfigMap) bool {
			var logs struct {
				Open  log
				Ended []log
			}
			return cm.Data["namespace"] == l.Namespace && json.Unmarshal([]byte(cm.Data["logs"]), &logs) == nil &&
				slices.ContainsFunc(append(logs.Ended, logs.Open), func(g log) bool { return g.Head.Revision >= revision })
		})
	}, stepTimeout, harness.Poll, fmt.Sprintf("revision %d is logged", revision))
}

// restore runs a RestoreJob that must end with the reason, and returns its message.
func (l logged) restore(name, base, reason string, options map[string]any) string {
	_, err := l.Restore(l.t.Context(), name, base, options)
	require.NoError(l.t, err)
	job, err := l.AwaitRestore(l.t.Context(), name, stepTimeout)
	ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
	require.NotNil(l.t, ready, "%s: %v", name, err)
	l.t.Logf("%s %s: %s: %s", time.Now().Format(time.TimeOnly), name, ready.Reason, ready.Message)
	require.Equal(l.t, reason, ready.Reason)
	return ready.Message
}

// flipSegments changes the last byte of each stored segment. A second call undoes that.
func (l logged) flipSegments(keys []string) {
	for _, key := range keys {
		content, err := l.S3.Get(l.t.Context(), key)
		require.NoError(l.t, err)
		content[len(content)-1] ^= 1
		require.NoError(l.t, l.S3.Put(l.t.Context(), key, content, nil))
	}
}

func (l logged) deleteCluster() {
	cluster, err := l.Cluster(l.t.Context())
	require.NoError(l.t, err)
	allow := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{"cozy-etcd.io/allow-deletion":"true"}}}`))
	require.NoError(l.t, l.Client.Patch(l.t.Context(), cluster, allow))
	require.NoError(l.t, l.Client.Delete(l.t.Context(), cluster, client.PropagationPolicy("Foreground")))
	require.Eventually(l.t, func() bool {
		_, err := l.Cluster(l.t.Context())
		return apierrors.IsNotFound(err)
	}, stepTimeout, harness.Poll, "the cluster is gone")
}

// A neighbor writes throughout, so the revision that the result names is from the same second as the restore's first write.
func TestTheRevisionInTheResultUndoesALiveRestore(t *testing.T) {
	stage.Parallel(t, platform)
	tenant := stage.Tenant(t, platform, "undone", time.Hour, harness.Quick(1))
	stage.ControlPlane(t, tenant, "kube", "app")
	require.NoError(t, harness.WriteAdminRole(t.Context(), stage.Login(t, tenant), "/app"))
	require.NoError(t, harness.Write(t.Context(), stage.Login(t, tenant), "/app", "base", 10))
	l := startLog(t, tenant)
	base := l.awaitBackup("the Backup is a base", isBase)
	l.write("/app", "later", 20)
	want := l.keys()

	ctx, stopNeighbor := context.WithCancel(t.Context())
	defer stopNeighbor()
	var neighbor sync.WaitGroup
	neighbor.Go(func() {
		wait.UntilWithContext(ctx, func(ctx context.Context) { _, _ = l.etcd.Put(ctx, "/neighbor/key", "busy") }, 10*time.Millisecond)
	})
	message := l.restore("restore", base, backupsv1alpha1.ReasonSucceeded, map[string]any{"controlPlane": "kube"})
	stopNeighbor()
	neighbor.Wait()
	want["/neighbor/key"] = "busy"
	require.NotEmpty(t, want.Diff(l.keys()))

	named := regexp.MustCompile(`restore ` + base + ` --to-revision=(\d+) --control-plane=undone/kube -n undone$`).
		FindStringSubmatch(message)
	require.NotNil(t, named, message)
	message = l.restore("undo", base, backupsv1alpha1.ReasonSucceeded,
		map[string]any{"controlPlane": "kube", "recoveryRevision": json.Number(named[1]), "safetySnapshot": false})
	require.NotContains(t, strings.ToLower(message), "half restored")
	require.Empty(t, want.Diff(l.keys()))
}

func TestPointInTimeRestores(t *testing.T) {
	stage.Parallel(t, platform)
	l := startLogged(t)
	base := l.awaitBackup("the Plan takes a Backup", func(backupsv1alpha1.Backup) bool { return true })
	l.write("/app", "good", 15)
	_, err := l.etcd.Delete(t.Context(), "/app/00003")
	require.NoError(t, err)
	good := l.write("/other", "good", 1)
	want := l.keys()
	l.awaitBackup("the Backup is a base", isBase)
	l.awaitLogged(good)
	moment := time.Now().UTC().Format(time.RFC3339Nano)

	t.Log("a changed segment is refused")
	l.write("/app", "bad", 20)
	l.write("/other", "later", 1)
	want["/other/00000"] = "later-00000"
	before := l.keys()
	segments, err := l.S3.List(t.Context(), "example/"+l.Namespace+"/")
	require.NoError(t, err)
	segments = slices.DeleteFunc(segments, func(key string) bool { return !strings.HasSuffix(key, ".seg") })
	l.flipSegments(segments)
	l.restore("changed", base, backupsv1alpha1.ReasonChangeLogDamaged, map[string]any{"prefix": "/app", "recoveryRevision": good})
	require.Empty(t, before.Diff(l.keys()))
	l.flipSegments(segments)

	t.Log("a live restore to a time that the head has yet to reach")
	message := l.restore("live", base, backupsv1alpha1.ReasonSucceeded,
		map[string]any{"prefix": "/app", "recoveryTime": moment, "safetySnapshot": false})
	require.Contains(t, message, fmt.Sprintf("Recovery target: %s, revision %d", moment, good))
	require.Empty(t, want.Diff(l.keys()))

	t.Log("latest, when the cluster is gone")
	lease, err := l.etcd.Grant(t.Context(), 3600)
	require.NoError(t, err)
	_, err = l.etcd.Put(t.Context(), "/app/leased", "x", clientv3.WithLease(lease.ID))
	require.NoError(t, err)
	last := l.write("/other", "last", 1)
	want["/other/00000"] = "last-00000"
	l.deleteCluster()
	l.awaitLogged(last)
	gap := time.Now().UTC().Format(time.RFC3339Nano)
	message = l.restore("latest", base, backupsv1alpha1.ReasonSucceeded, map[string]any{"recoveryTime": "latest"})
	require.Contains(t, message, fmt.Sprintf("revision %d. Warning: keys with an etcd lease", last))
	require.Empty(t, want.Diff(l.keys()))
	t.Log(reportOf(t, l.Tenant, "latest"))

	t.Log("the log resumes with a new base, after a gap")
	next := l.awaitBackup("a new base", func(b backupsv1alpha1.Backup) bool { return isBase(b) && b.Name != base })
	const unreachable = backupsv1alpha1.ReasonRecoveryTargetUnreachable
	require.Contains(t, l.restore("gap", base, unreachable, map[string]any{"recoveryTime": gap}), "Nearest reachable: ")
	message = l.restore("outdated", base, unreachable, map[string]any{"recoveryTime": "latest"})
	require.Contains(t, message, "a newer one follows it")

	t.Log("a new control plane gets a base without a gap")
	l.requireNewControlPlaneKeepsTheLog(next)
}

// requireNewControlPlaneKeepsTheLog creates a control plane, for which Kamaji adds an etcd user and a role.
func (l logged) requireNewControlPlaneKeepsTheLog(first string) {
	t := l.t
	stage.ControlPlane(t, l.Tenant, "newcomer", "newcomer")
	second := l.awaitBackup("a base that lists the control plane", func(b backupsv1alpha1.Backup) bool {
		return isBase(b) && strings.Contains(b.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes], "newcomer")
	})
	var bases [2]struct{ LogID, Cause string }
	for i, name := range []string{first, second} {
		b := &backupsv1alpha1.Backup{}
		require.NoError(t, l.Client.Get(t.Context(), client.ObjectKey{Namespace: l.Namespace, Name: name}, b))
		require.NoError(t, json.Unmarshal([]byte(b.Annotations[backupsv1alpha1.AnnotationChangeLog]), &bases[i]))
	}
	require.Equal(t, bases[1], bases[0], "both are bases of one log")
}

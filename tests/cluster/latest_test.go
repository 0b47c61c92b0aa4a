package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// shortestFlush is the flush interval of the change log under test.
const shortestFlush = 10 * time.Second

// All members and volumes are destroyed under load. A restore of the latest state loses at most one flush interval of acknowledged writes.
func TestPointInTimeLatest(t *testing.T) {
	tn := connectParallel(t).install(t, map[string]any{"changes": "Off"})
	tn.planWithChangeLog()
	base := tn.awaitBaseOtherThan("")

	load := tn.startNumberedWrites()
	eventually(t, "writes over several flushes", func(context.Context) error {
		acknowledged := load.acknowledged()
		return unless(len(acknowledged) > 0 && acknowledged[len(acknowledged)-1].Sub(acknowledged[0]) > shortestFlush*7/2,
			"%d were acknowledged", len(acknowledged))
	})
	tn.destroyAllMembers()
	load.stop()
	acknowledged := load.acknowledged()

	tn.mustSucceed(tn.restore(base, map[string]any{"recoveryTime": "latest"}))
	tn.awaitHealthy()
	restored := tn.numberedKeys()
	require.Positive(t, restored)
	var lost time.Duration
	if restored < len(acknowledged) {
		lost = acknowledged[len(acknowledged)-1].Sub(acknowledged[restored])
	}
	t.Logf("%d of %d acknowledged writes are back; the lost ones span %s", restored, len(acknowledged), lost)
	require.LessOrEqual(t, lost, shortestFlush)

	next := tn.awaitBaseOtherThan(base)
	tn.put("resumed", "yes")
	end := tn.awaitEnd(tn.restore(next, map[string]any{"recoveryTime": "latest", "dryRun": true}))
	require.True(t, end.succeeded, "%s", end)
	tn.etcd("the revision", func(ctx context.Context, c *clientv3.Client) error {
		got, err := c.Get(ctx, "resumed")
		if err == nil {
			require.Contains(t, end.message, fmt.Sprintf("revision %d.", got.Header.Revision), "the new log has the last write")
		}
		return err
	})
}

// planWithChangeLog creates a Plan whose only Backups are the bases that the controller requests.
func (tn *tenant) planWithChangeLog() { tn.planWithChangeLogIn(setting("BACKUP_CLASS", "etcd-s3")) }

func (tn *tenant) planWithChangeLogIn(class string) {
	tn.createPlanNeverDue("logged", class, map[string]string{
		"cozy-etcd.io/changeLog.enabled": "true", "cozy-etcd.io/changeLog.flushInterval": shortestFlush.String(),
	})
}

func (tn *tenant) createPlanNeverDue(name, class string, annotations map[string]string) {
	plan := &backupsv1alpha1.Plan{ObjectMeta: tn.meta(name), Spec: backupsv1alpha1.PlanSpec{
		ApplicationRef: corev1.TypedLocalObjectReference{
			APIGroup: ptr.To(backupsv1alpha1.DefaultApplicationGroup), Kind: backupsv1alpha1.EtcdApplicationKind, Name: release,
		},
		BackupClassName: class,
		Schedule:        backupsv1alpha1.PlanSchedule{Type: "cron", Cron: "0 0 29 2 *"},
	}}
	plan.Annotations = annotations
	require.NoError(tn.t, tn.Create(tn.t.Context(), plan))
	tn.t.Cleanup(func() { require.NoError(tn.t, client.IgnoreNotFound(tn.Delete(context.Background(), plan))) })
}

func (tn *tenant) awaitBaseOtherThan(previous string) (name string) {
	tn.t.Helper()
	eventually(tn.t, "a new base", func(ctx context.Context) error {
		backups := &backupsv1alpha1.BackupList{}
		if err := tn.List(ctx, backups, client.InNamespace(tn.namespace)); err != nil {
			return err
		}
		for _, b := range backups.Items {
			if b.Name != previous && strings.Contains(b.Annotations[backupsv1alpha1.AnnotationChangeLog], `"logID"`) {
				name = b.Name
			}
		}
		return unless(name != "", "none of %d Backups is one", len(backups.Items))
	})
	return name
}

// numberedWrites puts the keys /load/0, /load/1 and so on, each only after the one before was acknowledged.
type numberedWrites struct {
	stop  func()
	mu    sync.Mutex
	times []time.Time
}

// acknowledged returns when each key was acknowledged.
func (w *numberedWrites) acknowledged() []time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.times)
}

func (tn *tenant) startNumberedWrites() *numberedWrites {
	ctx, cancel := context.WithCancel(tn.t.Context())
	var running sync.WaitGroup
	w := &numberedWrites{stop: func() { cancel(); running.Wait() }}
	member := tn.members()[0].Name
	running.Go(func() {
		err := tn.onMember(ctx, member, func(c *clientv3.Client) error {
			for next := 0; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
				if _, err := c.Put(ctx, "/load/"+strconv.Itoa(next), strings.Repeat("x", 1024)); err == nil {
					w.mu.Lock()
					w.times = append(w.times, time.Now())
					next = next + 1
					w.mu.Unlock()
				}
			}
			return nil
		})
		if err != nil {
			tn.t.Errorf("connect to member %s: %v", member, err)
		}
	})
	tn.t.Cleanup(w.stop)
	return w
}

// numberedKeys returns how many of the numbered keys exist, and requires that they are the first ones.
func (tn *tenant) numberedKeys() int {
	tn.t.Helper()
	var keys []string
	tn.etcd("the written keys", func(ctx context.Context, c *clientv3.Client) error {
		got, err := c.Get(ctx, "/load/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return err
		}
		for _, kv := range got.Kvs {
			keys = append(keys, string(kv.Key))
		}
		return nil
	})
	for i := range keys {
		_, found := slices.BinarySearch(keys, "/load/"+strconv.Itoa(i))
		require.True(tn.t, found, "write %d is missing, although later ones were restored", i)
	}
	return len(keys)
}

// destroyAllMembers kills all members at once, and deletes their volumes. The EtcdCluster remains.
func (tn *tenant) destroyAllMembers() {
	tn.t.Helper()
	pods := tn.members()
	for _, pod := range pods {
		tn.patch(&etcdv1alpha2.EtcdMember{ObjectMeta: tn.meta(pod.Name)}, unschedulable)
		require.NoError(tn.t, tn.Delete(tn.t.Context(), &corev1.PersistentVolumeClaim{ObjectMeta: tn.meta("data-" + pod.Name)}))
	}
	began := metav1.Now().Rfc3339Copy()
	for _, pod := range pods {
		require.NoError(tn.t, client.IgnoreNotFound(tn.Delete(tn.t.Context(), &pod, client.GracePeriodSeconds(1))))
	}
	eventually(tn.t, "all volumes to be deleted", func(ctx context.Context) error {
		claims := &corev1.PersistentVolumeClaimList{}
		if err := tn.List(ctx, claims, client.InNamespace(tn.namespace)); err != nil {
			return err
		}
		old := slices.DeleteFunc(claims.Items, func(c corev1.PersistentVolumeClaim) bool { return !c.CreationTimestamp.Before(&began) })
		return unless(len(old) == 0, "%d are left", len(old))
	})
}

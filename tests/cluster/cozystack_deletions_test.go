package cluster

import (
	"context"
	"os"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// These steps follow "Recover one tenant" in disaster-recovery.md.

func (r *cozyRecovery) deleteTenant(parent *tenant, name string) {
	r.Recovery.Deletions++
	r.markPrepared()
	r.t.Logf("deleting Tenant %s at %s", name, time.Now().UTC().Format(time.RFC3339))
	parent.deleteCozyTenant(name)
}

func (r *cozyRecovery) deleteChild() {
	if r.isResumed() {
		return
	}
	r.writeMarker()
	written := time.Now()
	r.deleteTenant(r.shop, "dev")
	r.awaitMirroredLog(written)
}

func (r *cozyRecovery) deleteParent() {
	if r.isResumed() {
		return
	}
	r.Recovery.AtMoment = r.writeMarker()
	r.Recovery.Moment = quietMoment()
	r.awaitMirroredLog(time.Now())
	r.deleteTenant(r.shop.cozyRoot(r.t), "shop")
}

func (r *cozyRecovery) returnChild() {
	r.deleteChild()
	r.recoverChildBesideSibling()
}

func (r *cozyRecovery) returnChildWithMemberDown() {
	r.shop.awaitHealthy()
	r.deleteChild()
	member := r.shop.follower()
	defer func() {
		r.shop.patch(&etcdv1alpha2.EtcdMember{ObjectMeta: r.shop.meta(member)}, `{"spec":{"affinity":null}}`)
		require.NoError(r.t, r.shop.Delete(r.t.Context(), &corev1.Pod{ObjectMeta: r.shop.meta(member)}))
		r.shop.awaitHealthy()
	}()
	makePending(&cell{tenant: r.shop, member: member})

	r.recoverChildBesideSibling()
}

// recoverChildBesideSibling checks that the sibling keeps its API server, a watch and a write after the deletion.
func (r *cozyRecovery) recoverChildBesideSibling() {
	r.sibling.put(recoveryMarker, "after the deletion")
	apiServer := r.sibling.apiServerUID()
	changes, err := shopIn(r.sibling).CoreV1().ConfigMaps(metav1.NamespaceDefault).
		Watch(r.t.Context(), metav1.ListOptions{FieldSelector: "metadata.name=" + recoveryMarker})
	require.NoError(r.t, err)
	defer changes.Stop()
	require.Equal(r.t, "after the deletion", r.nextValue(changes))

	// After a second deletion, the command asks which of the two control planes is meant.
	if output, err := r.stream(r.fullRecovery("-n", r.dev.namespace), neverInterrupt); err != nil {
		require.Greater(r.t, r.Recovery.Deletions, 1, "the first deletion needs only one command")
		r.runAdvice(output, "get the last")
	}

	r.requireBack(r.Recovery.Newest, r.dev)
	require.Equal(r.t, "after the deletion", r.sibling.get(recoveryMarker))
	require.Equal(r.t, apiServer, r.sibling.apiServerUID())
	r.sibling.put(recoveryMarker, "after the recovery")
	require.Equal(r.t, "after the recovery", r.nextValue(changes))
}

func (r *cozyRecovery) nextValue(changes watch.Interface) string {
	r.t.Helper()
	select {
	case event := <-changes.ResultChan():
		entry, isEntry := event.Object.(*corev1.ConfigMap)
		require.True(r.t, isEntry, "the watch has ended: %v", event)
		return entry.Data["value"]
	case <-time.After(patience):
		r.t.Fatalf("the watch had no event for %s", patience)
		return ""
	}
}

func (r *cozyRecovery) returnTenant() {
	r.deleteParent()

	r.recoverTenant(r.shop.namespace)

	r.requireBack(r.Recovery.Newest, r.bothPlanes()...)
}

// finishEarlierRecovery repeats a command of an earlier release with this one, which must not restore again.
func (r *cozyRecovery) finishEarlierRecovery() {
	plugin := needSetting(r.t, "EARLIER_PLUGIN")
	r.deleteParent()
	flags := []string{"-n", r.shop.namespace, "--to=" + r.Recovery.Moment}
	if len(r.restoreJobs()) == 0 {
		r.runUntilRestoreExists(plugin, flags)
	}
	begun := r.restoreJobs()

	r.mustStream(r.fullRecovery(flags...))

	r.requireBack(r.Recovery.AtMoment, r.bothPlanes()...)
	require.Equal(r.t, begun, r.restoreJobs())
}

func (r *cozyRecovery) runUntilRestoreExists(plugin string, flags []string) {
	cmd := r.fullRecovery(flags...)
	cmd.Path = plugin
	cmd.Stderr = os.Stdout
	require.NoError(r.t, cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()

	eventually(r.t, "a RestoreJob", func(context.Context) error {
		require.Empty(r.t, ended, "the earlier plugin has ended")
		return unless(len(r.restoreJobs()) > 0, "there is none")
	})
	require.NoError(r.t, cmd.Process.Signal(os.Interrupt))
	require.Error(r.t, <-ended)
}

// restoreJobs returns the name and UID of each RestoreJob of the etcd.
func (r *cozyRecovery) restoreJobs() []string {
	jobs := &backupsv1alpha1.RestoreJobList{}
	require.NoError(r.t, r.shop.List(r.t.Context(), jobs, client.InNamespace(r.shop.namespace)))
	var names []string
	for _, j := range jobs.Items {
		names = append(names, j.Name+" "+string(j.UID))
	}
	return names
}

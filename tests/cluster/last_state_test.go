package cluster

import (
	"context"
	"fmt"
	"path"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
)

// TestLastState deletes running control planes and their tenants, and follows what "recover --full" prints. Each
// control plane that returns must have its last write.
func TestLastState(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	needMirror(t)
	t.Run("accepted-deletion", c.acceptADeletion)
	t.Run("two-deletions", c.recoverAfterTwoDeletions)
	t.Run("lagging-mirror", c.recoverWhatTheMirrorLacks)
	t.Run("running-etcd", c.recoverOntoARunningEtcd)
	t.Run("deleted-child", c.recoverAChildAtOnce)
	t.Run("large-neighbors", c.recoverAChildBesideLargeNeighbors)
}

// mirroredTenant has an etcd with one member, and a mirror.
func (c *cluster) mirroredTenant(t *testing.T) recovery {
	return c.mirroredTenantWith(t, map[string]any{"replicas": 1})
}

func (c *cluster) mirroredTenantWith(t *testing.T, values map[string]any) recovery {
	// A child's name continues that of its parent, whose own name has no dash after this prefix.
	tn := c.newNamedTenant(t, "tenant-test"+rand.String(5)).installEtcd(values)
	return tn.newRecovery(tn.createBackupMirror())
}

// startLog starts a change log, whose first base has the keys of the running control planes. It returns that base.
func (r recovery) startLog() *backupsv1alpha1.Backup {
	r.planWithChangeLog()
	return r.awaitCopy(r.awaitBaseOtherThan(""))
}

func (r recovery) setMirrorReadOnly(readOnly bool) {
	mirror := &mirrorv1alpha1.BackupMirror{Name: r.namespace}
	r.patch(mirror, fmt.Sprintf(`{"spec":{"readOnly":%t}}`, readOnly))
}

// deleteRunning deletes a control plane whose API server is serving. Kamaji deletes its data.
func (p controlPlane) deleteRunning() {
	eventually(p.t, "the control plane to be deleted", func(ctx context.Context) error {
		err := p.Delete(ctx, &kamajiv1alpha1.TenantControlPlane{ObjectMeta: p.meta(p.name)})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
}

func (p controlPlane) requireAbsent() {
	err := p.Get(p.t.Context(), p.key(p.name), &kamajiv1alpha1.TenantControlPlane{})
	require.True(p.t, apierrors.IsNotFound(err), "control plane %s must not return: %v", p.name, err)
}

// forgetPrimaryStore removes what a new cluster would not have: the tenant's objects in the primary store, and the
// state of its change log.
func (r recovery) forgetPrimaryStore(base *backupsv1alpha1.Backup) {
	object, err := backupstrategy.RestoreSource(base)
	require.NoError(r.t, err)
	primary := s3.Config{
		Endpoint:       object.Endpoint,
		Bucket:         object.Bucket,
		Region:         object.Region,
		ForcePathStyle: object.ForcePathStyle,
	}
	r.emptyOwnPrefix(primary, r.credentials(), path.Dir(object.Key)+"/")

	configMaps := &corev1.ConfigMapList{}
	require.NoError(r.t, r.List(r.t.Context(), configMaps, client.InNamespace("cozy-etcd-system")))
	for _, state := range configMaps.Items {
		if state.Data["namespace"] == r.namespace {
			require.NoError(r.t, client.IgnoreNotFound(r.Delete(r.t.Context(), &state)))
		}
	}
}

// The dying API server of "trial" writes kube-system again. That must not look like a control plane.
func (c *cluster) acceptADeletion(t *testing.T) {
	r := c.mirroredTenant(t)
	prod := r.startNamedControlPlane("prod")
	trial := r.startNamedControlPlane("trial")
	prod.put("note", "in the base")
	trial.put("note", "in the base")
	base := r.startLog()

	trial.deleteRunning()
	prod.put("note", "after the deletion")
	kubeconfig := prod.kubeconfig()
	r.awaitLog()
	r.setMirrorReadOnly(true)
	r.deleteNamespace("prod")
	r.forgetPrimaryStore(base)

	output := r.mustFollow([]string{"-A", "--full", "--yes"}, "leave out "+r.namespace+"/trial")

	require.Regexp(t, `trial +\S+ +\S+ +left out`, output)
	trial.requireAbsent()
	require.Equal(t, "after the deletion", prod.getWith(kubeconfig, "note"))
	mirror := &mirrorv1alpha1.BackupMirror{}
	require.NoError(t, r.Get(t.Context(), client.ObjectKey{Name: r.namespace}, mirror))
	require.False(t, mirror.Spec.ReadOnly)
}

// No state of the whole etcd has the last writes of both control planes.
func (c *cluster) recoverAfterTwoDeletions(t *testing.T) {
	r := c.mirroredTenant(t)
	prod := r.startNamedControlPlane("prod")
	trial := r.startNamedControlPlane("trial")
	prod.put("note", "in the base")
	trial.put("note", "in the base")
	r.startLog()
	ofProd := prod.kubeconfig()
	ofTrial := trial.kubeconfig()

	trial.put("note", "the last of trial")
	trial.deleteRunning()
	prod.put("note", "the last of prod")
	prod.deleteRunning()
	r.awaitLog()
	r.deleteNamespace()

	r.mustFollow([]string{"--full", "--yes"}, bringBackDeleted)

	require.Equal(t, "the last of prod", prod.getWith(ofProd, "note"))
	require.Equal(t, "the last of trial", trial.getWith(ofTrial, "note"))
}

func (c *cluster) recoverWhatTheMirrorLacks(t *testing.T) {
	r := c.mirroredTenant(t)
	prod := r.startNamedControlPlane("prod")
	prod.put("note", "in the base")
	base := r.startLog()
	kubeconfig := prod.kubeconfig()

	// A read-only mirror gets no segments, so the result does not depend on the moment of the next copy.
	r.setMirrorReadOnly(true)
	prod.put("note", "only in the primary store")
	r.awaitLogInPrimaryStore(base.Name)
	r.deleteNamespace("prod")
	r.setMirrorReadOnly(false)

	r.mustRun("--full", "--yes")

	require.Equal(t, "only in the primary store", prod.getWith(kubeconfig, "note"))
}

// awaitLogInPrimaryStore runs a dry run to the present, which makes the writer flush.
func (r recovery) awaitLogInPrimaryStore(base string) {
	options := map[string]any{"recoveryTime": quietMoment(), "dryRun": true, "controlPlane": r.namespace + "/prod"}
	r.mustSucceed(r.restore(base, options))
}

// Without a change log, a restore of the whole etcd would rewind "prod" to the Backup.
func (c *cluster) recoverOntoARunningEtcd(t *testing.T) {
	r := c.mirroredTenant(t)
	prod := r.startNamedControlPlane("prod")
	trial := r.startNamedControlPlane("trial")
	trial.put("note", "in the Backup")
	backup := r.backUp()
	r.mustSucceed(backup)
	r.awaitCopy(backup.name)
	kubeconfig := trial.kubeconfig()
	trial.deleteRunning()
	prod.put("note", "after the deletion")
	apiServer := prod.apiServerUID()
	member := r.members()[0].UID
	flags := []string{"--full", "--yes", "--include-control-planes=trial"}

	require.NotContains(t, r.mustFollow(flags), "predecessor")

	require.Equal(t, "in the Backup", trial.getWith(kubeconfig, "note"))
	trial.put("note", "after its return")
	r.mustFollow(flags)
	require.Equal(t, "after its return", trial.get("note"))
	require.Equal(t, "after the deletion", prod.get("note"))
	require.Equal(t, apiServer, prod.apiServerUID())
	require.Equal(t, member, r.members()[0].UID)
}

func (c *cluster) recoverAChildAtOnce(t *testing.T) {
	r := c.mirroredTenant(t)
	r.deleteAndRecoverChild()
}

func (c *cluster) recoverAChildBesideLargeNeighbors(t *testing.T) {
	r := c.mirroredTenantWith(t, map[string]any{"replicas": 1, "resources": map[string]any{"memory": "2Gi"}})
	r.copierForNeighbors().fillTo(300<<20, bulkTransaction)
	keys := r.countNeighborKeys()

	r.deleteAndRecoverChild()

	require.Equal(t, keys, r.countNeighborKeys())
}

// deleteAndRecoverChild runs one command as soon as the child's namespace is gone. The member must not restart.
func (r recovery) deleteAndRecoverChild() {
	child := r.newNamedTenant(r.t, r.namespace+"-dev")
	child.dataStore = r.namespace
	r.t.Cleanup(child.remove)
	namespace := &corev1.Namespace{Name: child.namespace}
	r.patch(namespace, fmt.Sprintf(`{"metadata":{"labels":{"namespace.cozystack.io/etcd":%q}}}`, r.namespace))
	prod := child.startNamedControlPlane("prod")
	prod.put("note", "in the base")
	r.startLog()
	kubeconfig := prod.kubeconfig()
	member := r.members()[0]

	prod.put("note", "the last write")
	// The etcd keeps running, so Kamaji removes its finalizers itself.
	child.deleteNamespace()
	r.mustFollow([]string{"-n", child.namespace, "--full", "--yes"})

	require.Equal(r.t, "the last write", prod.getWith(kubeconfig, "note"))
	after := r.members()[0]
	require.Equal(r.t, member.UID, after.UID)
	require.Equal(r.t, member.Status.ContainerStatuses[0].RestartCount, after.Status.ContainerStatuses[0].RestartCount,
		"the member has ended with: %v", after.Status.ContainerStatuses[0].LastTerminationState.Terminated)
}

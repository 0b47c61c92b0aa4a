package cluster

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// A Replace harms no control plane that was created or deleted after the backup, and keeps them apart. Most control planes stay at zero
// replicas, so that the cases can run side by side. Kamaji still sets up their storage, and deletes their keys.
func TestReplaceNeighbors(t *testing.T) {
	t.Run("newer", testReplaceWithANewerControlPlane)
	t.Run("deleted", testReplaceWithADeletedControlPlane)
	t.Run("no-quorum", testReplaceWithoutAQuorum)
	t.Run("node", testReplaceWithANewerNode)
	t.Run("deleted-and-lost", testReplaceAfterADeletionAndALoss)
	t.Run("deleted-unseen", testReplaceAfterAnUnseenDeletion)
	t.Run("version", testReplaceOnAVersionThatCannotIsolate)
	t.Run("authentication", testReplaceFromBeforeTheIsolation)
}

func installForNeighbors(t *testing.T) pluginUser {
	c := connectParallel(t)
	c.needKamaji(t)
	return c.installLight(t, map[string]any{"replicas": 1, "changes": "Off"}).newPlugin()
}

// createStoppedControlPlane gives a new control plane some keys, and returns that of its Secret.
func (tn *tenant) createStoppedControlPlane(name string) (secretKey string) {
	object := tn.newControlPlane(name, lenientProbes)
	require.NoError(tn.t, unstructured.SetNestedField(object.Object, int64(0), "spec", "controlPlane", "deployment", "replicas"))
	prefix := "/" + tn.createControlPlane(object).schema() + "/"
	for _, key := range []string{"clusterroles/cluster-admin", "namespaces/default", "namespaces/kube-system", "secrets/default/password"} {
		tn.put(prefix+key, `{"metadata":{"uid":"`+name+`"}}`)
	}
	return prefix + "secrets/default/password"
}

func (tn *tenant) completedBackup() string {
	backup := tn.backUp()
	tn.mustSucceed(backup)
	return backup.name
}

// quotedAfter returns the command that a message quotes after some words.
func quotedAfter(t *testing.T, message, words string) string {
	t.Helper()
	match := regexp.MustCompile(words + `[^"]*"([^"]+)"`).FindStringSubmatch(message)
	require.NotNil(t, match, "no command follows %q in: %s", words, message)
	return match[1]
}

// runQuoted runs the plugin's command that a message quotes after some words.
func (p pluginUser) runQuoted(message, words string) {
	p.t.Helper()
	p.mustRun(strings.Fields(strings.TrimPrefix(quotedAfter(p.t, message, words), "kubectl cozy-etcd "))...)
}

// refusedRestore creates a RestoreJob without options, and returns the message with which it must be refused.
func (tn *tenant) refusedRestore(backup, reason string) string {
	tn.t.Helper()
	refusal := tn.awaitEnd(tn.restore(backup, map[string]any{}))
	tn.t.Log(refusal)
	require.Equal(tn.t, reason, refusal.reason, "%s", refusal)
	return refusal.message
}

// deleteStoppedControlPlane waits until Kamaji has deleted the key too, and the controller has recorded the deletion.
func (tn *tenant) deleteStoppedControlPlane(name, key string) {
	eventually(tn.t, "the control plane to be deleted", func(ctx context.Context) error {
		err := tn.Delete(ctx, &kamajiv1alpha1.TenantControlPlane{ObjectMeta: tn.meta(name)})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
	eventually(tn.t, "Kamaji to delete its keys", func(context.Context) error { return unless(tn.get(key) == "", "they exist") })
	eventually(tn.t, "the controller to record the deletion", func(context.Context) error {
		return unless(tn.etcdCluster().Annotations[backupsv1alpha1.AnnotationDeletedControlPlanes] != "", "it has not")
	})
}

func (tn *tenant) hasAuthentication() (enabled bool) {
	tn.etcd("the status of authentication", func(ctx context.Context, c *clientv3.Client) error {
		auth, err := c.AuthStatus(ctx)
		enabled = err == nil && auth.Enabled
		return err
	})
	return enabled
}

func (tn *tenant) awaitAuthentication() {
	eventually(tn.t, "authentication to be enabled", func(context.Context) error { return unless(tn.hasAuthentication(), "it is not") })
}

func testReplaceWithANewerControlPlane(t *testing.T) {
	owner := installForNeighbors(t)
	older := owner.createStoppedControlPlane("older")
	backup := owner.completedBackup()
	newer := owner.createStoppedControlPlane("newer")
	owner.put(older, `{"metadata":{"uid":"changed"}}`)

	refusal := owner.refusedRestore(backup, backupsv1alpha1.ReasonControlPlaneAtRisk)

	owner.runQuoted(refusal, "To keep")
	require.Contains(t, owner.get(older), "older")
	require.Contains(t, owner.get(newer), "newer")

	owner.runQuoted(refusal, "To discard")
	require.Contains(t, owner.get(older), "older")
	require.Empty(t, owner.get(newer))
}

func testReplaceWithADeletedControlPlane(t *testing.T) {
	owner := installForNeighbors(t)
	stays := owner.createStoppedControlPlane("stays")
	gone := owner.createStoppedControlPlane("gone")
	backup := owner.completedBackup()
	owner.deleteStoppedControlPlane("gone", gone)

	report := owner.mustRun("restore", backup, "--dry-run")
	result := owner.awaitEnd(owner.restore(backup, map[string]any{}))
	t.Log(result)
	require.True(t, result.succeeded, "%s", result)
	require.Contains(t, owner.get(stays), "stays")
	require.Empty(t, owner.get(gone), "a later control plane of that name would get this Secret")

	owner.runQuoted(result.message, "To bring a prefix back")
	require.Contains(t, owner.get(gone), "gone")

	prefix, _, _ := strings.Cut(gone, "secrets/")
	owner.etcd("a deletion", func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.Delete(ctx, prefix, clientv3.WithPrefix())
		return err
	})
	owner.runQuoted(report, "To keep those keys")
	require.Contains(t, owner.get(gone), "gone")
}

// The only member cannot start, but its volume has the data of a control plane that is newer than the Backup.
func testReplaceWithoutAQuorum(t *testing.T) {
	owner := installForNeighbors(t)
	older := owner.createStoppedControlPlane("older")
	backup := owner.completedBackup()
	newer := owner.createStoppedControlPlane("newer")
	owner.put(older, `{"metadata":{"uid":"changed"}}`)
	owner.put("last", "") // A member stores the commit index with the next entry, so only this write may be lost.
	strand := func() (member string) {
		member = owner.members()[0].Name
		makePending(&cell{tenant: owner.tenant, member: member})
		owner.awaitMemberUnready(member)
		return member
	}

	shell := owner.newShell()
	shell.input = strand() + "\n"
	refusal := owner.refusedRestore(backup, backupsv1alpha1.ReasonControlPlaneAtRisk)
	shell.paste(quotedAfter(t, refusal, "To keep"))
	owner.awaitHealthy()
	owner.runQuoted(refusal, "To restore the rest")
	require.Contains(t, owner.get(older), "older")
	require.Contains(t, owner.get(newer), "newer")

	strand()
	shell.input = owner.confirmation()
	result := shell.paste(quotedAfter(t, refusal, "To discard"))
	require.Contains(t, result, "no keys of "+owner.namespace+"/newer")
	require.Empty(t, owner.get(newer))
}

func (tn *tenant) awaitMemberUnready(name string) {
	eventually(tn.t, "the operator to report member "+name+" as unready", func(ctx context.Context) error {
		member := &etcdv1alpha2.EtcdMember{}
		if err := tn.Get(ctx, tn.key(name), member); err != nil {
			return err
		}
		return unless(meta.IsStatusConditionFalse(member.Status.Conditions, etcdv1alpha2.ConditionReady), "it is ready")
	})
}

// The Node has the annotation that Cluster API sets. The row cozystack has the same case with real Machines.
func testReplaceWithANewerNode(t *testing.T) {
	owner := installForNeighbors(t)
	secret := owner.createStoppedControlPlane("prod")
	backup := owner.completedBackup()
	prefix, _, _ := strings.Cut(secret, "secrets/")
	node := prefix + "minions/worker"
	owner.put(node, `{"metadata":{"uid":"worker","annotations":{"cluster.x-k8s.io/machine":"worker"}}}`)
	owner.put(secret, `{"metadata":{"uid":"changed"}}`)

	refusal := owner.refusedRestore(backup, backupsv1alpha1.ReasonNodeAtRisk)

	owner.runQuoted(refusal, "To keep")
	require.Contains(t, owner.get(secret), "prod")
	require.Contains(t, owner.get(node), "worker")

	owner.runQuoted(refusal, "To discard")
	require.Contains(t, owner.get(secret), "prod")
	require.Empty(t, owner.get(node))
}

// restoreAfterALoss destroys the only member with its volume, and returns the message of a RestoreJob without options.
func (tn *tenant) restoreAfterALoss(backup string) string {
	tn.destroyAllMembers()
	result := tn.awaitEnd(tn.restore(backup, map[string]any{}))
	tn.t.Log(result)
	require.True(tn.t, result.succeeded, "%s", result)
	tn.awaitHealthy()
	return result.message
}

func testReplaceAfterADeletionAndALoss(t *testing.T) {
	owner := installForNeighbors(t)
	gone := owner.createStoppedControlPlane("gone")
	owner.put("note", "in the Backup")
	backup := owner.completedBackup()
	owner.deleteStoppedControlPlane("gone", gone)

	result := owner.restoreAfterALoss(backup)
	require.Equal(t, "in the Backup", owner.get("note"))
	require.Empty(t, owner.get(gone), "a later control plane with that schema would get this Secret")

	owner.runQuoted(result, "To bring a prefix back")
	require.Contains(t, owner.get(gone), "gone")
}

// Without the controller's record, nothing tells the deletion from a control plane that is still to be created again.
func testReplaceAfterAnUnseenDeletion(t *testing.T) {
	owner := installForNeighbors(t)
	gone := owner.createStoppedControlPlane("gone")
	backup := owner.completedBackup()
	owner.deleteStoppedControlPlane("gone", gone)
	owner.patch(owner.etcdCluster(), `{"metadata":{"annotations":{"`+backupsv1alpha1.AnnotationDeletedControlPlanes+`":null}}}`)

	result := owner.restoreAfterALoss(backup)

	prefix, _, _ := strings.Cut(gone, "secrets/")
	require.Contains(t, owner.get(gone), "gone")
	require.Contains(t, result, "no TenantControlPlane uses the keys of "+prefix)
	_, status := owner.runForExit("status")
	require.Regexp(t, `LEFT BEHIND.*\n`+prefix, status)
}

func testReplaceOnAVersionThatCannotIsolate(t *testing.T) {
	owner := installForNeighbors(t)
	owner.createStoppedControlPlane("a")
	owner.createStoppedControlPlane("b")
	owner.awaitAuthentication()
	backup := owner.completedBackup()

	owner.upgrade("version", "3.6.11")
	refusal := owner.awaitEnd(owner.restore(backup, map[string]any{}))
	t.Log(refusal)
	require.Equal(t, backupsv1alpha1.ReasonVersionCannotIsolate, refusal.reason, "%s", refusal)
	require.Contains(t, refusal.message, "Set version to 3.6.18 or later")

	owner.upgrade("version", "3.6.18")
	owner.mustRun("restore", backup, "--yes")
	require.True(t, owner.hasAuthentication())
}

// The restore ends only once prod has a new API server, and the isolation must not wait for that.
func testReplaceFromBeforeTheIsolation(t *testing.T) {
	owner := installForNeighbors(t)
	prod := owner.startNamedControlPlane("prod")
	prod.put("note", "before the isolation")
	backup := owner.completedBackup()
	owner.createStoppedControlPlane("second")
	owner.awaitAuthentication()

	options := map[string]any{"emptyControlPlanes": []string{owner.namespace + "/second"}}
	report := owner.mustRun("restore", backup, "--dry-run", "--empty-control-planes="+owner.namespace+"/second")
	require.Contains(t, report, "authentication: off in the snapshot, on in the running etcd")
	require.Contains(t, report, "turns authentication off")

	result := owner.awaitEnd(owner.restore(backup, options))
	require.True(t, owner.hasAuthentication(), "when the restore has ended")
	require.True(t, result.succeeded, "%s", result)
	require.Contains(t, result.message, "turns authentication off")
	require.Equal(t, "before the isolation", prod.get("note"))
}

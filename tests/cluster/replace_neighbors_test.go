package cluster

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// A Replace harms no control plane that was created or deleted after the backup, and keeps them apart. Most control planes stay at zero
// replicas, so that the cases can run side by side. Kamaji still sets up their storage, and deletes their keys.
func TestReplaceNeighbors(t *testing.T) {
	t.Run("newer", testReplaceWithANewerControlPlane)
	t.Run("deleted", testReplaceWithADeletedControlPlane)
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

// runQuoted runs the command that a message quotes after some words.
func (p pluginUser) runQuoted(message, words string) {
	p.t.Helper()
	match := regexp.MustCompile(words + `[^"]*"kubectl cozy-etcd ([^"]+)"`).FindStringSubmatch(message)
	require.NotNil(p.t, match, "no command follows %q in: %s", words, message)
	p.mustRun(strings.Fields(match[1])...)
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

	refusal := owner.awaitEnd(owner.restore(backup, map[string]any{}))
	t.Log(refusal)
	require.Equal(t, backupsv1alpha1.ReasonControlPlaneAtRisk, refusal.reason, "%s", refusal)

	owner.runQuoted(refusal.message, "To keep")
	require.Contains(t, owner.get(older), "older")
	require.Contains(t, owner.get(newer), "newer")

	owner.runQuoted(refusal.message, "To discard")
	require.Contains(t, owner.get(older), "older")
	require.Empty(t, owner.get(newer))
}

func testReplaceWithADeletedControlPlane(t *testing.T) {
	owner := installForNeighbors(t)
	stays := owner.createStoppedControlPlane("stays")
	gone := owner.createStoppedControlPlane("gone")
	backup := owner.completedBackup()
	eventually(t, "the control plane to be deleted", func(ctx context.Context) error {
		err := owner.Delete(ctx, &kamajiv1alpha1.TenantControlPlane{ObjectMeta: owner.meta("gone")})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
	eventually(t, "Kamaji to delete its keys", func(context.Context) error { return unless(owner.get(gone) == "", "they exist") })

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

package cluster

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
)

// TestMirrorIncident breaks an etcd, copies its Backup to a mirror, and empties the primary store. Then it gets the data back from the
// mirror, with a RestoreJob or with recover.
func TestMirrorIncident(t *testing.T) {
	cl := connect(t)
	needMirror(t)
	plugin := filepath.Join(pluginDir(t), "kubectl-cozy_etcd")
	for _, s := range commonStates() {
		t.Run(s.name, func(t *testing.T) {
			runRow(t, cl, s, []operation{{name: "restore"}, {name: "recover"}}, func(t *testing.T, op operation, node *nodeUser) {
				c := newCell(t, cl, s, node)
				defer node.release() // before the cleanup, which needs the node
				c.breakAfterBackup(c.tenant)
				identity := c.mirrorThenEmptyPrimary()
				if s.name == "pods-ended" {
					s.enter(c) // the members have restarted meanwhile
				}
				if op.name == "restore" {
					c.restoreFromMirror(identity)
				} else {
					c.recoverOver(plugin, identity)
				}
				c.checkData(c.tenant, true)
			})
		})
	}
}

// mirrorThenEmptyPrimary leaves the mirror with the only copy of the cell's Backup, and returns the file with the private key.
func (c *cell) mirrorThenEmptyPrimary() (identity string) {
	identity = c.createBackupMirror()
	backup := c.awaitCopy(c.backup)
	object, err := backupstrategy.RestoreSource(backup)
	require.NoError(c.t, err)
	primary := s3.Config{Endpoint: object.Endpoint, Bucket: object.Bucket, Region: object.Region, ForcePathStyle: object.ForcePathStyle}
	require.Positive(c.t, c.emptyOwnPrefix(primary, c.credentials(), path.Dir(object.Key)+"/"))
	return identity
}

func (tn *tenant) awaitCopy(name string) *backupsv1alpha1.Backup {
	backup := &backupsv1alpha1.Backup{}
	eventually(tn.t, "the copy of Backup "+name, func(ctx context.Context) error {
		err := tn.Get(ctx, tn.key(name), backup)
		return errors.Join(err, unless(backup.Labels[mirrorv1alpha1.LabelMirror] == mirrorv1alpha1.StateCopied, "%v", backup.Status.Conditions))
	})
	return backup
}

// restoreFromMirror is refused without the private key, and succeeds with it.
func (c *cell) restoreFromMirror(identity string) {
	end := c.awaitEnd(c.restore(c.backup, c.options))
	require.Equal(c.t, backupsv1alpha1.ReasonMirrorKeyRequired, end.reason, "%s", end)

	key, err := os.ReadFile(identity)
	require.NoError(c.t, err)
	secret := &corev1.Secret{
		Namespace: "cozy-etcd-system", Name: c.namespace + "-identity",
		Data: map[string][]byte{mirrorv1alpha1.IdentityKey: key},
	}
	require.NoError(c.t, c.Create(c.t.Context(), secret))
	c.t.Cleanup(func() { require.NoError(c.t, c.Delete(context.Background(), secret)) })
	c.t.Log(c.attempt(operation{name: "replace-restore", start: restoreWith("Replace"), check: func(c *cell, j job) {
		require.Contains(c.t, c.await(j, func(progress) bool { return true }).message, "BackupMirror")
	}}))
}

// recoverOver is refused because the etcd has data, and succeeds with --overwrite, at the latest after the remedy that it names.
func (c *cell) recoverOver(plugin, identity string) {
	run := func(more ...string) (string, error) {
		args := append([]string{
			"recover", "--kubeconfig=" + explicitKubeconfig(c.t), "-n", c.namespace, "--mirror=" + c.namespace, "--identity=" + identity,
			"--class=" + setting("BACKUP_CLASS", "etcd-s3"), "--timeout=" + patience.String(), "--yes",
		}, more...)
		output, err := exec.CommandContext(c.t.Context(), plugin, args...).CombinedOutput()
		c.t.Logf("%s", output)
		return string(output), err
	}
	output, err := run()
	require.Error(c.t, err)
	require.Contains(c.t, output, "--overwrite")
	jobs := &backupsv1alpha1.RestoreJobList{}
	require.NoError(c.t, c.List(c.t.Context(), jobs, client.InNamespace(c.namespace)))
	require.Empty(c.t, jobs.Items)

	if output, err = run("--overwrite"); err == nil {
		return
	}
	_, refusal, _ := strings.Cut(output, "not recovered")
	require.Regexp(c.t, c.state.cause(c), refusal, "the refusal does not name the cause")
	remedy := c.remedyIn(refusal)
	require.NotNil(c.t, remedy, "the refusal names no remedy")
	c.t.Logf("following the remedy: %s", remedy.name)
	remedy.follow(c)
	_, err = run("--overwrite")
	require.NoError(c.t, err)
}

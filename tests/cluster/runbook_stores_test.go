package cluster

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
)

// The store revokes the key of an etcd that has a Backup and a change log.
func testRunbookForALeakedKey(t *testing.T) {
	c := connect(t)
	needPrograms(t, "jq")
	needSetting(t, "CREDENTIALS")
	rotate := needSetting(t, "ROTATE_KEY")
	owner := c.installSmall(t, nil).newPlugin()
	owner.protect(loggedPlan...)
	owner.awaitBaseOtherThan("")
	owner.put(keptName, keptValue)
	earlier := &backupsv1alpha1.BackupList{}
	require.NoError(t, owner.List(t.Context(), earlier, client.InNamespace(owner.namespace)))

	output, err := exec.CommandContext(t.Context(), "sh", "-c", rotate).CombinedOutput()
	require.NoError(t, err, "ROTATE_KEY: %s", output)

	sh := owner.newShell()
	sh.saveKey(owner.credentials())
	sh.replacements = append(sh.replacements, "etcd-backup-credentials", owner.credentials().Name)
	printed := sh.follow(runbook{
		blocks:  slices.Concat(commands(t, incidentsPage, "Install the new key"), commands(t, incidentsPage, "Verify the Backups")),
		step:    `(?s)kubectl [^\n]* create secret .*?apply -f -\n`,
		symptom: "no Backup is newer than the incident",
		repaired: func(ctx context.Context) error {
			backups := &backupsv1alpha1.BackupList{}
			err := owner.List(ctx, backups, client.InNamespace(owner.namespace))
			for _, b := range backups.Items {
				restorable := meta.IsStatusConditionTrue(b.Status.Conditions, backupsv1alpha1.ConditionRestorable)
				err = errors.Join(err, unless(restorable, "Backup %s has had no test restore", b.Name))
			}
			hasNew := len(backups.Items) > len(earlier.Items)
			return errors.Join(err, unless(hasNew, "no Backup is newer than the incident"), owner.intact(ctx))
		},
	})

	for _, backup := range earlier.Items {
		require.Contains(t, printed, backup.Name, "each earlier Backup must be verified again")
	}
	owner.awaitAllWell()
}

// saveKey writes the files ID_FILE and KEY_FILE.
func (sh *shell) saveKey(credentials *corev1.Secret) {
	dir := sh.t.TempDir()
	for variable, key := range map[string]string{"ID_FILE": "AWS_ACCESS_KEY_ID", "KEY_FILE": "AWS_SECRET_ACCESS_KEY"} {
		sh.variables[variable] = filepath.Join(dir, key)
		require.NoError(sh.t, os.WriteFile(sh.variables[variable], credentials.Data[key], 0o600))
	}
}

// The cluster itself stays, but loses the tenant, its snapshots in the primary store, and the BackupMirror with its
// credentials. TestDrill pastes the same commands into a new cluster.
func testRunbookForALostCluster(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	needMirror(t)
	needPrograms(t, "jq")
	tn := c.installSmall(t, nil)
	sh := tn.newShell()
	sh.dir = filepath.Dir(tn.createBackupMirror())
	sh.replacements = append(sh.replacements, "offsite-credentials", tn.namespace, "offsite", tn.namespace)
	prod := tn.startNamedControlPlane("prod")
	prod.put(keptName, keptValue)
	kubeconfig := prod.kubeconfig()
	backup := tn.backUp()
	tn.mustSucceed(backup)
	snapshot, err := backupstrategy.RestoreSource(tn.awaitCopy(backup.name))
	require.NoError(t, err)
	sh.paste(commands(t, recoveryPage, "Before a disaster")...)

	tn.removeMirror()
	tn.deleteNamespace(prod.name)
	tn.removeDataStore()
	primary := s3.Config{Endpoint: snapshot.Endpoint, Bucket: snapshot.Bucket, Region: snapshot.Region, ForcePathStyle: snapshot.ForcePathStyle}
	tn.emptyOwnPrefix(primary, tn.credentials(), path.Dir(snapshot.Key)+"/")

	t.Cleanup(func() {
		key := &corev1.Secret{Namespace: "default", Name: "s3-" + tn.namespace}
		require.NoError(t, client.IgnoreNotFound(tn.Delete(context.Background(), key)))
	})
	sh.saveKey(tn.credentials())
	sh.input = "recover\n"
	// A cluster may have several classes, as Cozystack has.
	sh.replacements = append(sh.replacements, "--identity", "--class "+setting("BACKUP_CLASS", "etcd-s3")+" --identity")
	_, applyMirror := preparationCommands(t)
	storeKey, runRecover := recoveryCommands(t)
	output := sh.follow(runbook{
		blocks:   []string{applyMirror, storeKey, runRecover},
		step:     `kubectl apply -f mirror-credentials\.json`,
		symptom:  "no API server is ready",
		repaired: prod.intact,
	})
	require.Contains(t, output, "is writable now", "the mirror must have been read-only")
	require.Equal(t, keptValue, prod.getWith(kubeconfig, keptName))
}

// removeMirror deletes what createBackupMirror has created. The copies stay.
func (tn *tenant) removeMirror() {
	for _, object := range []client.Object{
		&mirrorv1alpha1.BackupMirror{Name: tn.namespace},
		&corev1.Secret{Namespace: "cozy-etcd-system", Name: tn.namespace},
	} {
		eventually(tn.t, "the mirror to be deleted", func(ctx context.Context) error {
			err := tn.Delete(ctx, object)
			return errors.Join(client.IgnoreNotFound(err), unless(err != nil, "its %T still exists", object))
		})
	}
}

// preparationCommands returns the two blocks that prepare a new cluster.
func preparationCommands(t *testing.T) (installController, applyMirror string) {
	blocks := commands(t, recoveryPage, "1. Prepare the cluster")
	require.Len(t, blocks, 2)
	return blocks[0], blocks[1]
}

// recoveryCommands returns the command that the reader repeats for each tenant, and the one that recovers them all.
// The suite's tenants have one S3 key, which "recover" refuses by default.
func recoveryCommands(t *testing.T) (storeKey, runRecover string) {
	const command = "kubectl cozy-etcd recover "
	storeKey, flags, found := strings.Cut(strings.Join(commands(t, recoveryPage, "Without Cozystack"), ""), command)
	require.True(t, found)
	return storeKey, command + "--share-credentials " + flags
}

package backuprestore

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// awaitCopy waits until a Backup is copied. b1 is older than the mirror, so only its copy verifies it.
func (o *mirrorStore) awaitCopy(name string) *backupsv1alpha1.Backup {
	o.t.Helper()
	if name == "b1" {
		return o.awaitBackup(name, backupsv1alpha1.VerificationStored, mirrorv1alpha1.StateCopied)
	}
	return o.awaitBackup(name, backupsv1alpha1.VerificationVerified, mirrorv1alpha1.StateCopied)
}

func (o *mirrorStore) copyOf(name string) mirror.Stored {
	o.t.Helper()
	b := o.awaitCopy(name)
	var records []struct{ Stored mirror.Stored }
	require.NoError(o.t, json.Unmarshal([]byte(b.Annotations[mirrorv1alpha1.AnnotationCopies]), &records))
	require.Len(o.t, records, 1)
	return records[0].Stored
}

// requireReadable checks that only one of two keys reads a Backup's copy, and that it holds the primary's snapshot.
func (o *mirrorStore) requireReadable(name string, key, other age.Identity) mirror.Manifest {
	t := o.t
	stored := o.copyOf(name)
	t.Helper()
	_, err := o.bucket.Open(t.Context(), stored.Name, stored.Manifest.Version, []age.Identity{other})
	require.ErrorIs(t, err, mirror.ErrWrongKey)
	manifest, err := o.bucket.Open(t.Context(), stored.Name, stored.Manifest.Version, []age.Identity{key})
	require.NoError(t, err)
	plain := o.bucket.Read(t.Context(), manifest, []age.Identity{key})
	defer func() { _ = plain.Close() }()
	got, err := io.ReadAll(plain)
	require.NoError(t, err)
	primary, _ := platform.S3.Key(o.awaitCopy(name).Status.Artifact.URI)
	want, err := platform.S3.Get(t.Context(), primary)
	require.NoError(t, err)
	require.True(t, slices.Equal(want, got), "the copy differs from the snapshot")
	return manifest
}

// The class has proof.level Stored, so only the mirror causes downloads.
func TestBackupsAreMirrored(t *testing.T) {
	ctx := t.Context()
	controller := stage.Controller(t, platform)
	tenant := stage.Tenant(t, platform, "mirrored", time.Hour, harness.Quick(1))
	stage.ControlPlane(t, tenant, "kube", "kube")
	require.NoError(t, harness.Write(ctx, stage.Login(t, tenant), "/registry", "confidential", 20))
	o := newMirrorStore(t, tenant)
	oldKey, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	newKey, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	const lag = `cozy_etcd_mirror_lag_seconds{application="etcd",mirror="offsite",namespace="mirrored"}`
	verifications := func() float64 { return sample(t, controller, `cozy_etcd_backup_proofs_total{result="Verified"}`) }
	leftover := "cluster/gone/etcd/lineage/20200101T000000Z-0123456789abcdef" + mirror.DataSuffix
	require.NoError(t, o.server.Put(ctx, leftover, []byte("an interrupted upload"), nil))
	require.NoError(t, os.Chtimes(filepath.Join(o.dataDir, leftover), time.Time{}, time.Now().Add(-48*time.Hour)))

	t.Log("a private key is refused; an unreachable mirror delays nothing, and shows its lag")
	stage.Backup(t, tenant, "b1")
	m := o.mirrorFor(oldKey)
	wrong := m.DeepCopy()
	wrong.Spec.Encryption.Recipients[0] = mirrorv1alpha1.Recipient(oldKey.String())
	require.ErrorContains(t, platform.Client.Create(ctx, wrong), "use the public key")
	createForTest(t, m)
	o.awaitCondition("Ready", "False "+backupsv1alpha1.ReasonStoreUntrusted, "caBundle")
	o.awaitBackup("b1", backupsv1alpha1.VerificationStored, mirrorv1alpha1.StatePending)
	o.backUp("b2", mirrorv1alpha1.StatePending)
	o.await(func(c *assert.CollectT, m *mirrorv1alpha1.BackupMirror) {
		assert.Equal(c, new(int32(2)), m.Status.PendingBackups)
		assert.NotNil(c, m.Status.LaggingSince)
		assert.Positive(c, sample(c, controller, lag))
	})

	t.Log("it catches up, newest first, with locked versions")
	o.edit(`{"destination":{"s3":{"caBundle":%q}}}`, o.front.CA)
	first := o.copyOf("b1")
	second := o.copyOf("b2")
	uploaded := func(s mirror.Stored) int {
		return slices.Index(o.front.Requests(), "PUT /"+o.server.Bucket+"/"+o.bucket.DataKey(s.Name))
	}
	require.Positive(t, uploaded(second))
	require.Less(t, uploaded(second), uploaded(first))
	info, err := o.bucket.Store.Head(ctx, o.bucket.DataKey(first.Name))
	require.NoError(t, err)
	require.NotEmpty(t, info.Version)
	require.Equal(t, info.Version, first.Data.Version)
	require.WithinDuration(t, time.Now().Add(time.Hour), info.LockedUntil, 10*time.Minute)
	o.awaitCondition("Ready", "True "+mirrorv1alpha1.ReasonMirrorAvailable, "")
	o.awaitCondition(mirrorv1alpha1.ConditionChecked, "True Succeeded", "")
	o.awaitCondition(mirrorv1alpha1.ConditionTestRestored, "Unknown "+mirrorv1alpha1.ReasonNoIdentity, "offsite-identity")
	o.awaitCondition(mirrorv1alpha1.ConditionPruned, "True "+backupsv1alpha1.ReasonAnnounced, "deleted then: 1")
	o.await(func(c *assert.CollectT, m *mirrorv1alpha1.BackupMirror) {
		assert.NoError(c, harness.SkipMirrorNotice(ctx, platform.Client, m))
	})
	o.awaitCondition(mirrorv1alpha1.ConditionPruned, "False "+backupsv1alpha1.ReasonObjectForbidden, "Copying is not affected")

	t.Log("a hanging upload delays no verification, and new copies have the new recipient")
	o.edit(`{"dailyLimit":4,"encryption":{"recipients":[%q]}}`, newKey.Recipient())
	before := verifications()
	o.uploads.Lock()
	resume := sync.OnceFunc(o.uploads.Unlock)
	defer resume()
	o.backUp("b3", mirrorv1alpha1.StatePending)
	o.backUp("b4", mirrorv1alpha1.StatePending)
	resume()
	o.requireReadable("b1", oldKey, newKey)
	o.requireReadable("b3", newKey, oldKey)
	var document sealing.Secrets
	require.NoError(t, json.Unmarshal(o.requireReadable("b4", newKey, oldKey).Recovery, &document))
	require.Len(t, document.ControlPlanes, 1)
	conditions := o.awaitBackup("b4", backupsv1alpha1.VerificationVerified, mirrorv1alpha1.StateCopied).Status.Conditions
	require.Contains(t, meta.FindStatusCondition(conditions, mirrorv1alpha1.ConditionMirrored).Message,
		"lacks the CA and service-account keys of 1 control plane", "the fake Kamaji issues none")
	require.Equal(t, before+2, verifications())
	o.await(func(c *assert.CollectT, m *mirrorv1alpha1.BackupMirror) {
		assert.Equal(c, new(int32(4)), m.Status.Copies)
		assert.Nil(c, m.Status.LaggingSince)
		assert.Zero(c, sample(c, controller, lag))
	})

	t.Log("deleting a Backup deletes no copy, and does not reset the daily limit")
	marked := o.awaitCopy("b1")
	require.NoError(t, platform.Client.Patch(ctx, marked,
		client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{"`+backupsv1alpha1.AnnotationRemove+`":"true"}}}`))))
	require.Eventually(t, func() bool {
		return apierrors.IsNotFound(platform.Client.Get(ctx, client.ObjectKeyFromObject(marked), marked))
	}, time.Minute, harness.Poll)
	o.backUp("b5", mirrorv1alpha1.StateLimited)
	require.NoError(t, o.bucket.Check(ctx, first))
	o.backUp("lost", mirrorv1alpha1.StateLimited)
	lost, _ := platform.S3.Key(o.awaitBackup("lost", backupsv1alpha1.VerificationVerified, mirrorv1alpha1.StateLimited).Status.Artifact.URI)
	require.NoError(t, platform.S3.Delete(ctx, lost))

	t.Log("a check finds damage without the key; a copy whose Backup exists is written again")
	for _, s := range []mirror.Stored{first, second} {
		file := filepath.Join(o.dataDir, o.bucket.DataKey(s.Name))
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NotContains(t, string(content), "/registry")
		content[len(content)/2] ^= 1
		require.NoError(t, os.WriteFile(file, content, 0o600))
	}
	o.edit(`{"dailyLimit":10}`)
	o.copyOf("b5")
	require.Eventually(t, func() bool {
		now, err := o.bucket.Stat(ctx, second.Name)
		return err == nil && now.Data.Version != second.Data.Version
	}, time.Minute, harness.Poll)
	o.await(func(c *assert.CollectT, m *mirrorv1alpha1.BackupMirror) {
		assert.Equal(c, []string{first.Name.String()}, m.Status.DamagedCopies)
		assert.Zero(c, sample(c, controller, `cozy_etcd_mirror_condition{condition="Checked",mirror="offsite"}`))
	})
	require.NoError(t, o.bucket.Check(ctx, o.copyOf("b2")))

	t.Log("a copy that finds no primary object has the Backup verified")
	o.awaitBackup("lost", backupsv1alpha1.VerificationFailed, "")

	t.Log("with the key, the newest copy is test-restored")
	identity := systemSecret(offsiteName+"-identity", map[string]string{mirrorv1alpha1.IdentityKey: oldKey.String()})
	createForTest(t, identity)
	o.edit(`{"checkInterval":"1d"}`)
	o.awaitCondition(mirrorv1alpha1.ConditionTestRestored, "False "+mirrorv1alpha1.ReasonTestRestoreFailed, "add its key")
	identity.StringData = map[string]string{mirrorv1alpha1.IdentityKey: oldKey.String() + "\n" + newKey.String()}
	require.NoError(t, platform.Client.Update(ctx, identity))
	o.edit(`{"checkInterval":"2d"}`)
	o.awaitCondition(mirrorv1alpha1.ConditionTestRestored, "True Succeeded", "1 application")

	t.Log("deleting the BackupMirror unlabels the Backups, and keeps the copies")
	require.NoError(t, platform.Client.Delete(ctx, m))
	o.awaitBackup("b5", backupsv1alpha1.VerificationVerified, "")
	entries, err := o.bucket.List(ctx, tenant.Namespace)
	require.NoError(t, err)
	require.Len(t, entries, 5)
	for _, request := range o.front.Requests() {
		require.False(t, strings.HasPrefix(request, "DELETE ") && !strings.Contains(request, "/gone/"), request)
	}
}

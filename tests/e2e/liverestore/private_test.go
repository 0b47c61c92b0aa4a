package liverestore

import (
	"bytes"
	"context"
	"io"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func TestTheSwitchToAPrivateStore(t *testing.T) {
	ctx := t.Context()
	require.NoError(t, platform.InstallBackupClass(ctx))
	stage.Controller(t, platform)
	tenant := stage.Tenant(t, platform, "private", time.Hour, harness.Quick(1))
	require.NoError(t, harness.Write(ctx, stage.Login(t, tenant), "/app", "marker", 10))
	l := startLog(t, tenant)
	restoreTo := func(name, base string, revision int64, reason string) string {
		return l.restore(name, base, reason, map[string]any{"prefix": "/app", "recoveryRevision": revision, "safetySnapshot": false})
	}

	t.Log("a base and a log under the tenant's own key")
	oldBase := l.awaitBackup("a plain base", isBase)
	oldRevision := l.write("/app", "old", 12)
	oldKeys := l.keys()
	l.awaitLogged(oldRevision)
	plainSnapshot := l.objectOf(oldBase)
	content, err := l.S3.Get(ctx, plainSnapshot)
	require.NoError(t, err)
	require.True(t, bytes.Contains(content, []byte("marker-00003")))

	t.Log("the switch")
	store, err := platform.SwitchToPrivateStore(ctx, "etcd-s3")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, store.SwitchBack(context.Background())) })
	require.NoError(t, l.Client.Delete(ctx, &corev1.Secret{Namespace: l.Namespace, Name: "etcd-backup-credentials"}))
	newBase := l.awaitBackup("an encrypted base", func(b backupsv1alpha1.Backup) bool {
		return isBase(b) && strings.HasSuffix(b.Status.Artifact.URI, ".db.zst.age")
	})
	newRevision := l.write("/app", "new", 14)
	newKeys := l.keys()
	l.awaitLogged(newRevision)

	t.Log("the operator took no part, and only the manifests can be read without the identity")
	snapshots := &etcdv1alpha2.EtcdSnapshotList{}
	require.NoError(t, l.Client.List(ctx, snapshots, client.InNamespace(l.Namespace)))
	for _, snapshot := range snapshots.Items {
		require.NotEqual(t, newBase, snapshot.Labels[backupsv1alpha1.LabelBackupJobName])
	}
	namespace := &corev1.Namespace{}
	require.NoError(t, l.Client.Get(ctx, client.ObjectKey{Name: l.Namespace}, namespace))
	folder := path.Dir(plainSnapshot) + "/~" + string(namespace.UID) + "/"
	stored, err := l.S3.List(ctx, folder)
	require.NoError(t, err)
	decrypted := map[string][]byte{} // by extension
	for _, key := range slices.DeleteFunc(stored, func(key string) bool { return path.Ext(key) == ".json" }) {
		content, err := l.S3.Get(ctx, key)
		require.NoError(t, err)
		plain, err := age.Decrypt(bytes.NewReader(content), store.Identity)
		require.NoError(t, err, key)
		decrypted[path.Ext(key)], err = io.ReadAll(plain)
		require.NoError(t, err)
	}
	require.Len(t, decrypted, 4, "snapshots, recovery documents, base records and segments")
	database, err := zstd.DecodeTo(nil, decrypted[".age"])
	require.NoError(t, err)
	require.True(t, bytes.Contains(database, []byte("old-00003")))
	_, err = sealing.Decode(bytes.NewReader(decrypted[".secrets"]))
	require.NoError(t, err)
	require.Contains(t, string(decrypted[".secrets"]), `"namespaces":[{"name":"private"`)
	signingKeys, err := l.S3.List(ctx, "~changelog/keys/")
	require.NoError(t, err)
	require.NotEmpty(t, signingKeys)

	t.Log("both logs restore")
	restoreTo("old", oldBase, oldRevision, backupsv1alpha1.ReasonSucceeded)
	require.Empty(t, oldKeys.Diff(l.keys()))
	restoreTo("new", newBase, newRevision, backupsv1alpha1.ReasonSucceeded)
	require.Empty(t, newKeys.Diff(l.keys()))

	t.Log("a wrong identity neither damages nor deletes a Backup")
	stage.Backup(t, tenant, "manual")
	require.NoError(t, tenant.AwaitProof(ctx, "manual", backupsv1alpha1.VerificationStored, stepTimeout))
	manual := l.objectOf("manual")
	other, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	require.NoError(t, store.SetIdentities(ctx, other.String()))
	require.Contains(t, restoreTo("wrong", newBase, newRevision, backupsv1alpha1.ReasonCredentialsSecretInvalid), "no identity")
	l.markForDeletion("manual", "first")
	require.Eventually(t, func() bool {
		events := &corev1.EventList{}
		return l.Client.List(ctx, events, client.InNamespace(l.Namespace)) == nil && slices.ContainsFunc(events.Items, func(e corev1.Event) bool {
			return strings.Contains(e.Message, manual+" was not deleted")
		})
	}, stepTimeout, harness.Poll, "the deletion is refused")
	for _, name := range []string{"manual", newBase} {
		require.Equal(t, backupsv1alpha1.BackupReady, l.backupNamed(name).Status.Phase)
	}
	require.Equal(t, backupsv1alpha1.VerificationStored, l.backupNamed("manual").Labels[backupsv1alpha1.LabelVerification])

	t.Log("as a previous identity, it still opens them")
	require.NoError(t, store.SetIdentities(ctx, other.String(), store.Identity.String()))
	l.markForDeletion("manual", "second")
	require.Eventually(t, func() bool {
		return apierrors.IsNotFound(l.Client.Get(ctx, client.ObjectKey{Namespace: l.Namespace, Name: "manual"}, &backupsv1alpha1.Backup{}))
	}, stepTimeout, harness.Poll, "the Backup is deleted")
	left, err := l.S3.List(ctx, manual)
	require.NoError(t, err)
	require.Empty(t, left)
}

func (l logged) backupNamed(name string) *backupsv1alpha1.Backup {
	backup := &backupsv1alpha1.Backup{}
	require.NoError(l.t, l.Client.Get(l.t.Context(), client.ObjectKey{Namespace: l.Namespace, Name: name}, backup))
	return backup
}

func (l logged) objectOf(backup string) string {
	key, ok := l.S3.Key(l.backupNamed(backup).Status.Artifact.URI)
	require.True(l.t, ok)
	return key
}

// markForDeletion also notes the attempt, so that each call is an edit.
func (l logged) markForDeletion(backup, attempt string) {
	patch := []byte(`{"metadata":{"annotations":{"` + backupsv1alpha1.AnnotationRemove + `":"true","attempt":"` + attempt + `"}}}`)
	require.NoError(l.t, l.Client.Patch(l.t.Context(), l.backupNamed(backup), client.RawPatch(types.MergePatchType, patch)))
}

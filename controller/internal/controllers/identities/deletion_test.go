package identities

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
)

func TestAnIdentityExistsOnlyWhileABackupListsItsControlPlane(t *testing.T) {
	f := newFixture(t, "")
	f.after(0)
	require.Nil(t, f.identity("first"))

	name := f.snapshot("first", "")
	f.after(0)
	require.Len(t, f.identity("first").Secrets, 3)

	f.deleteApplication("first")
	f.remove(backupNamed(name))
	f.restart()
	f.after(0)
	require.Nil(t, f.identity("first"))
	require.Equal(t, f.references(), f.marked())
}

func TestAnIdentityGoesIfAUserDeletesAllBackupsAtOnce(t *testing.T) {
	f := newFixture(t, "")
	f.snapshot("first", "")
	f.deleteApplication("first")
	require.NoError(t, f.DeleteAllOf(t.Context(), &backupsv1alpha1.Backup{}, client.InNamespace(prod.Namespace)))
	f.after(0)
	require.Nil(t, f.identity("first"))
}

func TestAnIdentityIsFrozenWhenTheDeletionBegins(t *testing.T) {
	f := newFixture(t, "")
	f.snapshot("first", "")
	f.apply(pool("early", "prod"), pool("recent", "prod"), pool("late", "prod"), pool("foreign", "other"))
	f.after(0)
	f.apply(release("first", "version: v1.35"), secret("ca", "bmV3"))
	f.remove(pool("early", ""))
	f.after(0)
	f.now = f.now.Add(2 * time.Minute)
	f.remove(pool("recent", ""), secret("talos-ca", ""))
	f.after(0)

	f.now = f.now.Add(9 * time.Minute)
	began := f.now
	f.beginDeleting(release("first", ""))
	f.after(time.Second)
	f.remove(pool("late", ""))
	f.apply(secret("ca", "bGF0ZXI="))
	f.after(time.Hour)
	f.uninstall()
	f.install("second")
	f.after(0)

	id := f.identity("first")
	require.Equal(t, began, id.DeletedAt())
	require.JSONEq(t, `{"version": "v1.35"}`, string(id.Values))
	ca, _ := id.Secret("kubernetes-prod-ca")
	require.Equal(t, "new", string(ca.Data["key"]))
	require.Len(t, id.Secrets, 3)
	var pools []string
	for _, pool := range id.ReturningPools() {
		pools = append(pools, pool.Name)
	}
	require.Equal(t, []string{"late", "recent"}, pools)
}

func TestAControlPlaneThatSurvivesItsReleaseIsNotDeleted(t *testing.T) {
	f := newFixture(t, "14d")
	name := f.snapshot("first", "")
	f.beginDeleting(release("first", ""))
	f.after(0)
	f.remove(release("", ""))
	f.after(time.Second)
	require.Nil(t, f.identity("first").Deletion)

	f.uninstall()
	f.after(30 * day)
	require.Zero(t, f.deleted(name))
}

func TestTheLastBackupHasEveryWriteFromBeforeTheDeletion(t *testing.T) {
	f := newFixture(t, "")
	f.base(f.snapshot("first", ""), time.Time{})
	newest := f.snapshot("first", "")
	f.base(newest, time.Time{})
	f.after(0)
	f.now = time.Date(2026, 3, 1, 13, 0, 0, 0, time.UTC)
	f.beginDeleting(release("first", ""))
	// This snapshot lacks the claims that Cozystack's hook has deleted.
	f.base(f.snapshot("first", ""), time.Time{})
	f.beginDeleting(tenantControlPlane("first", ""))
	f.after(0)

	require.Len(t, f.references(), 2)
	for _, name := range f.references() {
		require.Equal(t, string(f.backup(newest).UID), f.backup(name).Labels[backupsv1alpha1.LabelSourceUID])
		require.Empty(t, f.backup(name).OwnerReferences)
	}
	last := f.backup("prod-20260301-130000-last")
	require.Equal(t, backupsv1alpha1.BackupReady, last.Status.Phase)
	require.Equal(t, map[string]string{
		"cozy-etcd.io/deleted-at":    "2026-03-01T13:00:00Z",
		"cozy-etcd.io/recovery-time": "2026-03-01T13:00:02Z",
	}, last.Annotations)
}

func TestTheLastBackupFollowsTheClockOfAWriterThatIsAhead(t *testing.T) {
	for ahead, want := range map[time.Duration]time.Duration{
		-time.Minute: 2 * time.Second, 900 * time.Millisecond: 2 * time.Second, 90 * time.Second: 92 * time.Second,
	} {
		f := newFixture(t, "")
		before := f.snapshot("first", "")
		f.base(before, time.Time{})
		storedAt := metav1.NewTime(f.now)
		logs := changelogstate.Logs{Open: &changelogstate.Log{}}
		logs.Open.Head.Through = f.now.Add(ahead)
		encoded, err := json.Marshal(logs)
		require.NoError(t, err)
		state := &corev1.ConfigMap{Namespace: "system", Name: changelogstate.Name("tenant", "kubernetes-prod-etcd")}
		state.Data = map[string]string{"namespace": "tenant", "application": "kubernetes-prod-etcd", "logs": string(encoded)}
		require.NoError(t, f.Create(t.Context(), state))
		// The fake API server records no times of writes.
		withTime := func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
			err := c.Get(ctx, key, o)
			if key.Name == state.Name {
				o.SetManagedFields([]metav1.ManagedFieldsEntry{{Time: &storedAt}})
			}
			return err
		}
		f.r = f.reconciler(interceptor.NewClient(f.WithWatch, interceptor.Funcs{Get: withTime}))

		began := f.now
		f.beginDeleting(release("first", ""))
		f.after(0)
		f.base(f.snapshot("first", ""), time.Time{})
		f.uninstall()
		f.after(0)

		last := f.backup(f.matching(isLastBackup)[0])
		require.Equal(t, began.Add(want).Format(time.RFC3339), backupsv1alpha1.RecoveryTimeOf(last), ahead)
		require.Equal(t, string(f.backup(before).UID), last.Labels[backupsv1alpha1.LabelSourceUID], ahead)
	}
}

func TestTheClaimsAreRecordedOnlyBeforeCozystackDeletesTheDisks(t *testing.T) {
	f := newFixture(t, "")
	f.snapshot("first", "")
	f.apply(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: pvc-1}}`)
	f.deleteApplication("first")
	require.Equal(t, []string{"pvc-1"}, f.identity("first").Deletion.Claims)

	f.install("second")
	f.snapshot("second", "")
	f.after(0)
	f.beginDeleting(release("second", ""))
	f.beginDeleting(tenantControlPlane("second", ""))
	f.after(0)
	require.NotZero(t, f.identity("second").DeletedAt())
	require.Nil(t, f.identity("second").Deletion.Claims)
}

func TestTheLastBackupFollowsALogThatEndsEarly(t *testing.T) {
	f := newFixture(t, "")
	name := f.snapshot("first", "")
	f.base(name, time.Time{})
	began := f.deleteApplication("first")

	end := began.Add(-30 * time.Second)
	f.base(name, end)
	f.after(0)
	last := f.matching(isLastBackup)
	require.Len(t, last, 1)
	require.Equal(t, end.Format(time.RFC3339), backupsv1alpha1.RecoveryTimeOf(f.backup(last[0])))
}

func TestTheLastBackupGoesIfTheLogTurnsOutToEndBeforeTheNewestSnapshot(t *testing.T) {
	f := newFixture(t, "")
	base := f.snapshot("first", "")
	f.base(base, time.Time{})
	writerStopped := f.now.Add(time.Second)
	f.snapshot("first", "")
	f.deleteApplication("first")
	last := f.matching(isLastBackup)
	require.Len(t, last, 1)

	f.base(base, writerStopped)
	f.after(0)
	require.Equal(t, last, f.marked())
}

func TestASuccessorThatWasBackedUpOnlyDuringItsRestoreGetsNoReference(t *testing.T) {
	f := newFixture(t, "")
	source := f.backup(f.snapshot("first", ""))
	listed := backupstrategy.ControlPlanesIn(source)
	listed[0].HalfRestored = true
	source.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = listed.Encode()
	require.NoError(t, f.Update(t.Context(), source))
	f.deleteApplication("first")
	require.Empty(t, f.references())
}

func TestWithoutAChangeLogThereIsNoLastBackup(t *testing.T) {
	f := newFixture(t, "")
	f.snapshot("first", "")
	f.deleteApplication("first")
	require.Len(t, f.references(), 1)
	require.Empty(t, f.matching(isLastBackup))
}

func TestTheWriterIsAskedToConfirmTheLogUpToTheDeletion(t *testing.T) {
	f := newFixture(t, "")
	f.snapshot("first", "")
	state := &corev1.ConfigMap{Namespace: "system", Name: changelogstate.Name("tenant", "kubernetes-prod-etcd")}
	state.Data = map[string]string{"namespace": "tenant", "application": "kubernetes-prod-etcd", "logs": `{"open": {}}`}
	require.NoError(t, f.Create(t.Context(), state))

	f.beginDeleting(release("first", ""))
	f.after(0)
	saved, _, err := changelogstate.Get(t.Context(), f, "system", "tenant", "kubernetes-prod-etcd")
	require.NoError(t, err)
	require.Equal(t, f.now.Add(2*time.Second), saved.FlushRequest)
}

func TestADeletionThatTheControllerMissedNeverExpires(t *testing.T) {
	f := newFixture(t, "14d")
	name := f.snapshot("first", "")
	f.after(0)
	f.base(name, f.now.Add(time.Hour))
	f.uninstall()
	// The namesake's deletion is not that of the first control plane.
	f.install("second")
	f.beginDeleting(release("second", ""))
	f.restart()
	f.after(100 * day)
	f.after(day)

	require.Empty(t, f.marked())
	require.Zero(t, f.deleted(name))
	require.Len(t, f.identity("first").Secrets, 3)
	require.Equal(t, "latest", backupsv1alpha1.RecoveryTimeOf(f.backup(f.matching(isLastBackup)[0])))
}

func TestAControllerThatStartsDuringADeletionSeesIt(t *testing.T) {
	f := newFixture(t, "14d")
	name := f.snapshot("first", "")
	f.after(0)
	began := f.now
	f.beginDeleting(release("first", ""))
	f.remove(tenantControlPlane("", ""))
	f.restart()
	f.after(time.Minute)
	require.Equal(t, backupsv1alpha1.Deleted{At: began, ExpiresAt: began.Add(14 * day)}, f.deleted(name))
}

func TestWhatWasDeletedBeforeTheUpgradeIsLeftAlone(t *testing.T) {
	f := newFixture(t, "14d")
	name := f.snapshot("first", "")
	f.uninstall()
	f.after(100 * day)
	require.Empty(t, f.backup(name).Annotations)
	require.Empty(t, f.references())
}

func TestANamespaceThatIsBeingDeletedIsNotRetried(t *testing.T) {
	f := newFixture(t, "")
	f.snapshot("first", "")
	refuse := func(context.Context, client.WithWatch, client.Object, ...client.CreateOption) error {
		err := apierrors.NewForbidden(corev1.Resource("secrets"), "", errors.New("the namespace is being terminated"))
		err.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: corev1.NamespaceTerminatingCause}}
		return err
	}
	r := f.reconciler(interceptor.NewClient(f.WithWatch, interceptor.Funcs{Create: refuse}))
	result, err := r.Reconcile(t.Context(), reconcile.Request{NamespacedName: prod})
	require.NoError(t, err)
	require.Zero(t, result)
}

func TestASecretOfAnotherTypeIsNoIdentity(t *testing.T) {
	f := newFixture(t, "")
	f.snapshot("first", "")
	forged := &corev1.Secret{Namespace: prod.Namespace, Name: identity.SecretName("first"), Type: corev1.SecretTypeOpaque}
	forged.Data = map[string][]byte{"identity.json": []byte(`{"uid": "first", "application": "prod"}`)}
	require.NoError(t, f.Create(t.Context(), forged))

	require.Nil(t, f.identity("first"))
	_, err := f.r.Reconcile(t.Context(), reconcile.Request{NamespacedName: prod})
	require.ErrorContains(t, err, "already exists")
}

package verification

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestBackfillPicksTheNewestBackup(t *testing.T) {
	made := func(namespace, name, proof string, age time.Duration) metav1.PartialObjectMetadata {
		o := metav1.PartialObjectMetadata{
			Namespace: namespace, Name: name, UID: types.UID(name), CreationTimestamp: metav1.NewTime(now.Add(-age)),
		}
		o.Labels = map[string]string{backupsv1alpha1.LabelBackupJobNamespace: namespace}
		if proof != "" {
			o.Labels[backupsv1alpha1.LabelVerification] = proof
		}
		return o
	}
	foreign := made("b", "of Postgres", "", 0)
	marked := made("b", "marked", "", 0)
	foreign.Labels = nil
	marked.Annotations = map[string]string{backupsv1alpha1.AnnotationRemove: "true"}
	all := []metav1.PartialObjectMetadata{
		made("a", "a-old", "", time.Hour), made("a", "a-new", backupsv1alpha1.VerificationPending, time.Minute),
		made("b", "b-old", "", 2*time.Hour), made("b", "b-new", "", time.Hour), foreign, marked,
	}
	l := &backfill{skipped: map[types.UID]bool{"gone": true}}
	require.Equal(t, "b-new", l.newestCandidate(all).Name)
	require.Empty(t, l.skipped)
	l.skipped["b-new"] = true
	require.Equal(t, "b-old", l.newestCandidate(all).Name)
	require.Nil(t, l.newestCandidate(all[:2]), "one verified Backup per namespace is enough")
}

// After an upgrade, the Backup that a tenant would restore today is verified automatically.
func TestBackfillVerifiesAnUnlabelledBackup(t *testing.T) {
	w := newFixture(t)
	b := w.backup("b", map[string]string{verificationpolicy.ParameterLevel: backupsv1alpha1.VerificationStored})
	b.Labels = map[string]string{backupsv1alpha1.LabelBackupJobNamespace: w.namespace}
	require.NoError(t, w.r.Uncached.Reader.(client.Client).Update(t.Context(), b))
	result, err := w.r.verifyNext(t.Context(), reconcile.Request{})
	require.NoError(t, err)
	require.Equal(t, backfillInterval, result.RequeueAfter)
	w.read(b)
	require.Equal(t, map[string]string{
		backupsv1alpha1.LabelBackupJobNamespace: w.namespace, backupsv1alpha1.LabelVerification: backupsv1alpha1.VerificationPending,
		backupsv1alpha1.LabelApplication: "etcd",
	}, b.Labels)
	_, err = w.reconcile(b)
	require.NoError(t, err)
	w.requireState(b, backupsv1alpha1.VerificationStored, "Ready", map[string]string{"Ready": good, "Stored": good})
}

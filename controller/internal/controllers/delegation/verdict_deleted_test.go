package delegation

import (
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestTheVerdictOfADeletedApplicationStaysWhileItsOwnEtcdHasBackups(t *testing.T) {
	f := newVerdictFixture(t)
	require.NotEmpty(t, f.verdict().OwnerReferences)
	require.NoError(t, f.direct.Delete(t.Context(), &kamajiv1alpha1.TenantControlPlane{Namespace: "child", Name: "kubernetes-prod"}))
	etcd := &protectionv1alpha1.EtcdProtection{Namespace: "child", Name: "kubernetes-prod-etcd"}
	etcd.Status.Health, etcd.Status.Protection = protectionv1alpha1.Deleted, protectionv1alpha1.Retained
	etcd.Status.DeletedApplications = []protectionv1alpha1.DeletedApplication{{UID: "prod", Backup: "prod-last"}}
	require.NoError(t, f.direct.Create(t.Context(), etcd))
	require.Contains(t, applicationOfOwnEtcd(etcd), prodKey)

	verdict := f.verdict()
	require.Empty(t, verdict.OwnerReferences)
	require.Equal(t, protectionv1alpha1.Deleted, verdict.Status.Health)
	require.Equal(t, etcd.Status.DeletedApplications, verdict.Status.DeletedApplications)

	require.NoError(t, f.direct.Delete(t.Context(), etcd))
	require.NoError(t, f.reconcileProd())
	require.True(t, apierrors.IsNotFound(f.direct.Get(t.Context(), prodKey, verdict)))
}

func TestAHeldControlPlaneIsDownOnlyOnceItsRebuildHasEnded(t *testing.T) {
	f := newVerdictFixture(t)
	f.patchControlPlane(`{"metadata":{"annotations":{"cozy-etcd.io/half-restored":"job","cozy-etcd.io/awaits-data-of":"old"}}}`)
	last := builder.Backup("child", "prod-last").WithLabel(backupsv1alpha1.LabelKubernetes, "prod").Build()
	require.NoError(t, f.direct.Create(t.Context(), last))
	f.apply(`{apiVersion: backups.cozystack.io/v1alpha1, kind: RestoreJob, metadata: {namespace: child, name: rebuild},
		spec: {backupRef: {name: prod-last}}, status: {conditions: [{type: ApplicationRecreated, status: "False"}]}}`)
	require.Equal(t, protectionv1alpha1.Restoring, f.verdict().Status.Health)

	require.NoError(t, f.direct.Delete(t.Context(), &backupsv1alpha1.RestoreJob{Namespace: "child", Name: "rebuild"}))
	require.Equal(t, protectionv1alpha1.ProblemRebuildUnfinished, f.verdict().Status.Attention[0].Reason)
}

package protection

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	coordinationac "k8s.io/client-go/applyconfigurations/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

func TestAControlPlaneWithoutEtcdIsDownWhateverKamajiReports(t *testing.T) {
	store, controlPlane := controlPlaneWithoutAPIServer(time.Hour)
	controlPlane.Status.Kubernetes.Version.Status = "Ready"
	a := fleettest.NewTenant("a")
	a.Cluster.Spec.Replicas = new(int32(0))
	a.Others = append(a.Others, store, controlPlane)
	f := newFixture(t, a)

	p, _ := f.reconcile()
	require.Equal(t, "ControlPlaneDown", p.Status.Conditions[0].Reason)

	controlPlane.Spec.ControlPlane.Deployment.Replicas = new(int32(0))
	require.NoError(t, f.Update(t.Context(), controlPlane))
	p, _ = f.reconcile()
	require.Empty(t, p.Status.Attention, "both are scaled to zero")
}

func TestReadyMembersThatNeverAnswerDegradeTheEtcd(t *testing.T) {
	f := newCheckedFixture(t)
	f.r.checker.probe = func(_ context.Context, target etcd.Target) etcd.ProbeResult {
		if target.Host == "etcd-0.etcd.a.svc" {
			return served
		}
		return noAnswer
	}

	require.Equal(t, healthy, f.after(0))
	require.Equal(t, healthy, f.after(checkInterval))
	require.Equal(t, "Degraded False Degraded", f.after(confirmDelay))
	require.Contains(t, f.message(), noAnswer.Cause)
}

func TestAnUnreadyPodIsOnlyAWarningJustAfterARestore(t *testing.T) {
	job := &backupsv1alpha1.RestoreJob{Namespace: "a", Name: "r"}
	job.Spec.BackupRef.Name = "last-night"
	job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
	job.Status.CompletedAt = new(metav1.NewTime(fleettest.Now))
	job.Status.Conditions = []metav1.Condition{
		{Type: backupsv1alpha1.ConditionDeleted, Status: metav1.ConditionTrue},
		{Type: backupsv1alpha1.ConditionReady, Status: metav1.ConditionTrue, Reason: backupsv1alpha1.ReasonSucceeded},
	}
	f := newCheckedFixture(t, job)
	f.pods[0].Status.Conditions = nil
	require.NoError(t, f.Status().Update(t.Context(), f.pods[0]))

	require.Equal(t, "Degraded False Degraded", f.after(0))
	p, wait := f.reconcile()
	require.True(t, p.Status.Attention[0].Warning)

	f.after(wait)
	p, _ = f.reconcile()
	require.False(t, p.Status.Attention[0].Warning)
}

func TestAReadOnlyMirrorLeavesNewBackupsWithoutACopy(t *testing.T) {
	a := fleettest.NewTenant("a")
	mirror := a.ReadOnlyMirror()
	a.BackUpWithoutCopy()
	f := newFixture(t, a)

	p, _ := f.reconcile()
	require.Equal(t, protectionv1alpha1.MirrorBehind, p.Status.Protection)
	require.Equal(t, time.Hour, f.now.Sub(p.Status.Mirror.LaggingSince.Time))

	f.r.applyLease(t.Context(), coordinationac.LeaseSpec().WithRenewTime(metav1.NewMicroTime(f.now)))
	etcds, err := fleettest.Source(f.withoutAccessToMirrors()).Load(t.Context(), "a", &command.Omissions{})
	require.NoError(t, err)
	require.Len(t, etcds[0].Attention, 1)
	require.Contains(t, etcds[0].Attention[0].Message, "read-only, so its new Backups have no off-site copy")

	mirror.Spec.ReadOnly = false
	require.NoError(t, f.Update(t.Context(), mirror))
	require.Equal(t, []string{"a"}, f.r.namespacesOf(t.Context(), mirror))
	p, _ = f.reconcile()
	require.Equal(t, protectionv1alpha1.Protected, p.Status.Protection, "a mirror may leave out Backups on purpose")
	require.Zero(t, p.Status.Mirror.LaggingSince)
}

// withoutAccessToMirrors returns the client of a tenant.
func (f *fixture) withoutAccessToMirrors() client.Client {
	return interceptor.NewClient(f.Client.(client.WithWatch), interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if _, ofMirrors := list.(*mirrorv1alpha1.BackupMirrorList); ofMirrors {
				return apierrors.NewForbidden(schema.GroupResource{Resource: "backupmirrors"}, "", nil)
			}
			return c.List(ctx, list, opts...)
		},
	})
}

func TestAnOlderBackupThatCannotBeLocatedIsListedButLeavesTheEtcdReady(t *testing.T) {
	for _, reason := range []string{backupsv1alpha1.ReasonDestinationMismatch, backupsv1alpha1.ReasonStrategyNotFound} {
		for _, remove := range []string{"false", "true"} {
			a := fleettest.NewTenant("a")
			older := a.Backup.DeepCopy()
			older.Name = "older"
			older.Spec.TakenAt.Time = older.Spec.TakenAt.Add(-time.Hour)
			older.Annotations = map[string]string{backupsv1alpha1.AnnotationRemove: remove}
			older.Status.Conditions = []metav1.Condition{{
				Type:               backupsv1alpha1.ConditionStored,
				Status:             metav1.ConditionUnknown,
				Reason:             reason,
				Message:            "the cause",
				LastTransitionTime: metav1.NewTime(fleettest.Now),
			}}
			a.Others = append(a.Others, older)
			f := newFixture(t, a)

			p, _ := f.reconcile()
			require.Len(t, p.Status.Attention, 1, reason)
			require.Equal(t, "Older Backups cannot be restored: the cause.", p.Status.Attention[0].Message)
			require.Equal(t, metav1.ConditionTrue, p.Status.Conditions[0].Status, reason)

			a = fleettest.NewTenant("a")
			a.Backup.Status.Conditions = older.Status.Conditions
			p, _ = newFixture(t, a).reconcile()
			require.Equal(t, metav1.ConditionFalse, p.Status.Conditions[0].Status, "the newest Backup has %s", reason)
		}
	}
}

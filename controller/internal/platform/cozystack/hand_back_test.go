package cozystack

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestHandBackWaitsForAMigrationThatMayHaveStoppedControlPlanes(t *testing.T) {
	for _, c := range []struct {
		name, reason     string
		phase            opsv1alpha1.Phase
		finalizer, waits bool
	}{
		{"scaling down", opsv1alpha1.ReasonWaitingForSleep, opsv1alpha1.Progressing, true, true},
		{"failed, and not yet scaled back up", opsv1alpha1.ReasonRestoreFailed, opsv1alpha1.Failed, true, true},
		{"paused before scaling down", opsv1alpha1.ReasonControllerLeaves, opsv1alpha1.Progressing, true, false},
		{"finished", opsv1alpha1.ReasonRestored, opsv1alpha1.Successful, false, false},
	} {
		r := &opsv1alpha1.EtcdOpsRequest{Namespace: "a", Name: "move"}
		r.Spec.Type = opsv1alpha1.StorageMigration
		r.Status.Phase = c.phase
		r.Status.StartedAt = new(metav1.Now())
		r.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: c.reason}}
		if c.finalizer {
			r.Finalizers = []string{opsv1alpha1.Finalizer}
		}
		waitingFor := HandBack{Reader: deps.Uncached{Reader: fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(r).Build()}}.poll(t.Context())
		if c.waits {
			require.Contains(t, waitingFor, "EtcdOpsRequest a/move", c.name)
		} else {
			require.Empty(t, waitingFor, c.name)
		}
	}
}

func TestHandBackLeavesNoRestoreOfAnEtcdToTheBuiltInDriver(t *testing.T) {
	for _, c := range []struct {
		name    string
		etcd    string
		options string
	}{
		{name: "an option that it ignores", etcd: "etcd", options: `{"dryRun":true}`},
		{name: "another etcd", etcd: "kubernetes-prod-etcd", options: `{}`},
		{name: "no options", etcd: "etcd", options: `{}`},
	} {
		n := &tenant{T: t, namespace: "a"}
		job := n.restoreWith(c.etcd, c.options)
		job.SetName("r")
		job.SetUID("1")
		reader := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(job, n.backup(c.etcd, "Etcd")).Build()

		require.Contains(t, HandBack{Reader: deps.Uncached{Reader: reader}}.poll(t.Context()), "RestoreJob a/r (delete it", c.name)
	}
}

func TestHandBackWaitsUntilAnApplicationHasItsResult(t *testing.T) {
	job := &backupsv1alpha1.RestoreJob{}
	job.Namespace = "a"
	job.Name = "r"
	job.Finalizers = []string{backupsv1alpha1.ResultFinalizer}
	job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
	reader := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(job).Build()
	require.Contains(t, HandBack{Reader: deps.Uncached{Reader: reader}}.poll(t.Context()), "RestoreJob a/r")
}

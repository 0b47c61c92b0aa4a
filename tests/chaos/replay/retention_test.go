package replay

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// Retention counts only BackupJobs that are named like scheduled runs: after the Plan and a recent minute.
var (
	oldRun = fmt.Sprint("nightly-", time.Now().Unix()/60-2)
	newRun = fmt.Sprint("nightly-", time.Now().Unix()/60-1)
)

// retention verifies one Backup, while a Plan's policy marks another for deletion and then deletes it with its object and its job.
var retention = scenario{
	name: "retention",
	prepare: func(ctx context.Context, s *session) {
		plan := &backupsv1alpha1.Plan{
			Namespace: s.tenant.Namespace, Name: "nightly",
			Annotations: map[string]string{"cozy-etcd.io/retention.maxCount": "1"},
		}
		plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: harness.ReleaseName}
		plan.Spec.BackupClassName = "etcd-s3"
		plan.Spec.Schedule.Cron = "0 0 29 2 *" // no run is due during the test
		require.NoError(s.t, s.tenant.Client.Create(ctx, plan))
		for _, name := range []string{oldRun, newRun} {
			job := &backupsv1alpha1.BackupJob{Namespace: s.tenant.Namespace, Name: name}
			job.Spec.ApplicationRef = plan.Spec.ApplicationRef
			job.Spec.BackupClassName = plan.Spec.BackupClassName
			job.Spec.PlanRef = &corev1.LocalObjectReference{Name: plan.Name}
			require.NoError(s.t, s.tenant.Client.Create(ctx, job))
			_, err := s.tenant.AwaitBackup(ctx, name, time.Minute)
			require.NoError(s.t, err)
			require.NoError(s.t, s.tenant.AwaitProof(ctx, name, backupsv1alpha1.VerificationStored, time.Minute))
		}
		require.NoError(s.t, s.awaitRetention(ctx, "1 Backup to delete: "+oldRun))
	},
	create: func(ctx context.Context, s *session) error {
		return errors.Join(s.beginRetention(ctx),
			s.annotate(ctx, &backupsv1alpha1.Backup{}, "b", backupsv1alpha1.AnnotationNextVerification, "now"))
	},
	await: func(ctx context.Context, s *session) error {
		old := client.ObjectKey{Namespace: s.tenant.Namespace, Name: oldRun}
		return errors.Join(s.tenant.AwaitProof(ctx, "b", backupsv1alpha1.VerificationVerified, 2*time.Minute),
			wait.PollUntilContextTimeout(ctx, harness.Poll, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
				return apierrors.IsNotFound(s.tenant.Client.Get(ctx, old, &backupsv1alpha1.Backup{})), nil
			}), s.awaitRetention(ctx, "no Backups to delete"))
	},
}

func (s *session) plan(ctx context.Context) (*backupsv1alpha1.Plan, *metav1.Condition, error) {
	plan := &backupsv1alpha1.Plan{}
	err := s.tenant.Client.Get(ctx, client.ObjectKey{Namespace: s.tenant.Namespace, Name: "nightly"}, plan)
	return plan, meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionRetention), err
}

func (s *session) awaitRetention(ctx context.Context, suffix string) error {
	return wait.PollUntilContextTimeout(ctx, harness.Poll, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		_, c, err := s.plan(ctx)
		return c != nil && strings.HasSuffix(c.Message, suffix), err
	})
}

// beginRetention skips the hour during which a new policy is only announced. The controller stores the end of that hour in a condition.
func (s *session) beginRetention(ctx context.Context) error {
	plan, _, err := s.plan(ctx)
	if err != nil {
		return err
	}
	before := plan.DeepCopy()
	policy := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionRetentionPolicy)
	policy.LastTransitionTime = metav1.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	if err := s.tenant.Client.Status().Patch(ctx, plan, client.MergeFrom(before)); err != nil {
		return err
	}
	return s.annotate(ctx, plan, plan.Name, "example.org/look", "again")
}

func (s *session) annotate(ctx context.Context, o client.Object, name, key, value string) error {
	o.SetNamespace(s.tenant.Namespace)
	o.SetName(name)
	return s.tenant.Client.Patch(ctx, o, client.RawPatch(types.MergePatchType,
		fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, key, value)))
}

// Verification, retention and deletion remove exactly one Backup, with everything that belongs to it.
func TestRetentionDisturbedAtEachWrite(t *testing.T) {
	end := acquire(t).replay(t, retention, 1)
	require.Contains(t, end.writes, "DELETE s3 object")
}

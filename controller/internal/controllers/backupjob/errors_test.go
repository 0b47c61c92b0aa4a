package backupjob

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// reconcileWithError reconciles once and expects an error.
func (s *fixture) reconcileWithError(j *backupsv1alpha1.BackupJob) {
	s.Helper()
	_, err := s.r.Reconcile(s.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(j)})
	require.Error(s, err)
	require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(j), j))
}

// Read errors are reported and retried until the deadline. A single error at the deadline does not fail the job.
func TestReadErrorsFailTheJobAtTheDeadline(t *testing.T) {
	s := newFixture(t)
	s.r.Uncached = deps.Uncached{Reader: interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if _, ok := o.(*corev1.Secret); ok {
				return errors.New("no route to the API server")
			}
			return c.Get(ctx, key, o, opts...)
		},
	})}
	j := s.job("nightly")
	s.reconcile(j)
	late := s.now.Add(DefaultDeadline)
	s.reconcileWithError(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonRetrying, `read Secret "creds": no route`)
	s.now = late
	s.reconcile(j)
	s.requireFailed(j, backupsv1alpha1.ReasonDeadlineExceeded, "no route")

	s.now = s.now.Add(-DefaultDeadline)
	once := s.job("once")
	s.reconcile(once)
	s.now = late
	s.reconcileWithError(once)
	s.requireWaiting(once, backupsv1alpha1.ReasonRetrying, "no route")
}

func TestAJobThatCannotBeObservedBeforeItStartsEndsAtTheQueueLimit(t *testing.T) {
	s := newFixture(t)
	s.r = s.reconciler(interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if _, ok := o.(*backupsv1alpha1.BackupClass); ok {
				return errors.New("no route to the API server")
			}
			return c.Get(ctx, key, o, opts...)
		},
	}))
	j := s.job("nightly")
	s.reconcileWithError(j)
	require.Equal(t, backupsv1alpha1.ReasonRetrying, status.ReadyReason(j.Status.Conditions))
	s.now = j.CreationTimestamp.Add(s.r.limits().Queue)
	s.reconcile(j)
	s.requireFailed(j, backupsv1alpha1.ReasonQueueLimitExceeded, "no route")
}

// The Backup of a snapshot that completed in time is retried past the deadline, unless a quota or policy forbids it.
func TestForbiddenBackupFailsAtTheDeadline(t *testing.T) {
	s := newFixture(t)
	var refusal error
	s.r = s.reconciler(interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if _, ok := o.(*backupsv1alpha1.Backup); ok {
				return refusal
			}
			return c.Create(ctx, o, opts...)
		},
	}))
	j := s.job("nightly")
	s.converge(j)
	s.complete(s.snapshot(j))
	refusal = apierrors.NewForbidden(schema.GroupResource{Resource: "backups"}, "nightly", errors.New("exceeded quota: count/backups"))
	s.reconcileWithError(j)
	s.now = s.now.Add(DefaultDeadline)
	refusal = apierrors.NewServiceUnavailable("try again")
	s.reconcileWithError(j)
	require.Equal(t, backupsv1alpha1.BackupJobRunning, j.Status.Phase)
	refusal = apierrors.NewForbidden(schema.GroupResource{Resource: "backups"}, "nightly", errors.New("exceeded quota: count/backups"))
	s.reconcile(j)
	s.requireFailed(j, backupsv1alpha1.ReasonDeadlineExceeded, "exceeded quota")
	require.Contains(t, j.Status.Message, "the snapshot's object s3://")
	require.NotEmpty(t, s.snapshot(j).Name, "the stored object can still be found")
}

func TestCredentialsWithALineBreak(t *testing.T) {
	s := newFixture(t)
	bad := s.credentials()
	require.NoError(t, s.Delete(t.Context(), s.credentials()))
	bad.StringData["AWS_SECRET_ACCESS_KEY"] += "\n"
	s.create(bad)
	j := s.job("nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonCredentialsSecretInvalid, "key AWS_SECRET_ACCESS_KEY has a line break")
	require.NotContains(t, j.Status.Message, "hunter2")
}

// No driver handles a strategyRef without a group, so the job would otherwise never get a status.
func TestStrategyWithoutAGroup(t *testing.T) {
	s := newFixture(t)
	s.editClass(func(c *backupsv1alpha1.BackupClass) { c.Spec.Strategies[0].StrategyRef.APIGroup = nil })
	j := s.job("nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonStrategyKindUnsupported, "apiGroup strategy.backups.cozystack.io")
}

// If startedAt was written with a wrong clock, the corrected deadline applies.
func TestFutureStartTimeStillExpires(t *testing.T) {
	s := newFixture(t)
	right := s.now
	s.now = right.AddDate(10, 0, 0)
	require.NoError(t, s.Delete(t.Context(), s.credentials()))
	j := s.job("nightly")
	s.reconcile(j)
	s.now = right
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForCredentials, "creds")
	s.now = right.Add(26 * time.Hour)
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonDeadlineExceeded, "creds")
}

// A job that leaves the cache was archived or deleted. Neither needs an API call.
func TestAJobThatLeavesTheCacheCostsNothing(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.drive(j, nil)
	require.NoError(t, s.Delete(t.Context(), j))
	s.r.Uncached = deps.Uncached{Reader: interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Get: func(context.Context, client.WithWatch, client.ObjectKey, client.Object, ...client.GetOption) error {
			return errors.New("asked")
		},
		List: func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error {
			return errors.New("asked")
		},
	})}
	_, err := s.r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(j)})
	require.NoError(t, err)
}

// An error that differs only in a port, time or ID is not written again: each write triggers a reconcile, which defeats the backoff.
func TestAnErrorThatVariesIsWrittenOnce(t *testing.T) {
	s := newFixture(t)
	message := ""
	s.r = s.reconciler(interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if _, ok := o.(*etcdv1alpha2.EtcdSnapshot); ok {
				return errors.New(message)
			}
			return c.Create(ctx, o, opts...)
		},
	}))
	j := s.job("nightly")
	s.reconcile(j)
	message = "failed calling webhook: read tcp 10.0.0.5:41234->10.96.0.9:443: connection reset by peer, request 6f1c-a2"
	s.reconcileWithError(j)
	version := j.ResourceVersion
	message = "failed calling webhook: read tcp 10.0.0.5:51999->10.96.0.9:443: connection reset by peer, request 99ab-7"
	s.reconcileWithError(j)
	require.Equal(t, version, j.ResourceVersion)
	message = "denied by policy: label owner is missing"
	s.reconcileWithError(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonRetrying, "label owner")
}

// The gauge and its alert cover only etcd applications.
func TestBackupAgeIgnoresOtherApplications(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	j.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Postgres", Name: "db"}
	require.NoError(t, s.Update(t.Context(), j))
	now := metav1.NewTime(s.now)
	j.Status.Phase = backupsv1alpha1.BackupJobSucceeded
	j.Status.StartedAt = &now
	j.Status.CompletedAt = &now
	require.NoError(t, s.Status().Update(t.Context(), j))
	s.reconcile(j)
	require.False(t, metrics.LastBackup.DeleteLabelValues(s.namespace, "db"))

	j = s.job("ours")
	s.drive(j, nil)
	s.requireSucceeded(j)
	require.True(t, metrics.LastBackup.DeleteLabelValues(s.namespace, "etcd"))
}

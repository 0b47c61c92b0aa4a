package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// job is a BackupJob, a RestoreJob or an EtcdOpsRequest.
type job struct {
	name     string
	progress func(context.Context) (progress, error)
}

// progress summarizes a job's status.
type progress struct {
	ended, succeeded bool
	reason, message  string
}

func (p progress) String() string { return p.reason + ": " + p.message }

func progressOf(ended, succeeded bool, message string, conditions []metav1.Condition) progress {
	p := progress{ended: ended, succeeded: succeeded, message: message}
	if c := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionReady); c != nil {
		p.reason = c.Reason
	}
	return p
}

func (tn *tenant) generated(prefix string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: tn.namespace, GenerateName: prefix + "-"}
}

func (tn *tenant) backUp() job { return tn.backUpFor(nil) }

func (tn *tenant) backUpFor(plan *corev1.LocalObjectReference) job {
	tn.t.Helper()
	return tn.backUpWithClass(setting("BACKUP_CLASS", "etcd-s3"), plan)
}

func (tn *tenant) backUpWithClass(class string, plan *corev1.LocalObjectReference) job {
	tn.t.Helper()
	j := &backupsv1alpha1.BackupJob{ObjectMeta: tn.generated("backup"), Spec: backupsv1alpha1.BackupJobSpec{
		ApplicationRef: corev1.TypedLocalObjectReference{
			APIGroup: ptr.To(backupsv1alpha1.DefaultApplicationGroup), Kind: backupsv1alpha1.EtcdApplicationKind,
			Name: tn.etcdName(),
		},
		BackupClassName: class, PlanRef: plan,
	}}
	require.NoError(tn.t, tn.Create(tn.t.Context(), j))
	return tn.backupJob(j.Name)
}

func (tn *tenant) backupJob(name string) job {
	return job{name, func(ctx context.Context) (progress, error) {
		j := &backupsv1alpha1.BackupJob{}
		err := tn.Get(ctx, tn.key(name), j)
		s := j.Status
		return progressOf(s.Phase.Terminal(), s.Phase == backupsv1alpha1.BackupJobSucceeded, s.Message, s.Conditions), err
	}}
}

func (tn *tenant) restore(backup string, options map[string]any) job {
	tn.t.Helper()
	raw, err := json.Marshal(options)
	require.NoError(tn.t, err)
	j := &backupsv1alpha1.RestoreJob{ObjectMeta: tn.generated("restore"), Spec: backupsv1alpha1.RestoreJobSpec{
		BackupRef: corev1.LocalObjectReference{Name: backup}, Options: &runtime.RawExtension{Raw: raw},
	}}
	require.NoError(tn.t, tn.Create(tn.t.Context(), j))
	return tn.restoreJobNamed(j.Name)
}

func (tn *tenant) restoreJobNamed(name string) job {
	return job{name, func(ctx context.Context) (progress, error) {
		j := &backupsv1alpha1.RestoreJob{}
		err := tn.Get(ctx, tn.key(name), j)
		s := j.Status
		return progressOf(s.Phase.Terminal(), s.Phase == backupsv1alpha1.RestoreJobSucceeded, s.Message, s.Conditions), err
	}}
}

func (tn *tenant) request(spec opsv1alpha1.EtcdOpsRequestSpec) job {
	tn.t.Helper()
	spec.ClusterRef.Name = tn.etcdName()
	r := &opsv1alpha1.EtcdOpsRequest{ObjectMeta: tn.generated("request"), Spec: spec}
	require.NoError(tn.t, tn.Create(tn.t.Context(), r))
	return job{r.Name, func(ctx context.Context) (progress, error) {
		err := tn.Get(ctx, tn.key(r.Name), r)
		return requestProgress(r), err
	}}
}

func requestProgress(r *opsv1alpha1.EtcdOpsRequest) progress {
	s := r.Status
	return progressOf(s.Phase.Terminal(), s.Phase == opsv1alpha1.Successful, s.Message, s.Conditions)
}

// await returns the job's status once it has ended, or once stop accepts it.
func (tn *tenant) await(j job, stop func(progress) bool) (last progress) {
	tn.t.Helper()
	eventually(tn.t, j.name+" to end", func(ctx context.Context) error {
		now, err := j.progress(ctx)
		if err != nil {
			return err
		}
		if now != last {
			tn.t.Logf("%s %s %s: %s", time.Now().Format(time.TimeOnly), tn.t.Name(), j.name, now)
		}
		last = now
		return unless(now.ended || stop(now), "%s", now)
	})
	return last
}

func (tn *tenant) awaitEnd(j job) progress {
	tn.t.Helper()
	return tn.await(j, func(progress) bool { return false })
}

func (tn *tenant) mustSucceed(j job) {
	tn.t.Helper()
	end := tn.awaitEnd(j)
	require.True(tn.t, end.succeeded, "%s failed: %s", j.name, end)
}

// awaitVerified waits until the controller has read the whole object of a Backup.
func (tn *tenant) awaitVerified(name string) {
	tn.t.Helper()
	eventually(tn.t, fmt.Sprintf("Backup %s to be verified", name), func(ctx context.Context) error {
		backup := &backupsv1alpha1.Backup{}
		if err := tn.Get(ctx, tn.key(name), backup); err != nil {
			return err
		}
		return unless(meta.IsStatusConditionTrue(backup.Status.Conditions, backupsv1alpha1.ConditionVerified), "%v",
			backup.Status.Conditions)
	})
}

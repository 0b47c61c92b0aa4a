package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// InstallBackupClass applies the strategy and the class of examples/, pointed at the environment's S3 server.
func (p *Platform) InstallBackupClass(ctx context.Context) error {
	return p.InstallBackupClassAt(ctx, p.S3.Endpoint)
}

// InstallBackupClassAt is InstallBackupClass with another endpoint, such as a proxy.
func (p *Platform) InstallBackupClassAt(ctx context.Context, endpoint string) error {
	return p.InstallNamedBackupClass(ctx, "etcd-s3", endpoint)
}

// InstallNamedBackupClass is InstallBackupClassAt with another name for the class and its strategy.
func (p *Platform) InstallNamedBackupClass(ctx context.Context, name, endpoint string) error {
	strategy, err := Example(p.Root, "backup", "strategy.yaml")
	if err != nil {
		return err
	}
	class, err := exampleObject[backupsv1alpha1.BackupClass](p.Root, "backup", "backupclass.yaml")
	if err != nil {
		return err
	}
	class.Name = name
	class.Spec.Strategies[0].StrategyRef.Name = name
	parameters := class.Spec.Strategies[0].Parameters
	parameters["endpoint"] = endpoint
	parameters["bucket"] = p.S3.Bucket
	parameters["region"] = p.S3.Region
	// Higher levels are slow, so only their own tests use them.
	parameters[verificationpolicy.ParameterLevel] = backupsv1alpha1.VerificationStored
	for _, o := range strategy {
		o.SetName(name)
		if err := p.Apply(ctx, o); err != nil {
			return err
		}
	}

	raw, err := runtime.DefaultUnstructuredConverter.ToUnstructured(class)
	if err != nil {
		return err
	}
	return p.Apply(ctx, toApply(raw))
}

// Backup creates the BackupJob from examples/ with the given name.
func (t *Tenant) Backup(ctx context.Context, name string) (*backupsv1alpha1.BackupJob, error) {
	job, err := exampleObject[backupsv1alpha1.BackupJob](t.Root, "backup", "backupjob.yaml")
	if err != nil {
		return nil, err
	}
	job.Namespace = t.Namespace
	job.Name = name
	job.Spec.ApplicationRef.Name = t.EtcdName()
	return job, t.Client.Create(ctx, job)
}

// Restore creates the RestoreJob from examples/ with the given name.
func (t *Tenant) Restore(
	ctx context.Context, name, backup string, options map[string]any,
) (*backupsv1alpha1.RestoreJob, error) {
	job, err := exampleObject[backupsv1alpha1.RestoreJob](t.Root, "backup", "restorejob.yaml")
	if err != nil {
		return nil, err
	}
	job.Namespace = t.Namespace
	job.Name = name
	job.Spec.BackupRef.Name = backup
	job.Spec.TargetApplicationRef.Name = t.EtcdName()
	if options != nil {
		raw, err := json.Marshal(options)
		if err != nil {
			return nil, err
		}
		job.Spec.Options = &runtime.RawExtension{Raw: raw}
	}
	return job, t.Client.Create(ctx, job)
}

// AwaitBackup waits until a BackupJob ends. If it fails, the error has its message.
func (t *Tenant) AwaitBackup(
	ctx context.Context, name string, timeout time.Duration,
) (*backupsv1alpha1.BackupJob, error) {
	job := &backupsv1alpha1.BackupJob{}
	err := t.Await(ctx, name, job, timeout, func() bool { return job.Status.Phase.Terminal() })
	return job, outcome("BackupJob", name, string(job.Status.Phase), string(backupsv1alpha1.BackupJobSucceeded),
		job.Status.Message, job.Status.Conditions, err)
}

// AwaitRestore waits until a RestoreJob ends. If it fails, the error has its message.
func (t *Tenant) AwaitRestore(
	ctx context.Context, name string, timeout time.Duration,
) (*backupsv1alpha1.RestoreJob, error) {
	job := &backupsv1alpha1.RestoreJob{}
	err := t.Await(ctx, name, job, timeout, func() bool { return job.Status.Phase.Terminal() })
	return job, outcome("RestoreJob", name, string(job.Status.Phase), string(backupsv1alpha1.RestoreJobSucceeded),
		job.Status.Message, job.Status.Conditions, err)
}

func outcome(kind, name, phase, wanted, message string, conditions []metav1.Condition, err error) error {
	if err == nil && phase == wanted {
		return nil
	}
	reason := ""
	if c := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionReady); c != nil {
		reason = c.Reason
	}
	if err != nil {
		return fmt.Errorf("%s %s is %q, not %q: %s: %s: %w", kind, name, phase, wanted, reason, message, err)
	}
	return fmt.Errorf("%s %s ended as %q, not %q: %s: %s", kind, name, phase, wanted, reason, message)
}

// BackupJob reads a job.
func (t *Tenant) BackupJob(ctx context.Context, name string) (*backupsv1alpha1.BackupJob, error) {
	job := &backupsv1alpha1.BackupJob{}
	return job, t.Client.Get(ctx, key(t.Namespace, name), job)
}

// AwaitProof waits until a Backup's label shows the given verification level.
func (t *Tenant) AwaitProof(ctx context.Context, name, proof string, timeout time.Duration) error {
	backup := &backupsv1alpha1.Backup{}
	err := t.Await(ctx, name, backup, timeout, func() bool {
		return backup.Labels[backupsv1alpha1.LabelVerification] == proof
	})
	if err != nil {
		return fmt.Errorf("the verification level of Backup %s is %q, not %q: %+v: %w",
			name, backup.Labels[backupsv1alpha1.LabelVerification], proof, backup.Status.Conditions, err)
	}
	return nil
}

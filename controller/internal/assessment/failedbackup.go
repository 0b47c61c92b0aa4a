package assessment

import (
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// failedJob is the summary of a BackupJob that has failed.
type failedJob struct {
	name      string
	createdAt time.Time
	class     string
	// credentialsProblem is the job's message if it has failed because of a Secret with credentials.
	credentialsProblem string
}

// addFailedJob keeps the last failed job of each etcd. Such a job alone does not show that its etcd exists.
func (l *loader) addFailedJob(job *backupsv1alpha1.BackupJob) {
	key := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.ApplicationRef.Name}
	failed := failedJob{name: job.Name, createdAt: job.CreationTimestamp.Time, class: job.Spec.BackupClassName}
	ready := status.Find(job.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready.Reason == backupsv1alpha1.ReasonCredentialsSecretInvalid {
		failed.credentialsProblem = ready.Message
	}
	if !failed.createdAt.Before(l.lastFailures[key].createdAt) {
		l.lastFailures[key] = failed
	}
}

// concludeFailedBackup reports the last failed job, unless a Backup was taken since.
func (e *Etcd) concludeFailedBackup(last failedJob) {
	backedUpSince := e.NewestBackup != nil && !last.createdAt.After(e.NewestBackup.TakenAt.Time)
	if backedUpSince {
		return
	}
	e.FailedBackupJob = last.name

	usesClass := func(plan Plan) bool { return plan.Class == last.class }
	if len(e.Plans) == 0 || slices.ContainsFunc(e.Plans, usesClass) {
		e.credentialsProblem = last.credentialsProblem
	}
}

// credentialsProblems reports that the last backup has failed because of its credentials, as all later ones will.
func (e *Etcd) credentialsProblems() []problem {
	if e.credentialsProblem == "" {
		return nil
	}
	message := "It cannot be backed up: " + e.credentialsProblem + ". Then take a Backup."
	return []problem{newProblem(e.Protection, message, e.Select("backup", "--wait")...)}
}

// FailedBackup describes the failure of the last backup, if there is one. It is not part of Attention, because the
// etcd stays Ready until it is overdue.
func (e *Etcd) FailedBackup() (_ protectionv1alpha1.Problem, failed bool) {
	if e.FailedBackupJob == "" {
		return problem{}, false
	}
	return problem{Message: "The last backup failed.", Command: []string{"why", "backupjob/" + e.FailedBackupJob}}, true
}

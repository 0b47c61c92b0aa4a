package recovery

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/reference"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
)

// rebuildSteps bring back an application with its own etcd. They supply what the controller would have kept of a
// deleted application, and its RestoreJob does the rest.
func (s *session) rebuildSteps() []execution.Step {
	return []execution.Step{
		s.releaseKey, s.optOutForRehearsal, s.importBackups, s.trustSigningKeys, s.restoreData, s.keepCurrent, noteRebuilt,
	}
}

// createRebuildJob creates the RestoreJob of the application.
func (s *session) createRebuildJob(ctx context.Context, t *execution.Etcd) (*backupsv1alpha1.RestoreJob, error) {
	// The plan may be old, and Git may have created the application since.
	now, err := s.ObserveAgain(ctx, t.EtcdPlan)
	switch {
	case err != nil:
		return nil, err
	case now.RunningJob() != "":
		return nil, s.ErrRestoreRunning(now, now.RunningJob())
	case now.HasData() && !t.OverwriteConfirmed:
		return nil, t.LaterAnswers.ErrHasData(now)
	}

	backup, err := s.createReference(ctx, t)
	if err != nil {
		return nil, err
	}
	jobOptions := restoreflags.Options{}
	maps.Copy(jobOptions, s.RestoreOptions)
	maps.DeleteFunc(jobOptions, func(name string, _ any) bool { return !slices.Contains(joboptions.NamesForApplications(), name) })
	if now.HasData() {
		jobOptions[restoreflags.AllowVolumeDeletion] = true
	}

	spec := backupsv1alpha1.RestoreJobSpec{
		BackupRef:            corev1.LocalObjectReference{Name: backup.Name},
		TargetApplicationRef: &backup.Spec.ApplicationRef,
	}
	return s.createJob(ctx, now, spec, jobOptions)
}

// createReference gives the application a Backup for the imported one. The identity has to follow the import, because
// the controller deletes an identity that no Backup lists. An existing identity stays as it is.
func (s *session) createReference(ctx context.Context, t *execution.Etcd) (*backupsv1alpha1.Backup, error) {
	source := &backupsv1alpha1.Backup{}
	name := client.ObjectKey{Namespace: t.Name.Namespace, Name: backupName(t, t.JobState().Snapshot)}
	if err := s.client.Get(ctx, name, source); err != nil {
		return nil, fmt.Errorf("read Backup %s: %w", name, err)
	}

	saved := s.SavedIdentity(t.EtcdPlan)
	if err := client.IgnoreAlreadyExists(identity.Write(ctx, s.client, saved)); err != nil {
		return nil, err
	}
	backup := reference.New(saved.Key(), t.Name, saved.UID, reference.SourceOf(source))
	if err := client.IgnoreAlreadyExists(s.client.Create(ctx, backup)); err != nil {
		return nil, fmt.Errorf("create Backup %s: %w", client.ObjectKeyFromObject(backup), err)
	}
	return backup, nil
}

// noteRebuilt records that the RestoreJob has created the control plane, and has given it its data below a new prefix.
func noteRebuilt(_ context.Context, t *execution.Etcd) error {
	outcome := t.Outcome(t.Rebuilt())
	outcome.Created = true
	outcome.RestoredAlone = true
	return nil
}

package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// importBackups creates the Backups of the states that this run restores.
func (s *session) importBackups(ctx context.Context, t *execution.Etcd) error {
	for _, restored := range t.States() {
		if restored.Snapshot.InCluster {
			continue
		}
		if s.RehearsesFromBucket() {
			if err := s.copyToStaging(ctx, t, restored); err != nil {
				return fmt.Errorf("copy %s to BackupClass %s: %w", path.Base(restored.Snapshot.Key), s.StagingClass, err)
			}
		}
		if err := s.importBackup(ctx, t, restored.Snapshot); err != nil {
			return err
		}
	}
	return nil
}

// importBackup creates the snapshot's Backup under its original name. If that name is taken by a Backup that would
// restore something else, it uses another name.
func (s *session) importBackup(ctx context.Context, t *execution.Etcd, snapshot *importer.Item) error {
	if _, forAnotherState := t.ImportedAs[snapshot.Key]; forAnotherState {
		return nil
	}

	existing := &backupsv1alpha1.Backup{}
	for _, name := range []string{snapshot.Backup, state.AlternativeBackupName(snapshot)} {
		taken, err := s.GetIfExists(ctx, client.ObjectKey{Namespace: t.Name.Namespace, Name: name}, existing)
		if err != nil {
			return err
		}
		if !taken || s.canReuseBackup(existing, t, snapshot) {
			return s.createBackup(ctx, t, snapshot, name)
		}
	}
	return fmt.Errorf("the name of Backup %q is taken by one of another snapshot or store: delete that object",
		existing.Name)
}

// canReuseBackup reports whether an existing Backup restores the snapshot. In a rehearsal, it must also do that without
// writing to the source. After a rehearsal, it must not depend on the rehearsal's bucket.
func (s *session) canReuseBackup(existing *backupsv1alpha1.Backup, t *execution.Etcd, snapshot *importer.Item) bool {
	if snapshot.ConflictWith(existing) != "" {
		return false
	}
	bucketMatters := s.Rehearse || t.Replaced.Rehearsal
	return !bucketMatters || stagesInSameBucket(existing, snapshot)
}

// createBackup creates the Backup unless it exists, and copies the credentials of --credentials into its namespace.
func (s *session) createBackup(ctx context.Context, t *execution.Etcd, planned *importer.Item, name string) error {
	// The importer writes its result into the item, so it gets a copy.
	snapshot := new(*planned)
	snapshot.Backup = name
	imp := importer.Importer{Client: s.client, Credentials: t.NewCredentials.Data, Inherit: true}
	if _, err := imp.CreateBackups(ctx, []*importer.Item{snapshot}); err != nil {
		return err
	}
	if snapshot.Outcome == importer.Refused {
		return errors.New(snapshot.Problem)
	}
	if snapshot.Outcome == importer.Imported {
		s.printer.Reportf(t, "imported Backup %s", name)
	}
	t.ImportedAs[snapshot.Key] = name
	return nil
}

// backupName returns the name of the Backup that restores a snapshot.
func backupName(t *execution.Etcd, snapshot *importer.Item) string {
	return cmp.Or(t.ImportedAs[snapshot.Key], snapshot.Backup)
}

// restoreData creates the RestoreJob, unless an earlier run did, and follows it.
func (s *session) restoreData(ctx context.Context, t *execution.Etcd) error {
	switch t.Action {
	case planning.AlreadyRestored, planning.KeepRunning:
		return nil
	case planning.FollowEarlierRestore:
		if err := s.storePrivateKey(ctx); err != nil {
			return err
		}
		return s.followJob(ctx, t, t.ResumedJob().DeepCopy())
	}

	create := s.createReplaceJob
	if t.Rebuilt() != nil {
		create = s.createRebuildJob
	}
	job, err := create(ctx, t)
	if err != nil {
		return err
	}
	t.RestoreJob = job
	return s.followJob(ctx, t, job)
}

// followJob prints the phases of a RestoreJob until it ends. It returns an error unless the job has restored the data.
func (s *session) followJob(ctx context.Context, t *execution.Etcd, job *backupsv1alpha1.RestoreJob) error {
	ref := kinds.RefOf(job)
	s.printer.Reportf(t, "following %s", ref)

	follower := follow.Follower{
		Env:    s.Env,
		Client: s.client,
		Hints:  s.Hints(t.EtcdPlan),
		Printf: func(format string, args ...any) {
			// reportf adds its own line break.
			s.printer.Reportf(t, strings.TrimSuffix(format, "\n"), args...)
		},
	}
	follower.OmitShortPhases = s.printer.Brief()
	ended, err := follower.Until(ctx, job, follow.Ended)
	if err != nil {
		return fmt.Errorf("follow %s: %w", ref, err)
	}

	progress := kinds.StateOf(ended)
	if !planning.DataRestored(progress) {
		return fmt.Errorf("%s failed (%s): %s. Find the cause with: %s",
			ref, progress.Reason, strings.TrimSuffix(progress.Message, "."), s.Hints(t.EtcdPlan).Plugin("why", ref.Arg()))
	}
	s.printer.PrintJobResult(t, follow.ReadResult(ctx, s.client, ended))
	return nil
}

// createReplaceJob creates the RestoreJob that replaces the etcd with the recovered state, once that is possible.
func (s *session) createReplaceJob(ctx context.Context, etcd *execution.Etcd) (*backupsv1alpha1.RestoreJob, error) {
	t, err := s.awaitReplaceable(ctx, etcd)
	if err != nil {
		return nil, err
	}
	jobOptions := restoreflags.Options{"method": "Replace"}
	maps.Copy(jobOptions, s.RestoreOptions)
	if t.HasData() || t.FailedStart {
		// The controller refuses a restore that would delete an existing disk, except in a disaster recovery. It
		// assumes a recovery only if the running etcd has another lineage. This etcd may have the same lineage, so the
		// job must allow the deletion explicitly.
		jobOptions[restoreflags.AllowVolumeDeletion] = true
	}
	if returned := returnedEarlier(t.EtcdPlan); len(returned) > 0 {
		// The controller takes them for other control planes, because they have new UIDs.
		const include = restoreflags.IncludeControlPlanes
		jobOptions[include] = slices.Concat(s.RestoreOptions.Names(include), returned)
	}
	if t.unused {
		jobOptions[restoreflags.SafetySnapshot] = false
		jobOptions[restoreflags.RequireEmpty] = true
	}
	spec := backupsv1alpha1.RestoreJobSpec{BackupRef: corev1.LocalObjectReference{Name: backupName(etcd, t.Snapshot)}}
	return s.createJob(ctx, t.EtcdPlan, spec, jobOptions)
}

// createJob adds the state to a RestoreJob's options, and creates the job under a name that later runs recognize.
func (s *session) createJob(
	ctx context.Context, t *planning.EtcdPlan, spec backupsv1alpha1.RestoreJobSpec, jobOptions restoreflags.Options,
) (*backupsv1alpha1.RestoreJob, error) {
	if position := t.JobState().Position; position.DiffersFromBase() {
		// The job gets a revision and not the target. So it restores what the plan has shown, even if the controller
		// reads the log from another store.
		jobOptions[restoreflags.RecoveryRevision] = position.Recorded
	}
	var err error
	if spec.Options, err = jobOptions.Raw(); err != nil {
		return nil, err
	}

	job := &backupsv1alpha1.RestoreJob{Namespace: t.Name.Namespace, Name: s.nextJobName(t), Spec: spec}
	if err := t.Annotate(job, s.Rehearse); err != nil {
		return nil, err
	}
	if err := s.storePrivateKey(ctx); err != nil {
		return nil, err
	}
	if err := s.client.Create(ctx, job); err != nil {
		return nil, fmt.Errorf("create %s: %w", kinds.RefOf(job), err)
	}
	return job, nil
}

// returnedEarlier names the control planes that were created again with their stored keys, as in a rehearsal.
func returnedEarlier(t *planning.EtcdPlan) []string {
	var names []string
	for _, cp := range t.ControlPlanes {
		hasItsKeys := len(cp.Keys) > 0 && len(cp.KeysWithOutcome(importer.Present)) == len(cp.Keys)
		if cp.FoundInPlace() && !cp.Survived && hasItsKeys {
			names = append(names, cp.Name.String())
		}
	}
	return names
}

// keepCurrent notes that the user has chosen an earlier run's restore over newer data, so that no later run asks again.
// It also notes that a real recovery has accepted a rehearsal's restore, and new decisions about control planes.
func (s *session) keepCurrent(ctx context.Context, t *execution.Etcd) error {
	if !t.OfEarlierRun() {
		return nil
	}
	acceptsRehearsal := state.NoteOf(t.ResumedJob()).OnlyRehearsed() && !s.Rehearse
	if t.Outdated.IsZero() && !acceptsRehearsal && !t.ChangesDecisions() {
		return nil
	}
	job := t.ResumedJob().DeepCopy()
	if err := t.Annotate(job, s.Rehearse); err != nil {
		return err
	}
	return s.client.Patch(ctx, job, client.MergeFrom(t.ResumedJob()))
}

// nextJobName returns the name for the next attempt at the recovery. The attempts are numbered, because a RestoreJob
// runs only once. Two runs at the same time pick the same name, so one of them fails to create its job.
func (s *session) nextJobName(t *planning.EtcdPlan) string {
	defaultTo := state.ToSnapshot
	if t.JobState().Position != nil {
		defaultTo = state.ToLatest
	}
	prefix := state.TargetJobPrefix(t.JobState().Snapshot, cmp.Or(s.ChoiceFor(t.Name).To, defaultTo))

	used := slices.Clone(t.JobNames)
	// The cluster's history also has jobs that were deleted.
	for _, entry := range clusterspec.History(t.Cluster) {
		used = append(used, entry.Job)
	}

	for attempt := 1; ; attempt++ {
		name := prefix + strconv.Itoa(attempt)
		if !slices.Contains(used, name) {
			return name
		}
	}
}

// trustSigningKeys makes the controller trust the keys of --signing-keys or of a private store, so that it can
// verify the logs too. That includes the logs of Backups that the user imports later.
func (s *session) trustSigningKeys(ctx context.Context, _ *execution.Etcd) error {
	if len(s.SigningKeys) == 0 {
		return nil
	}
	if err := changelogstate.Trust(ctx, s.client, s.Reader, s.ControllerNamespace, s.SigningKeys.PEM()); err != nil {
		return fmt.Errorf("trust the public signing keys: %w", err)
	}
	return nil
}

package recovery

import (
	"context"
	"errors"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// prepareRehearsal makes sure that a rehearsal can run without writing to the source. A mirror must be read-only for
// the controller. A bucket needs the staging class, to which its snapshots are copied.
func (s *session) prepareRehearsal(ctx context.Context) error {
	if s.FromMirror() {
		return s.checkMirrorReadOnly(ctx)
	}

	staging, err := importer.LoadDestinations(ctx, s.client, s.StagingClass)
	if err != nil {
		return err
	}
	s.Staging = staging
	return nil
}

// checkMirrorReadOnly refuses a rehearsal if any BackupMirror lets the controller write to the source's bucket. The
// controller would copy the rehearsal's Backups there, and delete copies by its retention.
func (s *session) checkMirrorReadOnly(ctx context.Context) error {
	writableMirror := ""
	err := command.Each(ctx, s.client, &mirrorv1alpha1.BackupMirrorList{}, func(m *mirrorv1alpha1.BackupMirror) {
		inSourceBucket := m.Spec.Destination.S3.Bucket == s.Inventory.Mirror.Destination.Bucket
		if inSourceBucket && !m.Spec.ReadOnly {
			writableMirror = m.Name
		}
	})
	if err != nil {
		return err
	}

	if writableMirror != "" {
		return command.Errorf(command.ExitFailed,
			"BackupMirror %q lets this cluster's controller write to the source and delete copies there. "+
				"Rehearse in a second cluster, whose BackupMirror has spec.readOnly: true. Nothing was changed",
			writableMirror)
	}
	return nil
}

// stagesInSameBucket reports whether an existing Backup has the same bucket as the snapshot. A restore writes to the
// bucket of its Backup.
func stagesInSameBucket(existing *backupsv1alpha1.Backup, snapshot *importer.Item) bool {
	object, err := backupstrategy.RestoreSource(existing)
	if err != nil {
		return false
	}
	return object.Bucket == snapshot.Object().Bucket
}

// copyToStaging copies the snapshot and its change log out of the source bucket, because a restore writes beside the
// object that it reads.
func (s *session) copyToStaging(ctx context.Context, t *execution.Etcd, restored *state.State) error {
	staging, err := s.openStagingStore(ctx, t)
	if err != nil {
		return err
	}
	if err := s.copySnapshot(ctx, t, restored.Snapshot, staging); err != nil {
		return err
	}
	if !restored.Position.DiffersFromBase() {
		return nil
	}

	s.printer.Reportf(t, "copying the change log up to revision %d", restored.Position.Recorded)
	return copyLog(ctx, restored.Position, changelog.Beside(staging, restored.Snapshot.Object().Key))
}

// openStagingStore opens the staging class's bucket, with --credentials or else with the Secret in the etcd's
// namespace.
func (s *session) openStagingStore(ctx context.Context, t *execution.Etcd) (changelog.Bucket, error) {
	destination, err := s.Staging.For(t.Name.Namespace, t.Name.Name)
	if err != nil {
		return nil, err
	}
	if destination.Private {
		return s.OpenPrivate(ctx, s.client, destination, s.StagingEndpoint)
	}

	// The plan has refused the etcd if both Secrets are missing.
	creds, _ := s.CredentialsFor(ctx, t.Name.Namespace)
	if creds.Data == nil {
		secret := client.ObjectKey{Namespace: t.Name.Namespace, Name: t.Snapshot.Object().CredentialsSecretName}
		creds, err = importer.SecretCredentials(ctx, s.client, secret)
		if err != nil {
			return nil, err
		}
	}
	return s.Store(destination, s.StagingEndpoint, creds), nil
}

// copySnapshot copies the snapshot through a temporary file, unless the staging store already has it.
func (s *session) copySnapshot(
	ctx context.Context, t *execution.Etcd, snapshot *importer.Item, staging store.Store,
) error {
	to := snapshot.Object()
	copied, err := s.isCopied(ctx, staging, to)
	if err != nil {
		return err
	}
	if copied {
		return nil
	}

	const systemTempDir = ""
	file, err := scratch.TempFile(systemTempDir)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()

	s.printer.Reportf(t, "copying the snapshot to %s", to.URI())
	expected := artifact.Record{SizeBytes: to.SizeBytes, Checksum: to.Checksum}
	if err := artifact.Download(ctx, s.Inventory.Bucket, snapshot.Key, expected, file); err != nil {
		return err
	}
	return staging.Put(ctx, to.Key, store.Content{Body: file, Size: to.SizeBytes})
}

// isCopied reports whether the staging store has an object. It compares only the size, because the restore verifies the
// checksum.
func (s *session) isCopied(ctx context.Context, staging store.Store, object backupstrategy.S3Object) (bool, error) {
	info, err := staging.Head(ctx, object.Key)
	if errors.Is(err, store.ErrUnavailable) && s.StagingEndpoint == "" {
		return false, fmt.Errorf("%w. If it is reachable only inside the cluster, "+
			"forward a port to it and pass --staging-endpoint", err)
	}
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return info.Size == object.SizeBytes, nil
}

// copyLog copies the verified segments that the restore needs. It then copies the base record, which is the signed
// statement that the log follows the snapshot.
func copyLog(ctx context.Context, position *state.Position, to changelog.Directory) error {
	log := position.Log
	base := log.Base
	lastRevision := position.Recorded
	for segment, err := range changelog.Segments(ctx, log.Archive, log.Keys, position.LogID) {
		if err != nil {
			return err
		}
		needed := segment.To > base.Revision && segment.From <= lastRevision
		if !needed {
			continue
		}

		content, err := changelog.FetchSegment(ctx, log.Archive, log.Keys, base.Identity, segment)
		if err != nil {
			return err
		}
		if err := to.Put(ctx, segment.Name, content); err != nil {
			return err
		}
	}

	_, record, err := changelog.FetchBase(ctx, log.Archive, log.Keys, log.Namespace, base.Checksum)
	if err != nil {
		return err
	}
	return to.Put(ctx, record.Name, record.Content)
}

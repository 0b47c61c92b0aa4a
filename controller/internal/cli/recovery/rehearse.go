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
)

// prepareRehearsal checks that the controller will not write to a source mirror. It would copy the rehearsal's Backups there, and apply
// its retention, through any BackupMirror with that bucket.
func (s *session) prepareRehearsal(ctx context.Context) (err error) {
	if s.Mirror == "" {
		s.staging, err = importer.LoadDestinations(ctx, s.client, s.stagingClass)
		return err
	}
	writer := ""
	err = command.Each(ctx, s.client, &mirrorv1alpha1.BackupMirrorList{}, func(m *mirrorv1alpha1.BackupMirror) {
		if !m.Spec.ReadOnly && m.Spec.Destination.S3.Bucket == s.source.Mirror.Destination.Bucket {
			writer = m.Name
		}
	})
	if err == nil && writer != "" {
		err = command.Errorf(command.ExitFailed, "BackupMirror %q lets this cluster's controller write to the source and delete copies there. "+
			"Rehearse in a second cluster, whose BackupMirror has spec.readOnly: true. Nothing was changed", writer)
	}
	return err
}

// redirect gives the Backup of a rehearsal the staging class. Only bucket names are compared, because one store can have several endpoints.
func (s *session) redirect(_ context.Context, t *tenant) error {
	if !s.rehearse {
		return nil
	}
	source := t.item.Object().Bucket
	if s.Mirror != "" {
		source = s.source.Mirror.Destination.Bucket
	}
	if err := t.item.StoreIn(s.staging); err != nil {
		return err
	}
	if t.item.Object().Bucket == source {
		return fmt.Errorf("BackupClass %q has the source's bucket %q, so the restore could write to the source: "+
			"give --staging-class a bucket with another name", s.stagingClass, source)
	}
	return nil
}

// stagedIn reports whether a restore of an existing Backup would write to the item's bucket.
func stagedIn(b *backupsv1alpha1.Backup, item *importer.Item) bool {
	object, err := backupstrategy.RestoreSource(b)
	return err == nil && object.Bucket == item.Object().Bucket
}

// copyToStaging copies a snapshot and its change log out of the source bucket, because a restore writes beside the object that it reads.
func (s *session) copyToStaging(ctx context.Context, t *tenant) error {
	to, keys := t.item.Object(), s.stagingKeys
	destination, err := s.staging.For(t.name.Namespace, t.name.Name)
	if err == nil && keys.Data == nil {
		keys, err = importer.SecretCredentials(ctx, s.client, client.ObjectKey{Namespace: t.name.Namespace, Name: to.CredentialsSecretName})
	}
	if err != nil {
		return err
	}
	staging := s.Store(destination, s.stagingEndpoint, keys)
	if err := s.copySnapshot(ctx, t, staging); err != nil || !t.position.changed() {
		return err
	}
	s.say(t, "copying the change log up to revision %d", t.position.Recorded)
	return s.copyLog(ctx, t, changelog.Beside(staging, to.Key))
}

// copyLog copies the verified segments that the restore needs, and then the base record.
func (s *session) copyLog(ctx context.Context, t *tenant, to changelog.Directory) error {
	from, p := s.source.ChangeLog(t.item), t.position
	for info, err := range changelog.Segments(ctx, from, s.keys, p.LogID) {
		if err != nil {
			return err
		}
		if info.To <= p.base.Revision || info.From > p.Recorded {
			continue
		}
		content, err := changelog.FetchSegment(ctx, from, s.keys, p.base.Identity, info)
		if err == nil {
			err = to.Put(ctx, info.Name, content)
		}
		if err != nil {
			return err
		}
	}
	_, record, err := changelog.FetchBase(ctx, from, s.keys, t.item.Namespace, p.base.Checksum)
	if err != nil {
		return err
	}
	return to.Put(ctx, record.Name, record.Content)
}

func (s *session) copySnapshot(ctx context.Context, t *tenant, staging store.Store) error {
	to := t.item.Object()
	switch info, err := staging.Head(ctx, to.Key); {
	case err == nil && info.Size == to.SizeBytes: // the restore verifies its checksum
		return nil
	case errors.Is(err, store.ErrUnavailable) && s.stagingEndpoint == "":
		return fmt.Errorf("%w. If it is reachable only inside the cluster, forward a port to it and pass --staging-endpoint", err)
	case err != nil && !errors.Is(err, store.ErrNotFound):
		return err
	}
	file, err := scratch.TempFile("")
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	s.say(t, "copying the snapshot to %s", to.URI())
	record := artifact.Record{SizeBytes: to.SizeBytes, Checksum: to.Checksum}
	if err := artifact.Download(ctx, s.source.Bucket, t.item.Key, record, file); err != nil {
		return err
	}
	return staging.Put(ctx, to.Key, store.Content{Body: file, Size: to.SizeBytes})
}

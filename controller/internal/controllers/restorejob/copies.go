package restorejob

import (
	"cmp"
	"context"
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// maxCopies bounds how many mirrors a Backup, which tenants can edit, makes a restore try.
const maxCopies = 8

// copiesOf returns the copies that can stand in for a Backup's primary object.
func copiesOf(b *backupsv1alpha1.Backup) []location.Copy {
	var copies []location.Copy
	records := offsite.CopiesOf(b)
	for _, r := range records[:min(len(records), maxCopies)] {
		copies = append(copies, location.Copy{Mirror: r.Mirror, Name: r.Stored.Name, ManifestVersion: r.Stored.Manifest.Version})
	}
	return copies
}

// recordingFallback makes a step save that it read the snapshot or its change log from a mirror. Any step that downloads can be
// the first to do so.
func recordingFallback(work backgroundWork) backgroundWork {
	return func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		var note, logNote string
		ctx = verifier.OnFallback(ctx, func(n string) { note = n })
		apply, err := work(verifier.OnLogFallback(ctx, func(n string) { logNote = n }))
		if err != nil || note+logNote == "" {
			return apply, err
		}
		return func(cp *checkpoint.Checkpoint) {
			apply(cp)
			cp.Source.FromMirror = cmp.Or(note, cp.Source.FromMirror)
			if logNote != "" {
				cp.Source.Log = copyOf(cp.Source.Log)
				cp.Source.Log.FromMirror = logNote
			}
		}, nil
	}
}

// checkCanStage checks that the primary store takes the staged snapshot, before one may be read from a mirror. The first member can read
// only plaintext, with the tenant's credentials, so a mirror never serves for staging.
func (t *Tools) checkCanStage(ctx context.Context, namespace, owner string, source location.Source) error {
	if len(source.Copies) == 0 {
		return nil
	}
	source.Key = artifact.PreparedKey(source.Key, owner)
	if err := t.Artifacts.CheckWritable(ctx, namespace, source); err != nil {
		return fmt.Errorf("the method Replace stages the snapshot in the primary store, which must be writable even if a mirror has a copy; "+
			"repair that store, or use the method Live if etcd is running: %w", err)
	}
	return nil
}

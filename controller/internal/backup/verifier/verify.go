package verifier

import (
	"context"
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// Boot starts a proven snapshot, and reads it back.
type Boot func(ctx context.Context, w *artifact.Workspace, file artifact.File, facts artifact.Facts) error

// Verify proves the object as Prove does, but in room that nobody needs, and for no longer than that. Unless boot is nil, the snapshot is started as well.
func (p *Prover) Verify(ctx context.Context, namespace string, source location.Source, boot Boot) (artifact.Facts, error) {
	from, err := p.store(ctx, namespace, source)
	if err != nil {
		return artifact.Facts{}, err
	}
	need := source.SizeBytes
	if boot != nil {
		need += artifact.PrepareNeed(need)
	}
	ctx, w, err := p.Scratch.Borrow(ctx, need)
	if err != nil {
		return artifact.Facts{}, err
	}
	defer func() { _ = w.Close() }()
	file, err := artifact.Fetch(ctx, from, source.Key, artifact.Record{SizeBytes: source.SizeBytes, Checksum: source.Checksum}, w)
	if err != nil {
		return artifact.Facts{}, err
	}
	facts, err := artifact.Inspect(ctx, file.Path, artifact.Options{DatabaseBytes: file.Sums.DatabaseSize()})
	if err != nil {
		return artifact.Facts{}, fmt.Errorf("%s: %w", source.Key, err)
	}
	if member := corruptMember(facts.Alarms); member != "" {
		return facts, fault.Terminalf(backupsv1alpha1.ReasonCorruptAlarm, "the snapshot was taken under a CORRUPT alarm of member %s, and no restore takes it", member)
	}
	if boot != nil {
		err = boot(ctx, w, file, facts)
	}
	return facts, err
}

package backupmirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
)

const (
	day = 24 * time.Hour
	// admitTimeout bounds the listing of one namespace's copies.
	admitTimeout = 2 * time.Minute
)

// unknownChecksum stands in for the checksum of a Backup that records none, until the snapshot has been downloaded.
var unknownChecksum = "sha256:" + strings.Repeat("0", 64)

// admission is a copy that may be written.
type admission struct {
	open    *mirroring.Mirror
	name    mirror.Name
	replace bool // the copy exists, and a check has found it damaged
}

// admit decides from the mirror's listing whether a copy is to be written now. It returns nil if the copy already
// exists, would expire at once, or exceeds the daily limit. It then saves that state on the Backup, in the record for
// this mirror.
func (r *Reconciler) admit(
	ctx context.Context, m *mirrorv1alpha1.BackupMirror, t *tracker, b *backupsv1alpha1.Backup, checksum string,
) (*admission, error) {
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()

	// The selection is checked again, because a tenant can edit the Backup and give it a record for any mirror.
	_, selected, err := r.selects(ctx, m, b)
	if err != nil {
		return nil, err
	}
	if !selected {
		return nil, errors.New("the mirror does not select the Backup")
	}

	name, err := mirroring.NameOfCopy(b, checksum)
	if err != nil {
		return nil, fmt.Errorf("name the copy of Backup %s/%s: %w", b.Namespace, b.Name, err)
	}
	open, err := r.open(ctx, m)
	if err != nil {
		return nil, storeError{err}
	}

	a := &admission{open: open, name: name, replace: slices.Contains(m.Status.DamagedCopies, name.String())}
	record, err := a.recordInsteadOfCopy(ctx, r.RetentionNow())
	if err != nil {
		return nil, storeError{err}
	}
	switch record.State {
	case "":
		return a, nil
	case mirrorv1alpha1.StateLimited:
		t.limit(m, b.Namespace, r.Now())
	case mirrorv1alpha1.StateExpired:
		record.MaxAge = maxAgeOf(m)
	}
	record.Mirror = m.Name
	return nil, r.setRecord(ctx, b, record)
}

// recordInsteadOfCopy returns a record that says why no copy is written: the copy exists, or is refused. An empty State
// means that the copy is to be written.
func (a *admission) recordInsteadOfCopy(ctx context.Context, now time.Time) (mirroring.Record, error) {
	entries, err := a.open.Bucket.List(ctx, a.name.Namespace)
	if err != nil {
		return mirroring.Record{}, err
	}

	exists := slices.ContainsFunc(entries, func(e mirror.Entry) bool { return e.Name == a.name && e.Complete })
	if exists && !a.replace {
		stored, err := a.open.Bucket.Stat(ctx, a.name)
		if !isMissingOrDamaged(err) {
			return mirroring.Record{State: mirrorv1alpha1.StateCopied, Stored: stored}, err
		}
	}
	return mirroring.Record{State: refusal(entries, a.name, a.open.Settings, now)}, nil
}

func isMissingOrDamaged(err error) bool {
	return errors.Is(err, store.ErrNotFound) || errors.Is(err, mirror.ErrDamaged)
}

// refusal returns StateExpired or StateLimited for a copy that must not be written now, and otherwise "". The entries
// are the copies in its namespace.
func refusal(entries []mirror.Entry, name mirror.Name, s mirroring.Settings, now time.Time) string {
	isSelf := func(e mirror.Entry) bool { return e.Name == name }
	// An interrupted attempt must not count against its own retry.
	others := slices.DeleteFunc(slices.Clone(entries), isSelf)

	withCopy := append(slices.Clone(others), mirror.Entry{Name: name, Complete: true})
	expiresAtOnce := slices.ContainsFunc(mirror.Expired(withCopy, s.Retention, now), isSelf)
	if expiresAtOnce {
		return mirrorv1alpha1.StateExpired
	}

	limit := s.DailyLimit
	if now.Sub(name.Time) > day {
		// Old Backups may use only half of the limit, so that the other half is left for new Backups.
		// The half is rounded up.
		limit = (limit + 1) / 2
	}
	if mirror.WrittenSince(others, name.Namespace, now.Add(-day)) >= limit {
		return mirrorv1alpha1.StateLimited
	}
	return ""
}

func maxAgeOf(m *mirrorv1alpha1.BackupMirror) string {
	if m.Spec.Retention == nil {
		return ""
	}
	return string(m.Spec.Retention.MaxAge)
}

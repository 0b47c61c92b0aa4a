package verifier

import (
	"context"
	"errors"
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/overlay"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
)

// logFailures are the reasons, beside primaryFailures, for which a mirror's change log can stand in for the primary one.
var logFailures = map[string]string{
	backupsv1alpha1.ReasonChangeLogNotFound:  "is missing",
	backupsv1alpha1.ReasonChangeLogDamaged:   "is damaged",
	backupsv1alpha1.ReasonChangeLogUntrusted: "has an unknown signature",

	backupsv1alpha1.ReasonRecoveryTargetUnreachable: "does not reach the target",
}

type logFallbackKey struct{}

// OnLogFallback returns a context that calls notify when a change log is read from a mirror, with the value for LogPoint.FromMirror.
func OnLogFallback(ctx context.Context, notify func(note string)) context.Context {
	return context.WithValue(ctx, logFallbackKey{}, notify)
}

// Heads returns the recorded head of a change log, or nil.
type Heads func(logID string) *changelog.Head

// Resolve verifies the change log of a base up to a target, and returns the point that the target stands for. each may be
// nil. It gets the revisions on the way, and gets them again if a mirror has to be read.
func (v *Verifier) Resolve(
	ctx context.Context, namespace string, source location.Source, target changelog.Target, heads Heads,
	each func(changelog.Revision) error,
) (location.LogPoint, error) {
	w, err := v.Scratch.Open(ctx, 0) // the slot limits how many segments are in memory
	if err != nil {
		return location.LogPoint{}, err
	}
	defer func() { _ = w.Close() }()
	var point location.LogPoint
	err = v.withLog(ctx, namespace, source, func(l storedLog) (err error) {
		head := heads(l.base.LogID)
		point.BaseRevision = l.base.Revision
		point.Point, err = changelog.Read(ctx, l.archive, l.keys, namespace, l.base, head, target, each)
		if l.lastResort && head != nil && errors.Is(err, changelog.ErrDamaged) { // a mirror lags behind the head
			point.Point, err = changelog.Read(ctx, l.archive, l.keys, namespace, l.base, nil, target, each)
		}
		return err
	})
	return point, err
}

// ReadLog gives use the revisions from the source's base to its pinned point. If they cannot be read to the end, it calls use again with
// those of a mirror, so use must start over each time.
func (v *Verifier) ReadLog(ctx context.Context, namespace string, source location.Source, use func(overlay.Log) error) error {
	target := changelog.Target{Pinned: &source.Log.Point}
	return v.withLog(ctx, namespace, source, func(l storedLog) error {
		return use(func(each func(changelog.Revision) error) (changelog.Point, error) {
			return changelog.Read(ctx, l.archive, l.keys, namespace, l.base, nil, target, each)
		})
	})
}

// storedLog is the change log of a base in one store.
type storedLog struct {
	archive changelog.Archive
	keys    changelog.Keys
	base    changelog.Base
	// lastResort is set for a mirror's log if the primary one is lost, and not just unavailable. Only then may it end before the head.
	lastResort bool
}

// withLog calls use with the primary change log, and then with that of each mirror while the log is what fails.
func (v *Verifier) withLog(ctx context.Context, namespace string, source location.Source, use func(storedLog) error) error {
	if source.Checksum == "" {
		return fault.Terminalf(backupsv1alpha1.ReasonChangeLogNotFound, "the Backup has no checksum, so no change log belongs to it")
	}
	try := func(l storedLog) (err error) {
		if l.base, err = changelog.FindBase(ctx, l.archive, l.keys, namespace, source.Checksum); err != nil {
			return err
		}
		return use(l)
	}
	primaryErr := v.withPrimaryLog(ctx, namespace, source, try)
	reason := fault.ReasonOf(primaryErr, "")
	cause := logFailures[reason] + primaryFailures[reason]
	if cause == "" || len(source.Copies) == 0 {
		return primaryErr
	}
	var failures []error
	tryMirror := func(l storedLog) error {
		l.lastResort = fault.ClassOf(primaryErr) == fault.Terminal
		return try(l)
	}
	for _, c := range source.Copies {
		if err := v.withMirroredLog(ctx, namespace, c, tryMirror); err != nil {
			failures = append(failures, fmt.Errorf("the change log in BackupMirror %q cannot be used: %w", c.Mirror, err))
			continue
		}
		if notify, ok := ctx.Value(logFallbackKey{}).(func(string)); ok {
			notify(fmt.Sprintf("the change log comes from BackupMirror %q, because the primary one %s (%s)", c.Mirror, cause, reason))
		}
		return nil
	}
	return noLog(primaryErr, failures)
}

// noLog reports that no change log can be used. If an intact one does not reach the target, that is the reason.
func noLog(primaryErr error, failures []error) error {
	if errors.Is(primaryErr, changelog.ErrUnreachable) {
		return primaryErr
	}
	err := noUsableCopy(primaryErr, failures)
	absent := errors.Is(primaryErr, changelog.ErrNoLog) || errors.Is(primaryErr, changelog.ErrUntrusted)
	if absent && errors.Is(errors.Join(failures...), changelog.ErrUnreachable) {
		return fault.Terminalf(backupsv1alpha1.ReasonRecoveryTargetUnreachable, "%s", err)
	}
	return err
}

func (v *Verifier) withPrimaryLog(ctx context.Context, namespace string, source location.Source, use func(storedLog) error) error {
	from, err := v.storeWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return err
	}
	keys, err := logstate.TrustedKeys(ctx, v.Reader, v.Namespace)
	if err != nil {
		return err
	}
	return use(storedLog{archive: changelog.Beside(from, source.Key), keys: keys})
}

func (v *Verifier) withMirroredLog(ctx context.Context, namespace string, c location.Copy, use func(storedLog) error) error {
	m, identities, err := v.openMirror(ctx, namespace, c)
	if err != nil {
		return err
	}
	archive, keys, err := m.ChangeLog(ctx, c.Name, identities)
	if err == nil {
		err = use(storedLog{archive: archive, keys: keys})
	}
	return withKeyAdvice(m, err)
}

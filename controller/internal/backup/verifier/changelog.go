package verifier

import (
	"context"
	"errors"
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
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
// nil. It gets the revisions on the way, and gets them again if the read starts over.
func (v *Verifier) Resolve(
	ctx context.Context, namespace string, source location.Source, target changelog.Target, heads Heads,
	each func(changelog.Revision) error,
) (location.LogPoint, error) {
	var point location.LogPoint
	count := func(r changelog.Revision) error {
		for _, e := range r.Events {
			if size := int64(len(e.Key) + len(e.Value)); e.Version == 1 {
				point.CreatedBytes += size
			} else {
				point.UpdatedBytes += size
			}
		}
		if each == nil {
			return nil
		}
		return each(r)
	}
	read := func(ctx context.Context, l storedLog) (err error) {
		point = location.LogPoint{BaseRevision: l.Base.Revision}
		point.Point, err = l.Revisions(ctx)(count)
		return err
	}
	err := v.Workers.ReadLog(ctx, namespace, func(ctx context.Context) error {
		return v.withLog(ctx, namespace, source, func(l storedLog) error {
			l.Head, l.Target = heads(l.Base.LogID), target
			err := read(ctx, l)
			if l.lastResort && l.Head != nil && errors.Is(err, changelog.ErrDamaged) { // a mirror lags behind the head
				l.Head = nil
				return read(ctx, l)
			}
			return err
		})
	})
	return point, err
}

// LogDirectory opens the change logs beside a snapshot, to record or delete a base.
func (v *Verifier) LogDirectory(ctx context.Context, namespace string, source location.Source) (changelog.Directory, error) {
	bucket, err := v.storeWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return nil, err
	}
	return changelog.Beside(bucket, source.Key), nil
}

// LogArchive opens the change logs beside a snapshot in the primary store, for reading.
func (v *Verifier) LogArchive(ctx context.Context, namespace string, source location.Source) (changelog.Archive, error) {
	object, err := v.object(ctx, namespace, source)
	if err != nil {
		return nil, err
	}
	return object.ChangeLog()
}

// storedLog is the change log of a base in one store.
type storedLog struct {
	worker.Log
	// lastResort is set for a mirror's log if the primary one is lost, and not just unavailable. Only then may it end before the head.
	lastResort bool
}

// withLog calls use with the primary change log, and then with that of each mirror while the log is what fails.
func (v *Verifier) withLog(ctx context.Context, namespace string, source location.Source, use func(storedLog) error) error {
	if source.Checksum == "" {
		return fault.Terminalf(backupsv1alpha1.ReasonChangeLogNotFound, "the Backup has no checksum, so no change log belongs to it")
	}
	try := func(l storedLog) error {
		archive, err := l.Beside.ChangeLog()
		if err != nil {
			return err
		}
		l.Namespace = namespace
		if l.Base, err = changelog.FindBase(ctx, archive, l.Keys, namespace, source.Checksum); err != nil {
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
	object, err := v.objectWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return err
	}
	keys, err := logstate.TrustedKeys(ctx, v.Reader, v.Namespace)
	if err != nil {
		return err
	}
	return use(storedLog{Log: worker.Log{Beside: object, Keys: keys}})
}

func (v *Verifier) withMirroredLog(ctx context.Context, namespace string, c location.Copy, use func(storedLog) error) error {
	m, err := v.openMirror(ctx, namespace, c)
	if err != nil {
		return err
	}
	identities, err := m.Identities(ctx)
	if err != nil {
		return err
	}
	keys, err := m.SigningKeys(ctx)
	if err == nil {
		err = use(storedLog{Log: worker.Log{Beside: inMirror(m, c.Name, identities), Keys: keys}})
	}
	return withKeyAdvice(m, err)
}

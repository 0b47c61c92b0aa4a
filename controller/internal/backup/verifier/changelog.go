package verifier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// logFailures are the reasons, besides primaryFailures, for which a mirror's change log can stand in for the primary
// change log. The values describe the cause for users.
var logFailures = map[string]string{
	backupsv1alpha1.ReasonChangeLogNotFound:         causeMissing,
	backupsv1alpha1.ReasonChangeLogDamaged:          "is damaged",
	backupsv1alpha1.ReasonChangeLogUntrusted:        "has an unknown signature",
	backupsv1alpha1.ReasonRecoveryTargetUnreachable: "does not reach the target",
}

// Heads returns the head of a change log, or nil. The head is the end of the log as its writer has recorded it.
type Heads func(logID string) *changelog.Head

// Resolve verifies the change log from the source's snapshot (the base) up to a target, and returns the target's point
// in the log. onRevision, if not nil, gets each revision on the way. If the read starts over, onRevision gets the
// revisions again. The revisions may lack the events of keys outside the prefix.
func (v *Verifier) Resolve(
	ctx context.Context, restore Restore, source location.Source, prefix string, target changelog.Target, heads Heads,
	onRevision func(changelog.Revision) error,
) (location.LogPoint, error) {
	var point location.LogPoint
	resolve := func(ctx context.Context) error {
		return v.withLog(ctx, restore, source, prefix, func(log storedLog) error {
			log.Head = heads(log.Base.LogID)
			var err error
			point, err = readToTarget(ctx, log.Log, target, onRevision)

			// A log that ends before its head counts as damaged. But a mirror may simply lag behind. So if the primary
			// log is lost, the mirror's log is read again without the head.
			mayEndBeforeHead := log.lastResort && log.Head != nil
			if mayEndBeforeHead && errors.Is(err, changelog.ErrDamaged) {
				log.Head = nil
				point, err = readToTarget(ctx, log.Log, target, onRevision)
			}
			return err
		})
	}

	err := v.Workers.ReadLog(ctx, restore.Namespace, resolve)
	return point, err
}

// readToTarget reads a change log once, and returns the point of its target with the size of the changes up to there.
func readToTarget(
	ctx context.Context, log changelog.Log, target changelog.Target, onRevision func(changelog.Revision) error,
) (location.LogPoint, error) {
	point := location.LogPoint{BaseRevision: log.Base.Revision}
	countChanges := func(revision changelog.Revision) error {
		for _, event := range revision.Events {
			size := int64(len(event.Key) + len(event.Value))
			if createsKey := event.Version == 1; createsKey {
				point.CreatedBytes += size
			} else {
				point.UpdatedBytes += size
			}
		}
		if onRevision == nil {
			return nil
		}
		return onRevision(revision)
	}

	reached, err := log.Read(ctx, target, countChanges)
	point.Point = reached
	return point, err
}

// LogDirectory opens the change logs beside a snapshot, to record or delete a base.
func (o *Objects) LogDirectory(
	ctx context.Context, namespace string, source location.Source,
) (changelog.Directory, error) {
	bucket, err := o.openStoreWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return nil, err
	}
	return changelog.Beside(bucket, source.Key), nil
}

// StoreSigningKeys stores the public signing keys in a private store, for a recovery.
func (o *Objects) StoreSigningKeys(ctx context.Context, source location.Source, keys changelog.Keys, now time.Time) error {
	if !source.Private {
		return nil
	}
	const anyNamespace = ""
	bucket, err := o.openStore(ctx, anyNamespace, source)
	if err != nil {
		return err
	}
	return bucket.WriteSigningKeys(ctx, keys, now)
}

// LogArchive opens the change logs beside a snapshot in the primary store, for reading.
func (o *Objects) LogArchive(
	ctx context.Context, namespace string, source location.Source,
) (changelog.Archive, error) {
	object, err := o.primaryObject(ctx, namespace, source)
	if err != nil {
		return nil, err
	}
	return object.ChangeLog()
}

// storedLog is the change log of a base in one store.
type storedLog struct {
	changelog.Log
	// beside is the object beside which the log is stored.
	beside worker.Object
	// lastResort is set for a mirror's log if the primary log is lost, and not just unavailable. Only then may the log
	// end before the head.
	lastResort bool
}

// openStoredLog opens a change log in the store of the object beside. checksum identifies the log's base snapshot.
func openStoredLog(
	ctx context.Context, beside worker.Object, keys changelog.Keys, namespace, checksum string,
) (storedLog, error) {
	archive, err := beside.ChangeLog()
	if err != nil {
		return storedLog{}, err
	}
	log, err := changelog.Open(ctx, archive, keys, namespace, checksum)
	if err != nil {
		return storedLog{}, err
	}
	return storedLog{Log: log, beside: beside}, nil
}

// forWorker returns the log up to a target, in the form that can be sent to a worker.
func (l storedLog) forWorker(target changelog.Target) worker.Log {
	return worker.Log{
		Beside:    l.beside,
		Namespace: l.Namespace,
		Keys:      l.Keys,
		Base:      l.Base,
		Head:      l.Head,
		Target:    target,
		Excerpt:   l.Excerpt,
	}
}

// allKeys is the prefix of a restore that needs the whole database.
const allKeys = ""

// rootPrefixOf returns the /ROOT/ that a prefix begins with, or else allKeys. The facts of a snapshot describe whole
// roots, so a restore reads no less than that.
func rootPrefixOf(prefix string) string {
	root := database.Root([]byte(prefix))
	if root == "" {
		return allKeys
	}
	return "/" + root + "/"
}

// withLog calls use with the change log of a source, limited to the root of a prefix.
func (v *Verifier) withLog(
	ctx context.Context, restore Restore, source location.Source, prefix string, use func(storedLog) error,
) error {
	kept := v.Workers.TakeExcerpt(restore.ForQueue(), rootPrefixOf(prefix))
	// ForQueue is called after the read, which may fall back on a mirror.
	defer func() { v.Workers.KeepExcerpt(ctx, restore.ForQueue(), kept) }()

	return v.withPrimaryOrMirroredLog(ctx, restore, source, func(log storedLog) error {
		log.Excerpt = &kept.Excerpt
		return use(log)
	})
}

// withPrimaryOrMirroredLog calls use with the primary change log of a source. If that fails because of the log or its
// store, it calls use with the log in each mirror, until one call succeeds.
func (v *Verifier) withPrimaryOrMirroredLog(
	ctx context.Context, restore Restore, source location.Source, use func(storedLog) error,
) error {
	if source.Checksum == "" {
		return fault.Terminalf(backupsv1alpha1.ReasonChangeLogNotFound,
			"the Backup has no checksum, so no change log belongs to it")
	}

	primaryErr := v.withPrimaryLog(ctx, restore.Namespace, source, use)
	if primaryErr == nil {
		return nil
	}
	return v.fallBackOnMirroredLogs(ctx, restore, source, primaryErr, use)
}

// fallBackOnMirroredLogs calls use with the change log in each mirror, until one call succeeds. It returns primaryErr
// if the source has no copies, or if a mirror cannot help with that error.
func (v *Verifier) fallBackOnMirroredLogs(
	ctx context.Context, restore Restore, source location.Source, primaryErr error, use func(storedLog) error,
) error {
	reason := fault.ReasonOf(primaryErr, "")
	cause := cmp.Or(logFailures[reason], primaryFailures[reason])
	mirrorCanHelp := cause != "" && len(source.Copies) > 0
	if !mirrorCanHelp {
		return primaryErr
	}

	primaryIsLost := fault.ClassOf(primaryErr) == fault.Terminal
	useMirrored := func(log storedLog) error {
		log.lastResort = primaryIsLost
		return use(log)
	}

	var failures []error
	for _, c := range source.Copies {
		if err := v.withMirroredLog(ctx, restore.Namespace, source, c, useMirrored); err != nil {
			failure := fmt.Errorf("the change log in BackupMirror %q cannot be used: %w", c.Mirror, err)
			failures = append(failures, failure)
			continue
		}
		if restore.Fallbacks != nil {
			restore.Fallbacks.LogNote = fmt.Sprintf(
				"the change log comes from BackupMirror %q, because the primary one %s (%s)",
				c.Mirror, cause, reason)
			restore.Fallbacks.LogMissing = cause == causeMissing
		}
		return nil
	}
	return noUsableLog(primaryErr, failures)
}

// noUsableLog returns the error for a change log that can be used in no store. The reason is RecoveryTargetUnreachable
// in two cases. Either the primary log ends before the target. Or the primary log is missing or untrusted, and a
// mirror's log ends before the target.
func noUsableLog(primaryErr error, mirrorFailures []error) error {
	if errors.Is(primaryErr, changelog.ErrUnreachable) {
		return primaryErr
	}

	err := noUsableCopy(primaryErr, mirrorFailures)
	noPrimaryLog := errors.Is(primaryErr, changelog.ErrNoLog) || errors.Is(primaryErr, changelog.ErrUntrusted)
	mirrorEndsEarly := errors.Is(errors.Join(mirrorFailures...), changelog.ErrUnreachable)
	if noPrimaryLog && mirrorEndsEarly {
		return fault.Terminalf(backupsv1alpha1.ReasonRecoveryTargetUnreachable, "%s", err)
	}
	return err
}

// withPrimaryLog calls use with the change log in the primary store.
func (v *Verifier) withPrimaryLog(
	ctx context.Context, namespace string, source location.Source, use func(storedLog) error,
) error {
	object, err := v.primaryObjectForRestore(ctx, namespace, source)
	if err != nil {
		return err
	}
	keys, err := changelogstate.TrustedKeys(ctx, v.Reader, v.Namespace)
	if err != nil {
		return err
	}
	log, err := openStoredLog(ctx, object, keys, namespace, source.Checksum)
	if err != nil {
		return err
	}
	return use(log)
}

// withMirroredLog calls use with the change log beside a copy of the source.
func (v *Verifier) withMirroredLog(
	ctx context.Context, namespace string, source location.Source, c location.Copy, use func(storedLog) error,
) error {
	m, object, err := v.openCopy(ctx, namespace, source, c)
	if err != nil {
		return err
	}
	keys, err := m.SigningKeys(ctx)
	if err != nil {
		return withKeyAdvice(m, err)
	}

	log, err := openStoredLog(ctx, object, keys, namespace, source.Checksum)
	if err != nil {
		return withKeyAdvice(m, err)
	}
	return withKeyAdvice(m, use(log))
}

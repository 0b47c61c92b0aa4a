package backupmirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
)

const (
	// A copy gets copyTimeout, plus a second for each slowestRate bytes of the snapshot. Each request has a much
	// shorter limit of its own.
	copyTimeout = 10 * time.Minute
	slowestRate = 128 << 10
	// unknownSize stands in for the size of a Backup that records none.
	unknownSize = 8 << 30
	// lineageWait is how long a copy waits at most for the lineage of its Backup.
	lineageWait = 2 * time.Minute
	// verifyNow is a value of AnnotationNextVerification that requests a verification.
	verifyNow = "now"
	// notDownloaded stands for the checksum of a download that has not been made yet.
	notDownloaded = ""
)

func timeoutFor(sizeBytes int64) time.Duration {
	return copyTimeout + time.Duration(sizeBytes/slowestRate)*time.Second
}

// copier is one attempt to copy a Backup to a mirror.
type copier struct {
	*Reconciler
	tracker *tracker
	name    string // the name of the BackupMirror
	key     client.ObjectKey

	// The method admitted sets these fields.
	mirror    *mirrorv1alpha1.BackupMirror
	backup    *backupsv1alpha1.Backup
	admission *admission

	source      location.Source
	started     bool // the attempt is counted on the Backup
	writing     bool // the snapshot is verified, and the worker has been told to write it
	missingKeys []string
}

// copyNext copies the Backup that Reconcile has chosen in a namespace. The request's name is the mirror's.
func (r *Reconciler) copyNext(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	t, key := r.trackers.chosen(request.Name, request.Namespace)
	if key.Name == "" {
		return reconcile.Result{}, nil
	}
	c := &copier{Reconciler: r, tracker: t, name: request.Name, key: key}
	err := c.run(ctx)
	if c.started {
		// The Backup counts the attempts during which the controller was killed. The controller has survived this
		// attempt, so the count is reset.
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
		defer cancel()
		err = errors.Join(err, c.setAttempts(cleanup, mirroring.Attempts{}))
	}
	if err != nil && ctx.Err() == nil {
		log.FromContext(ctx).Error(err, "cannot copy a Backup yet", "backup", key, "mirror", c.name)
	}

	t.finished(key, err, r.Now())
	r.reconciles.sendAfter(wholeMirror, c.name, t.refillDelay())
	return reconcile.Result{}, nil
}

// run copies the Backup. It downloads nothing if the copy already exists, or must not be written.
func (c *copier) run(ctx context.Context) error {
	ok, err := c.admitted(ctx, notDownloaded)
	if err != nil {
		return err
	}
	if !ok {
		return nil
	}

	task, err := c.task()
	if err != nil {
		return err
	}
	if c.source, err = c.Sources.Source(ctx, c.backup); err != nil {
		return err
	}
	task.Timeout = timeoutFor(cmp.Or(c.source.SizeBytes, unknownSize))

	stored, err := c.Verifier.Copy(ctx, c.key.Namespace, c.source, c.name, task, c.prepare)
	if err != nil {
		return c.handleCopyError(ctx, err)
	}
	if !c.writing {
		return nil // prepare did not admit the copy again
	}
	return c.recordCopy(ctx, stored)
}

// handleCopyError marks an error of the mirror as a storeError, and requests a verification of a damaged snapshot.
func (c *copier) handleCopyError(ctx context.Context, err error) error {
	writeTimedOut := c.writing && errors.Is(err, context.DeadlineExceeded)
	if errors.As(err, new(*verifier.MirrorError)) || writeTimedOut {
		return storeError{fmt.Errorf("copy Backup %s: %w", c.key, err)}
	}

	if snapshotinfo.IsDamage(err) && !isStoreError(err) {
		// Only the verification controller marks a Backup as failed.
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`,
			backupsv1alpha1.AnnotationNextVerification, verifyNow)
		patchErr := c.Patch(ctx, c.backup, client.RawPatch(types.MergePatchType, patch))
		return errors.Join(err, client.IgnoreNotFound(patchErr))
	}
	return err
}

// admitted reports whether the copy is to be written now. It reads from the API server, so that no copy starts for a
// recipient that has been removed. The checksum is that of the download, or notDownloaded.
func (c *copier) admitted(ctx context.Context, checksum string) (ok bool, err error) {
	m := &mirrorv1alpha1.BackupMirror{}
	mirrorErr := c.Uncached.Get(ctx, client.ObjectKey{Name: c.name}, m)
	b := &backupsv1alpha1.Backup{}
	backupErr := c.Uncached.Get(ctx, c.key, b)
	if err := cmp.Or(mirrorErr, backupErr); err != nil {
		return false, client.IgnoreNotFound(err)
	}

	replaced := c.backup != nil && c.backup.UID != b.UID
	waiting := mirroring.Waiting(mirroring.RecordOf(b, c.name).State)
	if replaced || !waiting || backupsv1alpha1.VerificationOf(b).Awaited() {
		return false, nil
	}
	if waits, err := c.awaitsLineage(ctx, b); waits || err != nil {
		return false, err
	}

	if artifact := b.Status.Artifact; artifact != nil {
		checksum = cmp.Or(checksum, artifact.Checksum)
	}
	c.mirror = m
	c.backup = b
	c.admission, err = c.admit(ctx, m, c.tracker, b, cmp.Or(checksum, unknownChecksum))
	return c.admission != nil, err
}

// awaitsLineage reports whether the controller backup-census is about to record a Backup's lineage. Cozystack's
// built-in driver records none, and the lineage in the name of a copy cannot be changed later.
func (c *copier) awaitsLineage(ctx context.Context, b *backupsv1alpha1.Backup) (bool, error) {
	waited := c.Now().Sub(mirroring.RecordOf(b, c.name).Since)
	if lineage.OfBackup(b, nil) != lineage.Unknown || waited > lineageWait {
		return false, nil
	}
	cluster, err := lineage.RunningCluster(ctx, c.Uncached, b.Namespace, b.Spec.ApplicationRef.Name)
	return lineage.OfBackup(b, cluster) != lineage.Unknown, err
}

// task returns the worker's task. Once the task has a worker, it counts the attempt on the Backup. The next leader then
// knows if the controller was killed during the copy. task returns an error if this snapshot is suspected of killing
// the controller.
func (c *copier) task() (verifier.Task, error) {
	verified := meta.FindStatusCondition(c.backup.Status.Conditions, backupsv1alpha1.ConditionVerified)
	if verified != nil && verified.Reason == backupsv1alpha1.ReasonVerificationInterrupted {
		return verifier.Task{}, errors.New(
			"its verification was abandoned, because the controller was killed during it")
	}

	earlier := mirroring.RecordOf(c.backup, c.name).Attempts
	if earlier.Generation != c.mirror.Generation {
		earlier = mirroring.Attempts{Generation: c.mirror.Generation}
	}
	if earlier.Count >= mirroring.MaxAttempts {
		return verifier.Task{}, fmt.Errorf("the controller was killed %d times while it copied the Backup. "+
			"If it ran out of memory, raise resources.limits.memory of its chart. "+
			"Then edit the spec of the BackupMirror to try again", earlier.Count)
	}

	countAttempt := func(ctx context.Context, interruptions int) error {
		if !c.tracker.available(c.Now()) { // another copy has failed while this one waited
			return errors.New("the mirror is unavailable")
		}
		c.started = true
		c.writing = false
		return c.setAttempts(ctx, mirroring.Attempts{Count: interruptions, Generation: earlier.Generation})
	}
	return verifier.Task{Interruptions: earlier.Count, Started: countAttempt}, nil
}

func (c *copier) setAttempts(ctx context.Context, attempts mirroring.Attempts) error {
	return c.updateRecords(ctx, c.backup, func(records []mirroring.Record) []mirroring.Record {
		for i := range records {
			if records[i].Mirror == c.name {
				records[i].Attempts = attempts
			}
		}
		return records
	})
}

// prepare returns what the worker is to write, once the snapshot is verified. It admits the copy again, because the
// queue and the download may have taken long. It returns no mirror if nothing is to be written.
func (c *copier) prepare(ctx context.Context, snapshot snapshotinfo.Verified) (*mirroring.Mirror, mirror.Request, error) {
	ok, err := c.admitted(ctx, snapshot.Checksum)
	if err != nil {
		return nil, mirror.Request{}, err
	}
	if !ok {
		return nil, mirror.Request{}, nil
	}
	a := c.admission

	// The copy includes the CA and service-account keys of the control planes. They are read from the cluster, because
	// tenants can write the sealed keys in the primary store.
	keys, err := recovery.Build(ctx, c.Uncached, c.backup)
	if err != nil {
		return nil, mirror.Request{}, err
	}
	etcd := client.ObjectKey{Namespace: c.backup.Namespace, Name: c.backup.Spec.ApplicationRef.Name}
	extended, err := tenancy.Extend(ctx, c.Uncached, etcd, keys.Document)
	if err != nil {
		return nil, mirror.Request{}, err
	}
	document, err := json.Marshal(extended)
	if err != nil {
		return nil, mirror.Request{}, fmt.Errorf("encode the recovery document of copy %s: %w", a.name, err)
	}
	manifest := backupstrategy.NewManifest(c.backup, c.source.Key, keys.ControlPlanes)
	// A Backup of Cozystack's built-in driver may record neither a size nor a checksum.
	manifest.Object.SizeBytes = snapshot.SizeBytes
	manifest.Object.Checksum = snapshot.Checksum

	c.writing = true
	c.missingKeys = keys.Missing
	return a.open, mirror.Request{
		Name:      a.name,
		SizeBytes: snapshot.SizeBytes,
		Checksum:  snapshot.Checksum,
		Backup:    manifest,
		Recovery:  document,
		Lock:      a.open.Protection(c.Now()).Lock,
		Replace:   a.replace,
	}, nil
}

// recordCopy records a finished copy on its Backup. If it has replaced a damaged copy, recordCopy also removes the name
// from the mirror's list of damaged copies.
func (c *copier) recordCopy(ctx context.Context, stored mirror.Stored) error {
	c.tracker.copied(stored, c.Now())
	c.maintenances.sendAfter(wholeMirror, c.name, debounce)
	log.FromContext(ctx).Info("copied a Backup", "backup", c.key, "mirror", c.name, "copy", stored.Name.String(),
		"bytes", stored.Data.SizeBytes, "missingKeys", c.missingKeys)

	if c.admission.replace {
		if err := c.saveDamage(ctx, c.mirror, stored.Name.String(), nil); err != nil {
			return err
		}
	}
	return c.setRecord(ctx, c.backup, mirroring.Record{
		Mirror: c.name, State: mirrorv1alpha1.StateCopied, Stored: stored, MissingKeys: len(c.missingKeys),
	})
}

package keysync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// Opener verifies a snapshot and opens its keys.
type Opener interface {
	Open(
		ctx context.Context, restore verifier.Restore, source location.Source, prefix string,
		precheck verifier.Precheck,
	) (*verifier.OpenSnapshot, error)
}

// Runner runs the live restores of this process. It keeps each snapshot open until its keys are written.
type Runner struct {
	Opener       Opener
	DialKeySpace func(etcd.Target) (etcd.KeySpace, error)
	// DialWatch may be nil. Each comparison then reads etcd.
	DialWatch func(context.Context, etcd.Target) (*watch.Member, error)
	// Workspace opens scratch space for the values that differ. With a cancelled context, it succeeds if the space is
	// free now. It is needed only with DialWatch.
	Workspace func(ctx context.Context, need int64) (*scratch.Workspace, error)
	// UnavailableTimeout is how long etcd may be unavailable before a restore that has written nothing fails.
	// It also limits each wait for a member that lags. The default is 30 seconds.
	UnavailableTimeout time.Duration

	// allViewsBytes is the memory of the views of all jobs.
	allViewsBytes atomic.Int64

	mu sync.Mutex
	// tasks has the calls of Run that are in progress, by the UID of their job.
	tasks map[types.UID]*task
}

// Request describes what to restore, and where.
type Request struct {
	Restore verifier.Restore
	Members *members.Connector
	Cluster *unstructured.Unstructured
	Source  location.Source
	Prefix  string
	// OfControlPlane is true if Prefix is that of a TenantControlPlane.
	OfControlPlane bool
	// OnlyOverrides is true if that control plane keeps only some resources in this etcd, and so is never whole here.
	OnlyOverrides bool
	// Undoes is true if the snapshot has the state before an earlier restore, which may lack a selected type.
	Undoes bool
	// FromPrefix is where the snapshot has the keys. It is empty if the snapshot has them below Prefix.
	FromPrefix string
	// MachinesGone is true if the machines of the control plane below FromPrefix no longer exist. Their Nodes are then
	// not restored.
	MachinesGone bool
	// Selection limits the restore to a part of the keys below Prefix.
	Selection checkpoint.Selection
	// AllowVolumeDeletion turns the refusal VolumeAtRisk into a warning.
	AllowVolumeDeletion bool
	// QuotaBytes is the cluster's backend quota.
	QuotaBytes int64
	// KeepRunning is true if the API servers run while the keys are written.
	KeepRunning bool
	// ScaledDown are the prefixes of the control planes that are scaled to zero. No other API server may be running.
	ScaledDown []string
	// Exceptions is called with the facts of the opened snapshot. The function may be nil.
	Exceptions func(context.Context, database.Facts) (Exceptions, error)
	// Resumed is true if an earlier attempt may have written keys. The restore must then not give up.
	Resumed bool
}

// Exceptions are the prefixes, in the form /ROOT/, of the control planes that do not get exactly the snapshot's keys.
type Exceptions struct {
	// Skipped are left unchanged by a restore of all control planes.
	Skipped []string
	// Recreated get the data of a predecessor, and keep their own bootstrap tokens.
	Recreated []string
}

// snapshotPrefix returns the prefix below which the snapshot has the keys to restore.
func (req Request) snapshotPrefix() string {
	return cmp.Or(req.FromPrefix, req.Prefix)
}

// Preview is what a verified snapshot would change.
type Preview struct {
	Verified snapshotinfo.Verified
	// Facts describe the snapshot. For a partial restore, they have only the encryption keys of the values to write.
	Facts    database.Facts
	Networks Networks
	// Scope counts the changes. If the restore is refused, it also has the reason and the message.
	Scope checkpoint.Scope
	// Warnings are about the result of the restore.
	Warnings []string
	// Remainder is what an undelete does not bring back.
	Remainder checkpoint.Remainder
	// Claims has the claim of each restored PersistentVolume, by volume. It is set only with MachinesGone.
	Claims map[string]string
	// NotWholeRoots are the roots that a restore of all control planes skips, because only the running etcd has them whole.
	NotWholeRoots []string
	// Member is the member that was queried.
	Member string
	// Revision is the highest revision that a member has reported.
	Revision int64
}

// ErrNothingWritten wraps an error that ended the write before it changed any key.
var ErrNothingWritten = errors.New("no key was written")

// Preview verifies the source and compares it with the live keys. It changes nothing.
func (r *Runner) Preview(ctx context.Context, req Request) (*Preview, error) {
	c := r.newConnection(req)

	var preview *Preview
	err := c.withSnapshot(ctx, func(opened *verifier.OpenSnapshot, s *Syncer) error {
		if req.Restore.Sharing == worker.LeavesReads {
			defer func() { s.view.leaveIdle() }()
		}
		var notWhole []string
		err := c.retry(ctx, always, func(space etcd.KeySpace) error {
			skipped, err := s.skipNotWhole(ctx, space)
			if err != nil {
				return err
			}
			notWhole = append(notWhole, skipped...)
			preview, err = c.preview(ctx, space, opened, s)
			return err
		})
		if err != nil {
			return err
		}
		preview.NotWholeRoots = notWhole
		if req.MachinesGone {
			preview.Claims, err = s.claimsByVolume()
		}
		return err
	})
	return preview, err
}

// Run verifies the source, compares it with the live keys, waits for StartWriting, and then writes. The snapshot stays
// open while failures of etcd are retried. Run calls changed whenever it has changed the job's Progress.
func (r *Runner) Run(ctx context.Context, req Request, changed func()) (*checkpoint.WriteResult, error) {
	t := r.addTask(req.Restore.JobUID, changed)
	defer r.removeTask(req.Restore.JobUID)

	c := r.newConnection(req)
	c.onFailure = t.reportFailure

	var written *checkpoint.WriteResult
	err := c.withSnapshot(ctx, func(opened *verifier.OpenSnapshot, s *Syncer) (err error) {
		written, err = c.restore(ctx, t, opened, s)
		return err
	})
	return written, err
}

// restore is the part of Run for which the snapshot is open.
func (c *connection) restore(
	ctx context.Context, t *task, opened *verifier.OpenSnapshot, s *Syncer,
) (*checkpoint.WriteResult, error) {
	if err := c.compareAndCheck(ctx, opened, s); err != nil {
		return nil, err
	}
	t.markLoaded()

	warnings, err := c.awaitStart(ctx, t, s)
	if err != nil {
		return nil, err
	}
	// Only an inspection tells the Syncer which keys to withhold. A reused comparison without a recheck has not done so.
	if s.withheldKeys == nil {
		if err := c.compareAndCheck(ctx, opened, s); err != nil {
			return nil, err
		}
	}

	written, err := c.write(ctx, s)
	if err != nil {
		return nil, err
	}
	written.Warnings = append(warnings, s.addressWarnings...)
	return written, nil
}

// withSnapshot opens the snapshot, calls do with a Syncer for it, and then closes both the snapshot and the connection.
// It downloads the snapshot only after it has seen that etcd has a quorum.
func (c *connection) withSnapshot(ctx context.Context, do func(*verifier.OpenSnapshot, *Syncer) error) (err error) {
	defer c.close()
	req := c.request

	if err := c.awaitQuorum(ctx); err != nil {
		return err
	}

	// The download may take long. Close the connection, so that the comparison connects again and gets current sizes
	// and alarms. Forget the host too, because the next dial would avoid it as a member that has failed.
	c.close()
	c.host = ""

	opened, err := c.runner.Opener.Open(ctx, req.Restore, req.Source, req.snapshotPrefix(), nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, opened.Close()) }()

	s, err := newSyncerFor(ctx, req, opened)
	if err != nil {
		return err
	}
	return do(opened, s)
}

// awaitQuorum retries a read of one key, which succeeds only if etcd has a quorum.
func (c *connection) awaitQuorum(ctx context.Context) error {
	return c.retry(ctx, c.isFirstAttempt, func(space etcd.KeySpace) error {
		_, _, err := readKey(ctx, space, []byte(c.request.Prefix))
		return err
	})
}

// newSyncerFor returns the Syncer for a request. It has no KeySpace yet, because each attempt brings its own.
func newSyncerFor(ctx context.Context, req Request, opened *verifier.OpenSnapshot) (*Syncer, error) {
	s := New(nil, opened.Keys, req.Prefix)
	if req.FromPrefix != "" {
		s.move(&opened.Facts, req.FromPrefix)
		s.machinesGone = req.MachinesGone
	}

	if req.Exceptions != nil {
		exceptions, err := req.Exceptions(ctx, opened.Facts)
		if err != nil {
			return nil, err
		}
		s.skippedPrefixes = exceptions.Skipped
		s.recreatedPrefixes = exceptions.Recreated
	}

	s.undoes = req.Undoes
	if err := s.limitTo(req.Selection); err != nil {
		return nil, err
	}
	s.findControlPlanes(opened.Facts.Kubernetes)
	return s, nil
}

// compareAndCheck prepares the Syncer for the write. It returns a terminal error if the restore is refused.
func (c *connection) compareAndCheck(ctx context.Context, opened *verifier.OpenSnapshot, s *Syncer) error {
	return c.retry(ctx, c.isFirstAttempt, func(space etcd.KeySpace) error {
		preview, err := c.preview(ctx, space, opened, s)
		if err != nil {
			return err
		}
		// The Scope has a reason only if the restore is refused.
		if preview.Scope.Reason != "" {
			return fault.Terminalf(preview.Scope.Reason, "%s", preview.Scope.Message)
		}
		return nil
	})
}

// preview inspects the restore, compares all keys, and checks the limits. A refusal is part of the result's Scope.
func (c *connection) preview(
	ctx context.Context, space etcd.KeySpace, opened *verifier.OpenSnapshot, s *Syncer,
) (*Preview, error) {
	s.space = space
	if err := c.attachView(ctx, opened, s); err != nil {
		return nil, err
	}
	compared, err := c.compare(ctx, s)
	if err != nil {
		return nil, err
	}
	findings, diff := compared.findings, compared.diff
	quota, err := c.lowestQuota(ctx)
	if err != nil {
		return nil, err
	}

	req := c.request
	scope := scopeOf(diff, limits{
		prefix:            req.snapshotPrefix(),
		snapshotKeys:      opened.Keys.Keys,
		hasRegistry:       slices.Contains(opened.Facts.Kubernetes, "registry"),
		snapshotAlarms:    opened.Facts.Alarms,
		databaseBytes:     c.health.databaseBytes,
		inUseBytes:        c.health.inUseBytes,
		quotaBytes:        quota,
		specOwner:         c.health.specOwner,
		keepRunning:       req.KeepRunning,
		needsPause:        s.allPrefixes || s.moved,
		undelete:          req.Selection.Undeletes(),
		scaledDown:        req.ScaledDown,
		inspectionRefusal: findings.Refusal,
	})
	scope.Needs = findings.Needs
	scope.UnlistedNeeds = findings.UnlistedNeeds

	// An alarm of the running etcd takes precedence over all other refusals, because etcd then accepts no write.
	if reason, message := c.health.alarm(); reason != "" {
		scope.Reason = reason
		scope.Message = message
		scope.PauseOptional = false
	}

	facts := opened.Facts
	if req.Selection.Partial() {
		facts = s.withWrittenEncryptionKeys(facts, diff)
	}

	return &Preview{
		Verified:  opened.Verified,
		Facts:     facts,
		Networks:  networksOf(s.snapshot.Range, s.controlPlanes),
		Scope:     scope,
		Warnings:  findings.Warnings,
		Remainder: findings.Remainder,
		Member:    c.host,
		Revision:  c.health.revision,
	}, nil
}

// awaitStart waits for StartWriting. If Recheck is called before that, it runs the check, and returns its warnings.
func (c *connection) awaitStart(ctx context.Context, t *task, s *Syncer) (warnings []string, err error) {
	select {
	case <-t.writeRequested:
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-t.recheckRequested:
		warnings, err = c.recheck(ctx, t, s)
		if err != nil {
			return nil, err
		}
	}

	select {
	case <-t.writeRequested:
		return warnings, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// recheck inspects the restore again, and returns the warnings of that inspection. If the API servers keep running, it
// also lists the objects to write.
func (c *connection) recheck(ctx context.Context, t *task, s *Syncer) ([]string, error) {
	var warnings []string
	var planned *checkpoint.PlannedWrites
	var revisions Revisions
	err := c.retry(ctx, c.isFirstAttempt, func(space etcd.KeySpace) error {
		s.space = space
		findings, err := c.inspect(ctx, s)
		// inspect returns its findings so far even with an error. A refusal among them ends the restore, so it is
		// checked first.
		if findings.Refusal != nil {
			return terminalError(findings.Refusal)
		}
		if err != nil {
			return err
		}

		warnings = findings.Warnings
		if c.request.KeepRunning {
			if err := c.checkStillSafeWhileRunning(ctx, s); err != nil {
				return err
			}
			if planned, err = s.planWrites(ctx); err != nil {
				return err
			}
		}
		revisions, err = s.readRevisions(ctx, c.request.ScaledDown)
		return err
	})
	if err != nil {
		return nil, err
	}

	t.markRechecked(planned, revisions)
	return warnings, nil
}

// checkStillSafeWhileRunning repeats that check. Clients may have created a namespace or a volume since the first one,
// and the safety snapshot would lack it. An undelete deletes nothing.
func (c *connection) checkStillSafeWhileRunning(ctx context.Context, s *Syncer) error {
	if c.request.Selection.Undeletes() {
		return nil
	}
	diff, err := s.Compare(ctx)
	if err != nil {
		return err
	}
	if refusal := (limits{}).checkSafeWhileRunning(diff); refusal != nil {
		return terminalError(refusal)
	}
	return nil
}

// terminalError returns the error that ends a job with a refusal.
func terminalError(refusal *checkpoint.Refusal) error {
	return fault.Terminalf(refusal.Reason, "%s", refusal.Message)
}

// write writes the keys. After each failure it starts over, which is cheap because the restored keys no longer differ.
// Once a key may have been written, it continues until the context ends.
func (c *connection) write(ctx context.Context, s *Syncer) (*checkpoint.WriteResult, error) {
	began := time.Now()
	target := actionlog.Object("EtcdCluster", c.request.Cluster)
	description := fmt.Sprintf("writing the keys below %s in %s", c.request.Prefix, target)
	actionlog.Log(ctx, actionlog.WriteKeys, target, description)

	written := &checkpoint.WriteResult{}
	nothingWritten := func() bool { return c.isFirstAttempt() && !s.touched }
	padded := c.newPaddedSpace()
	var leaders stoppedLeaders
	err := c.retry(ctx, nothingWritten, func(space etcd.KeySpace) error {
		if err := leaders.find(ctx, space, c.request); err != nil {
			return err
		}
		if err := padded.begin(ctx, space); err != nil {
			return err
		}
		s.space = padded
		// The counts are valid with an error too.
		counts, err := s.Write(ctx, c.request.KeepRunning)
		written.Keys += counts.Sum()
		if err != nil {
			return err
		}
		return padded.finish(ctx)
	})
	if err != nil {
		if ctx.Err() == nil && nothingWritten() {
			return nil, fmt.Errorf("%w: %w", ErrNothingWritten, err)
		}
		return nil, err
	}

	leaders.release(ctx, c.space)
	written.At = metav1.Now()
	written.Milliseconds = time.Since(began).Milliseconds()

	if c.request.KeepRunning {
		// This count is only for the job's message. The restore is complete even if the comparison fails.
		if diff, err := s.Compare(ctx); err == nil {
			written.ChangedSince = diff.Sum()
		}
	}
	return written, nil
}

package keysync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Opener verifies a snapshot and opens its keys.
type Opener interface {
	Open(ctx context.Context, namespace string, source location.Source, prefix string) (*verifier.OpenSnapshot, error)
}

// Runner runs the live restores of this process. It keeps each snapshot open until its keys are written.
type Runner struct {
	Opener       Opener
	DialKeySpace func(etcd.Target) (etcd.KeySpace, error)
	// UnavailableTimeout is how long etcd may be unavailable before a restore that has written nothing fails. Default: 30s.
	UnavailableTimeout time.Duration

	mu    sync.Mutex
	tasks map[types.UID]*task
}

type task struct {
	Progress
	begin, recheck chan struct{}
}

// Progress is the state of one job's work in this process.
type Progress struct {
	// Loaded is true once writing can begin, and Writing once it has begun.
	Loaded, Writing bool
	// Rechecking is true once Recheck was called, and Rechecked once that check has passed.
	Rechecking, Rechecked bool
	// PlannedWrites is what that check has found to write beside running API servers, or nil.
	PlannedWrites *checkpoint.PlannedWrites
	// LastError is the last error that was, or is being, retried.
	LastError string
}

// Request describes what to restore, and where.
type Request struct {
	JobUID  types.UID
	Members *members.Connector
	Cluster *unstructured.Unstructured
	Source  location.Source
	Prefix  string
	// FromPrefix is where the snapshot has the keys, if not below Prefix.
	FromPrefix string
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
	// Skip returns the prefixes, with both slashes, that a restore of all control planes leaves unchanged. It may be nil.
	Skip func(context.Context, artifact.Facts) ([]string, error)
	// Resumed is true if an earlier attempt may have written keys, so the work must not give up.
	Resumed bool
}

// Preview is what a verified snapshot would change.
type Preview struct {
	Verified verifier.Verified
	Facts    artifact.Facts
	Scope    checkpoint.Scope
	// Warnings are about the result of the restore.
	Warnings []string
	// Remainder is what an undelete does not bring back.
	Remainder checkpoint.Remainder
	// Member is the member that was queried, and Revision its revision.
	Member   string
	Revision int64
}

// ErrNothingWritten wraps an error that ended the write before it changed any key.
var ErrNothingWritten = errors.New("no key was written")

// Preview verifies the source and compares it with the live keys. It changes nothing.
func (r *Runner) Preview(ctx context.Context, req Request) (preview *Preview, err error) {
	c := &connection{runner: r, request: req, report: func(error) {}}
	err = c.open(ctx, func(opened *verifier.OpenSnapshot, s *Syncer) error {
		return c.retry(ctx, always, func(space etcd.KeySpace) (err error) {
			preview, err = c.compare(ctx, space, opened, s)
			return err
		})
	})
	return preview, err
}

// Run verifies and compares, waits for StartWriting, and writes. The snapshot stays open while failures of etcd are retried. It calls
// changed whenever the job's Progress has changed.
func (r *Runner) Run(ctx context.Context, req Request, changed func()) (*checkpoint.WriteResult, error) {
	t := &task{begin: make(chan struct{}), recheck: make(chan struct{})}
	r.setTask(req.JobUID, t)
	defer r.setTask(req.JobUID, nil)
	update := func(change func()) {
		r.mu.Lock()
		change()
		r.mu.Unlock()
		changed()
	}
	c := &connection{runner: r, request: req, report: func(err error) { update(func() { t.LastError = status.Brief(err.Error()) }) }}
	var written *checkpoint.WriteResult
	err := c.open(ctx, func(opened *verifier.OpenSnapshot, s *Syncer) error {
		err := c.retry(ctx, c.firstAttempt, func(space etcd.KeySpace) error {
			found, err := c.compare(ctx, space, opened, s)
			if err == nil && found.Scope.Reason != "" {
				return fault.Terminalf(found.Scope.Reason, "%s", found.Scope.Message)
			}
			return err
		})
		if err != nil {
			return err
		}
		update(func() { t.Loaded, t.LastError = true, "" })
		warnings, err := c.awaitStart(ctx, t, s, func(planned *checkpoint.PlannedWrites) {
			update(func() {
				t.Rechecked = true
				t.PlannedWrites = planned
				t.LastError = ""
			})
		})
		if err != nil {
			return err
		}
		if written, err = c.write(ctx, s); err == nil {
			written.Warnings = append(warnings, s.warnings...)
		}
		return err
	})
	return written, err
}

func (r *Runner) setTask(job types.UID, t *task) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tasks == nil {
		r.tasks = map[types.UID]*task{}
	}
	if r.tasks[job] = t; t == nil {
		delete(r.tasks, job)
	}
}

// Progress returns the state of a job's work.
func (r *Runner) Progress(job types.UID) Progress {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.tasks[job]; t != nil {
		return t.Progress
	}
	return Progress{}
}

// StartWriting lets a job's Run proceed to the writes.
func (r *Runner) StartWriting(job types.UID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.tasks[job]; t != nil && t.Loaded && !t.Writing {
		t.Writing = true
		close(t.begin)
	}
}

func always() bool { return true }

func (c *connection) firstAttempt() bool { return !c.request.Resumed }

// open checks that etcd has a quorum, and only then downloads the snapshot.
func (c *connection) open(ctx context.Context, do func(*verifier.OpenSnapshot, *Syncer) error) (err error) {
	defer c.close()
	req := c.request
	err = c.retry(ctx, c.firstAttempt, func(space etcd.KeySpace) error {
		for _, err := range space.Range(ctx, []byte(req.Prefix), []byte(req.Prefix+"\x00")) {
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	c.close() // the download may take long, and the comparison needs current sizes and alarms
	c.host = ""
	opened, err := c.runner.Opener.Open(ctx, req.Cluster.GetNamespace(), req.Source, cmp.Or(req.FromPrefix, req.Prefix))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, opened.Close()) }()
	s := New(nil, opened.Keys, req.Prefix)
	if req.FromPrefix != "" {
		s.move(&opened.Facts, req.FromPrefix)
	}
	if req.Skip != nil {
		if s.skipped, err = req.Skip(ctx, opened.Facts); err != nil {
			return err
		}
	}
	if err := s.limitTo(req.Selection); err != nil {
		return err
	}
	s.findControlPlanes(opened.Facts.Kubernetes)
	return do(opened, s)
}

func (c *connection) compare(ctx context.Context, space etcd.KeySpace, opened *verifier.OpenSnapshot, s *Syncer) (*Preview, error) {
	s.space = space
	part, err := c.inspect(ctx, s)
	if err != nil {
		return nil, err
	}
	found, err := s.Compare(ctx)
	if err != nil {
		return nil, err
	}
	quota, err := c.quota(ctx)
	if err != nil {
		return nil, err
	}
	req := c.request
	scope := scopeOf(found, limits{
		prefix: cmp.Or(req.FromPrefix, req.Prefix), keys: opened.Keys.Keys, alarms: opened.Facts.Alarms, size: c.health.size, quota: quota,
		keepRunning: req.KeepRunning, scaledDown: req.ScaledDown, selection: part.Refusal, undelete: req.Selection.Undeletes(),
	})
	scope.Needs, scope.UnlistedNeeds = part.Needs, part.UnlistedNeeds
	if reason, message := c.health.alarm(); reason != "" {
		scope.Reason, scope.Message = reason, message
	}
	return &Preview{
		Verified: opened.Verified, Facts: opened.Facts, Member: c.host, Revision: c.health.revision, Scope: scope, Warnings: part.Warnings,
		Remainder: part.Remainder,
	}, nil
}

// write repeats the whole write after each failure: keys that are already restored no longer differ.
func (c *connection) write(ctx context.Context, s *Syncer) (*checkpoint.WriteResult, error) {
	written, began := &checkpoint.WriteResult{}, time.Now()
	target := actionlog.Object("EtcdCluster", c.request.Cluster)
	actionlog.Log(ctx, actionlog.WriteKeys, target, fmt.Sprintf("writing the keys below %s in %s", c.request.Prefix, target))
	untouched := func() bool { return c.firstAttempt() && !s.touched }
	err := c.retry(ctx, untouched, func(space etcd.KeySpace) error {
		s.space = space
		done, err := s.Write(ctx, c.request.KeepRunning)
		written.Keys += done.Sum()
		return err
	})
	switch {
	case err != nil && ctx.Err() == nil && untouched():
		return nil, fmt.Errorf("%w: %w", ErrNothingWritten, err)
	case err != nil:
		return nil, err
	}
	written.At, written.Milliseconds = metav1.Now(), time.Since(began).Milliseconds()
	if c.request.KeepRunning {
		if later, err := s.Compare(ctx); err == nil { // only a count for the message: the restore is complete either way
			written.ChangedSince = later.Sum()
		}
	}
	return written, nil
}

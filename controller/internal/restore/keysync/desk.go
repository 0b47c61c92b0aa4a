package keysync

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Openings gives the keys of proven snapshots.
type Openings interface {
	Open(ctx context.Context, namespace string, source location.Source, prefix string) (*verifier.Opened, error)
}

// Desk is where a process has its write-backs: the snapshots that are at hand, each until its keys may be written and are.
type Desk struct {
	Openings  Openings
	DialSpace func(etcd.Target) (etcd.Space, error)
	// Patience is how long etcd may be unavailable before a restore that has written nothing fails; 0 means 30 seconds.
	Patience time.Duration

	mu     sync.Mutex
	orders map[types.UID]*ticket
}

type ticket struct {
	Stage
	begin chan struct{}
}

// Stage is how far the work of one job has come in this process.
type Stage struct {
	// Loaded reports that writing can begin at once, and Writing that it has begun.
	Loaded, Writing bool
	// Trouble is the last error that was, or is being, retried.
	Trouble string
}

// Order is what is set back, and where.
type Order struct {
	Job     types.UID
	Members *members.Asker
	Cluster *unstructured.Unstructured
	Source  location.Source
	Prefix  string
	// QuotaBytes of the cluster's database.
	QuotaBytes int64
	// Watched tells that API servers run while the keys are written.
	Watched bool
	// Paused are the prefixes of those that do not. Any other must not be there.
	Paused []string
	// Skip returns the prefixes, with both slashes, that a restore of all control planes leaves unchanged. It may be nil.
	Skip func(context.Context, artifact.Facts) ([]string, error)
	// Resumed reports that an earlier attempt may have written keys, so the work must not give up.
	Resumed bool
}

// Examined is what a proven snapshot would change.
type Examined struct {
	Proof verifier.Verified
	Facts artifact.Facts
	Scope checkpoint.Scope
	// Member answered, at that revision.
	Member   string
	Revision int64
}

// ErrNothingWritten wraps an error that ended the write before it changed any key.
var ErrNothingWritten = errors.New("no key was written")

// Examine verifies the source and compares it with the live keys. It changes nothing.
func (d *Desk) Examine(ctx context.Context, o Order) (e *Examined, err error) {
	c := &connection{desk: d, order: o, report: func(error) {}}
	err = c.open(ctx, func(opened *verifier.Opened, w *Writeback) error {
		return c.retry(ctx, always, func(space etcd.Space) (err error) {
			e, err = c.compare(ctx, space, opened, w)
			return err
		})
	})
	return e, err
}

// Work verifies and compares, waits for Begin, and writes. The snapshot stays open while failures of etcd are retried.
// It calls changed whenever the job's Stage has changed.
func (d *Desk) Work(ctx context.Context, o Order, changed func()) (*checkpoint.Written, error) {
	t := &ticket{begin: make(chan struct{})}
	d.put(o.Job, t)
	defer d.put(o.Job, nil)
	update := func(change func()) {
		d.mu.Lock()
		change()
		d.mu.Unlock()
		changed()
	}
	c := &connection{desk: d, order: o, report: func(err error) { update(func() { t.Trouble = status.Brief(err.Error()) }) }}
	var written *checkpoint.Written
	err := c.open(ctx, func(opened *verifier.Opened, w *Writeback) error {
		err := c.retry(ctx, c.fresh, func(space etcd.Space) error {
			found, err := c.compare(ctx, space, opened, w)
			if err == nil && found.Scope.Reason != "" {
				return unfit(found.Scope)
			}
			return err
		})
		if err != nil {
			return err
		}
		update(func() { t.Loaded, t.Trouble = true, "" })
		select {
		case <-t.begin:
		case <-ctx.Done():
			return ctx.Err()
		}
		written, err = c.write(ctx, w)
		return err
	})
	return written, err
}

func (d *Desk) put(job types.UID, t *ticket) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.orders == nil {
		d.orders = map[types.UID]*ticket{}
	}
	if d.orders[job] = t; t == nil {
		delete(d.orders, job)
	}
}

// Stage returns how far a job's work has come.
func (d *Desk) Stage(job types.UID) Stage {
	d.mu.Lock()
	defer d.mu.Unlock()
	if t := d.orders[job]; t != nil {
		return t.Stage
	}
	return Stage{}
}

// Begin lets a job write.
func (d *Desk) Begin(job types.UID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if t := d.orders[job]; t != nil && t.Loaded && !t.Writing {
		t.Writing = true
		close(t.begin)
	}
}

func always() bool { return true }

func (c *connection) fresh() bool { return !c.order.Resumed }

// open checks that etcd has a quorum, and only then downloads the snapshot.
func (c *connection) open(ctx context.Context, do func(*verifier.Opened, *Writeback) error) (err error) {
	defer c.close()
	o := c.order
	err = c.retry(ctx, c.fresh, func(space etcd.Space) error {
		for _, err := range space.Range(ctx, []byte(o.Prefix), []byte(o.Prefix+"\x00")) {
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	c.close() // the download may take long, and the comparison needs current sizes and alarms
	c.host = ""
	opened, err := c.desk.Openings.Open(ctx, o.Cluster.GetNamespace(), o.Source, o.Prefix)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, opened.Close()) }()
	w := New(nil, opened.Keys, o.Prefix)
	if o.Skip != nil {
		if w.skipped, err = o.Skip(ctx, opened.Facts); err != nil {
			return err
		}
	}
	return do(opened, w)
}

func (c *connection) compare(ctx context.Context, space etcd.Space, opened *verifier.Opened, w *Writeback) (*Examined, error) {
	w.space = space
	found, err := w.Compare(ctx)
	if err != nil {
		return nil, err
	}
	quota, err := c.quota(ctx)
	if err != nil {
		return nil, err
	}
	o := c.order
	scope := scopeOf(found, limits{
		prefix: o.Prefix, keys: opened.Keys.Keys, alarms: opened.Facts.Alarms, size: c.health.size, quota: quota,
		watched: o.Watched, paused: o.Paused,
	})
	if reason, message := c.health.alarm(); reason != "" {
		scope.Reason, scope.Message = reason, message
	}
	return &Examined{Proof: opened.Proof, Facts: opened.Facts, Member: c.host, Revision: c.health.revision, Scope: scope}, nil
}

// write repeats the whole write after each failure: keys that are already restored no longer differ.
func (c *connection) write(ctx context.Context, w *Writeback) (*checkpoint.Written, error) {
	written, began := &checkpoint.Written{}, time.Now()
	untouched := func() bool { return c.fresh() && !w.touched }
	err := c.retry(ctx, untouched, func(space etcd.Space) error {
		w.space = space
		done, err := w.Write(ctx, c.order.Watched)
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
	if c.order.Watched {
		if later, err := w.Compare(ctx); err == nil { // only a count for the message: the restore is complete either way
			written.ChangedSince = later.Sum()
		}
	}
	return written, nil
}

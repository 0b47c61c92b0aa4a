package keysync

import (
	"bytes"
	"context"
	"errors"

	"golang.org/x/sync/errgroup"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
)

// attachView gives the Syncer a view. The view stays with the open snapshot, so the job's later steps need not read
// etcd again. An undelete reads too few keys to need one.
func (c *connection) attachView(ctx context.Context, opened *verifier.OpenSnapshot, s *Syncer) error {
	if c.runner.DialWatch == nil || c.request.Selection.Undeletes() {
		return nil
	}

	cluster := string(c.request.Cluster.GetUID())
	if kept, ok := opened.Attached.(*liveView); ok {
		kept.resume(c.request.Selection)
		_, _, closedBy := kept.state()
		// A new view would overflow as well.
		worthKeeping := closedBy == nil || errors.Is(closedBy, errTooManyDifferences)
		if worthKeeping && kept.cluster == cluster {
			s.view = kept
			return nil
		}
		_ = kept.Close()
	}

	s.view = &liveView{
		snapshot:      s.snapshot,
		prefix:        s.prefix,
		log:           log.FromContext(ctx),
		cluster:       cluster,
		allViewsBytes: &c.runner.allViewsBytes,
		inspected:     map[string]pastInspection{},
		selection:     c.request.Selection,
		differences:   map[string]difference{},
		changed:       make(chan struct{}),
	}
	opened.Attached = s.view

	// The watch starts first, so that it delivers whatever is written during the read.
	if err := c.startView(ctx, s.view); err != nil {
		s.view.closeFor(err)
		return nil
	}
	err := s.view.readDifferences(ctx, s.space)
	if err == nil || !s.view.isOpen() {
		return nil //nolint:nilerr // the restore continues without the view
	}
	_ = s.view.Close()
	return err
}

func (c *connection) startView(ctx context.Context, view *liveView) error {
	// A view only saves time, and the control plane may be stopped. So it neither waits for space nor preempts other tasks.
	withoutWaiting, cancel := context.WithCancel(ctx)
	cancel()
	const reservedLater = 0
	space, err := c.runner.Workspace(withoutWaiting, reservedLater)
	if err != nil {
		return err
	}
	if view.values, err = newValueFile(space); err != nil {
		return err
	}
	return view.follow(ctx, c.dialWatch)
}

func (c *connection) dialWatch(ctx context.Context) (*watch.Member, error) {
	target, err := rootTarget(ctx, c.request.Members, c.request.Cluster, c.host)
	if err != nil {
		return nil, err
	}
	return c.runner.DialWatch(ctx, target)
}

// readDifferences compares all live keys with the snapshot. A member whose database exceeds its memory waits for its
// disk at each key, so the two halves are read at the same time. More readers would need too much of that memory.
func (v *liveView) readDifferences(ctx context.Context, space etcd.KeySpace) error {
	all := prefixSpan(v.prefix)
	halves := []span{all}
	if middle := v.snapshot.Middle(); middle != nil {
		halves = []span{{from: all.from, to: middle}, {from: middle, to: all.to}}
	}

	group, ctx := errgroup.WithContext(ctx)
	for _, keys := range halves {
		group.Go(func() error { return v.readDifferencesIn(ctx, readAhead{KeySpace: space}, keys) })
	}
	return group.Wait()
}

func (v *liveView) readDifferencesIn(ctx context.Context, space etcd.KeySpace, keys span) error {
	for pair, err := range keyspace.Join(v.snapshot.Range(keys.from, keys.to), readEtcd(ctx, space, keys)) {
		if err != nil {
			return err
		}
		d, differs, err := differenceOf(pair)
		if err == nil && differs {
			err = v.recordRead(d)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// differenceOf compares the snapshot's entry of a key with its live entry.
func differenceOf(pair keyspace.Change) (d difference, differs bool, err error) {
	d.KeyValue = etcd.KeyValue{Key: bytes.Clone(pair.Key), Leased: pair.Now.Leased, Revision: pair.Now.Revision}
	if pair.Verdict == keyspace.Appears {
		d.missing = true
		return d, true, nil
	}

	if d.Value, err = pair.Now.Value(); err != nil {
		return d, false, err
	}
	if pair.Verdict == keyspace.Vanishes || pair.Then.Leased != pair.Now.Leased {
		return d, true, nil
	}
	equal, err := keyspace.SameValue(pair.Then, pair.Now)
	return d, !equal, err
}

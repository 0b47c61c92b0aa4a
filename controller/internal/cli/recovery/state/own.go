package state

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// lastState is the choice for a control plane about whose state the user has said nothing.
var lastState = Choice{Target: changelog.Target{Latest: true}}

// readOwnStates reads the state of each control plane that may return by a live restore. The state of an etcd that
// keeps running becomes the newest of these, for its recovery document.
func (r Reader) readOwnStates(ctx context.Context, s *State) error {
	if !s.request.KeepsRunning {
		r.Patience = 0
	}
	for _, c := range s.Records {
		if c.Unnamed {
			continue
		}
		live := kamaji.WholeControlPlane()
		exists, err := GetIfExists(ctx, r.Client, c.Name(), live)
		if err != nil {
			return err
		}
		own := s.ownState(c.Listed, s.choiceFor(c, live.GetUID()))
		s.completeDeletion(c, own)
		if err := r.readOwn(ctx, s, c, own, exists); err != nil {
			c.Obstacle = command.Explain(err)
			c.Options = own.Options
		}

		if !s.request.KeepsRunning || s.VerdictOf(c) != Alone {
			continue
		}
		if s.Snapshot == nil || own.RecoveredTime().After(s.RecoveredTime()) {
			s.Snapshot = own.Snapshot
			s.Position = own.Position
			s.Document = own.Document
			s.DocumentSource = own.DocumentSource
		}
	}
	return ctx.Err()
}

// choiceFor returns the state that the flags name for a control plane, or else what the last run has chosen for the
// existing one.
func (s *State) choiceFor(c *Record, existing types.UID) Choice {
	if choice, named := s.request.Choices[Subject(s.request.Etcd, c.Name())]; named {
		c.Chosen = true
		return choice
	}
	if s.request.KeepsRunning && s.request.given() {
		return s.request.Choice
	}
	if job := s.lastLiveJob(existing); job != nil {
		c.Chosen = true
		c.LiveJob = job.Name
		if choice, err := NoteOf(job).Child.Choice(); err == nil && choice.given() {
			return choice
		}
	}
	if s.request.To == ToSnapshot {
		return Choice{To: ToSnapshot}
	}
	return lastState
}

// completeDeletion adds what the snapshots and the user's choice say about a control plane's deletion.
func (s *State) completeDeletion(c *Record, own *State) {
	if c.Deleted == nil && own.request.fixed() {
		// The etcd's state has a control plane of this name, but the user has named another time or Backup for it. For
		// example, it was recreated empty, and the user wants the previous one. It is then treated as deleted, so that
		// it gets that state by a live restore.
		c.Deleted = &Deleted{}
	}
	if c.Deleted != nil {
		c.Deleted.Restorable = own.Snapshot != nil
	}
	if s.request.ForChild && s.childHasOutlived(c) {
		c.Deleted.WithTenant = false
		c.Deleted.Intended = true
	}
}

// readOwn gives a deleted control plane its own state. An error is a question or a problem about only that one.
func (r Reader) readOwn(ctx context.Context, s *State, c *Record, own *State, exists bool) error {
	if s.VerdictOf(c) == LeftOut || own.Snapshot == nil {
		if written := s.reusedUntil(c); !written.IsZero() {
			s.Warnf("control plane %s is left out, but its key prefix was in use again until %s. "+
				"To use those data, create it with spec.dataStoreSchema %.80q",
				c.Name(), FormatSecond(written), c.Listed.DataStoreSchema)
		}
		return nil
	}
	if !s.acceptsRecreated(c, exists) {
		if err := r.checkNoPredecessor(ctx, own); err != nil {
			return err
		}
	}
	if c.Deleted == nil {
		return nil
	}

	loss := r.advanceOwn(ctx, own, c.Listed)
	if loss != nil && !s.toleratesLoss(c, own) {
		return loss
	}
	if err := r.adopt(ctx, s, c, own); err != nil {
		return err
	}
	if written := s.reusedUntil(c); !written.IsZero() && !own.request.fixed() {
		loss = own.errPassesOver(fmt.Errorf("its key prefix was in use again until %s, and its return would "+
			"overwrite that. To keep those data, leave it out, and create it with spec.dataStoreSchema %.80q",
			FormatSecond(written), c.Listed.DataStoreSchema))
	}
	if loss != nil && s.toleratesLoss(c, own) {
		s.Warnf("control plane %s: %v", c.Name(), withoutOffer(loss))
		return nil
	}
	return loss
}

// toleratesLoss reports whether a warning is enough if a control plane's last state lacks later writes. That is so if
// the user has accepted the loss, or has another question to answer first.
func (s *State) toleratesLoss(c *Record, own *State) bool {
	if s.request.KeepsRunning || own.request.fixed() {
		return false
	}
	return s.acceptsLostWrites(c) || s.VerdictOf(c) != Alone || s.HasQuestion()
}

// reusedUntil returns the last write to a deleted control plane's key prefix. A dying API server's do not count.
func (s *State) reusedUntil(c *Record) time.Time {
	if s.request.KeepsRunning || c.Deleted == nil || c.Deleted.logged == nil {
		return time.Time{}
	}
	written := s.changeOf(c.Listed.DataStoreSchema).written
	if !written.After(c.Deleted.logged.At.Add(dyingTime)) {
		return time.Time{}
	}
	return written
}

// checkNoPredecessor refuses to guess between control planes of one name. The last may be an empty replacement.
func (r Reader) checkNoPredecessor(ctx context.Context, own *State) error {
	r.Patience = 0
	until, _ := own.splitSnapshots()
	var times []string
	var predecessors []Option
	for _, loss := range goodstate.Choose(statesOf(until)).Lost {
		if loss.Recovered || loss.ControlPlane != own.controlPlane.String() {
			continue
		}
		listed := listingOf(until, loss)
		previous := own.ownState(listed, lastState)
		// The last state that can be read is offered in any case.
		_ = r.advanceOwn(ctx, previous, listed)
		flag, value := own.flagFor(previous.asChoice())
		predecessors = append(predecessors, Option{Purpose: UsePredecessor, Flag: flag, Value: value})
		times = append(times, FormatSecond(previous.RecoveredTime()))
	}
	if len(times) == 0 {
		return nil
	}
	// The last one has the newest data if a restore has given it those of its predecessor, so it comes first.
	own.offer(UseSuccessor, Choice{To: ToLatest})
	own.Options = append(own.Options, predecessors...)
	return fmt.Errorf("it may be an empty replacement: a previous control plane of this name was deleted, "+
		"with data of %s. Choose the last one if those data were restored into it, and otherwise the previous one",
		strings.Join(times, ", and another with data of "))
}

// listingOf returns the entry of a lost control plane in its last good snapshot.
func listingOf(snapshots []*importer.Item, loss goodstate.Loss) backupstrategy.ManifestControlPlane {
	listed := snapshotOfState(snapshots, loss.Last).ControlPlanes
	return listed[slices.IndexFunc(listed, func(cp backupstrategy.ManifestControlPlane) bool {
		return NameOf(cp).String() == loss.ControlPlane && goodstate.Intact(cp)
	})]
}

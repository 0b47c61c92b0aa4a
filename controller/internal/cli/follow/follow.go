// Package follow watches an operation until it ends, and prints each phase with its time.
package follow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// giveUpAfter is how long the object may be unreadable. All errors are retried, because a starting API server may even deny access.
const giveUpAfter = 5 * time.Minute

// ErrTimeout means that the wait has timed out. The operation continues.
var ErrTimeout = errors.New("timed out")

// Follower follows operations.
type Follower struct {
	Env    *command.Env
	Client client.WithWatch
	Hints  hint.Scope
	// Printf prints the phases.
	Printf func(format string, args ...any)
	// Timeout bounds each wait, unless it is zero.
	Timeout time.Duration
}

// Ended is the condition for a wait until the end of an operation.
func Ended(s kinds.State) bool { return s.Ended }

// Until follows an operation until its state satisfies done. It returns the last version that it saw, also with an error.
func (f Follower) Until(ctx context.Context, o client.Object, done func(kinds.State) bool) (client.Object, error) {
	if done(kinds.StateOf(o)) {
		return o, nil
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if f.Timeout > 0 {
		ctx, stop = context.WithTimeoutCause(ctx, f.Timeout, fmt.Errorf("%w after %s", ErrTimeout, f.Timeout))
		defer stop()
	}
	w := watcher{client: f.Client, target: o, updates: make(chan update)}
	go wait.NonSlidingUntilWithContext(ctx, w.readAndWatch, retryAfter)
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	r := &run{Follower: f, last: o, timeline: timeline{printf: f.Printf}}
	defer f.Env.ClearProgress()
	for r.observe(o); !done(kinds.StateOf(r.last)); {
		f.Env.Progressf("%s", r.timeline.progress(f.Env.Now()))
		select {
		case <-ctx.Done():
			return r.last, context.Cause(ctx)
		case <-ticker.C:
			r.timeline.tick(f.Env.Now())
		case u := <-w.updates:
			if err := r.apply(u); err != nil {
				return r.last, err
			}
		}
	}
	r.timeline.finish(f.Env.Now())
	return r.last, nil
}

// run is one call of Until.
type run struct {
	Follower
	last         client.Object
	timeline     timeline
	failingSince time.Time
}

func (r *run) apply(u update) error {
	switch now := r.Env.Now(); {
	case u.err == nil:
		if !r.failingSince.IsZero() {
			r.Env.Notef("Reconnected.\n")
		}
		r.failingSince = time.Time{}
		r.observe(u.object)
	case errors.Is(u.err, ErrDeleted):
		return u.err
	case r.failingSince.IsZero():
		r.failingSince = now
		r.Env.Notef("%s cannot read %s, retrying: %s\n", terminal.Yellow("warning:"), kinds.RefOf(r.last), command.Explain(u.err))
	case now.Sub(r.failingSince) >= giveUpAfter:
		return fmt.Errorf("could not read %s for %s: %w", kinds.RefOf(r.last), terminal.Duration(giveUpAfter), u.err)
	}
	return nil
}

func (r *run) observe(o client.Object) {
	r.last = o
	s := kinds.StateOf(o)
	if s.Ended {
		return
	}
	if s.Reason == "" {
		s.Message = "no controller has picked it up yet. Find the cause with: " + r.Hints.Plugin("why", kinds.RefOf(o).Arg())
	}
	r.timeline.observe(r.Env.Now(), phaseOf(o, s), s.Message)
}

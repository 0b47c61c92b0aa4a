// Package crash disturbs the controller binary at each of its writes to the API server and to S3, and compares the final state with that of
// an undisturbed run.
package crash

import (
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
)

// Mode is what happens at the n-th write.
type Mode string

// Kill performs the write and kills the controller before it gets the response. Lose performs the write and returns an error. Refuse
// returns an error without writing. KillBefore kills the controller without writing.
const (
	Kill       Mode = "kill"
	Lose       Mode = "lose"
	Refuse     Mode = "refuse"
	KillBefore Mode = "kill-before"
)

// Kills reports whether the mode kills the controller.
func (m Mode) Kills() bool { return m == Kill || m == KillBefore }

func (m Mode) skipsWrite() bool { return m == Refuse || m == KillBefore }

// errDisturbed is the response to a disturbed write.
var errDisturbed = errors.New("disturbed")

// Point identifies a write to disturb.
type Point = points.Point

// Journal lists the controller's writes to all targets in order. It ignores Events and the leader election Lease, which are safe to lose.
type Journal struct {
	mu     sync.Mutex
	writes []string
	at     Point
	left   int // until the nth
	mode   Mode
	kill   func()
	done   bool
	hooks  map[string]func()
	// finished has the namespaces of earlier runs.
	finished []string
}

// Arm clears the journal and sets the one write to disturb; the zero Point disturbs none. The modes that kill call kill.
func (j *Journal) Arm(at Point, mode Mode, kill func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.writes = nil
	j.at = at
	j.left = at.Nth
	j.mode = mode
	j.kill = kill
	j.done = false
}

// On calls f once, after the first write that has the prefix and before the controller gets the response.
func (j *Journal) On(prefix string, f func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.hooks = map[string]func(){prefix: f}
}

// Finish ignores all further writes to the Backups of a namespace. They outlive its run, and the controller of a later run updates them
// at any time if their strategy or its Secret has changed.
func (j *Journal) Finish(namespace string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.finished = append(j.finished, namespace)
}

// ignores reports whether a path is that of a Backup of a finished run.
func (j *Journal) ignores(path string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.ContainsFunc(j.finished, func(namespace string) bool {
		return strings.Contains(path, "/namespaces/"+namespace+"/backups/")
	})
}

// Writes lists the writes since Arm.
func (j *Journal) Writes() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return append([]string(nil), j.writes...)
}

// Disturbed reports whether the armed disturbance has happened.
func (j *Journal) Disturbed() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.done
}

// before returns an error if a write must not be performed.
func (j *Journal) before(write string) error {
	j.mu.Lock()
	mode := j.mode
	kill := j.kill
	targeted := !j.done && j.at.Write == write
	due := targeted && mode.skipsWrite() && j.left == 1
	j.done = j.done || due
	j.mu.Unlock()
	if !due {
		return nil
	}
	if mode.Kills() {
		kill()
	}
	return errDisturbed
}

// after records a completed write. It returns an error if the response must be lost.
func (j *Journal) after(write string) error {
	j.mu.Lock()
	j.writes = append(j.writes, write)
	if write == j.at.Write {
		j.left--
	}
	var hook, kill func()
	for prefix, f := range j.hooks {
		if strings.HasPrefix(write, prefix) {
			hook = f
			j.hooks = nil
		}
	}
	var err error
	targeted := !j.done && j.at.Write == write
	if targeted && !j.mode.skipsWrite() && j.left == 0 {
		err = errDisturbed
		j.done = true
		if j.mode.Kills() {
			kill = j.kill
		}
	}
	j.mu.Unlock()
	if hook != nil {
		hook()
	}
	if kill != nil {
		kill()
	}
	return err
}

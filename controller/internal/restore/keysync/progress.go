package keysync

import (
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Progress is the state of one job's work in this process.
type Progress struct {
	// Loaded is true once writing can begin.
	Loaded bool
	// Writing is true once writing has begun.
	Writing bool
	// Rechecking is true once Recheck was called.
	Rechecking bool
	// Rechecked is true once the check that Recheck asked for has passed.
	Rechecked bool
	// PlannedWrites is what that check has found to write beside running API servers, or nil.
	PlannedWrites *checkpoint.PlannedWrites
	// Revisions are those that the check has read.
	Revisions Revisions
	// LastError is the last error that was retried, or is being retried.
	LastError string
}

// task connects one call of Run with the reconciler, which follows and steers that call from another goroutine.
type task struct {
	// Progress is guarded by the mutex of the runner.
	Progress
	runner *Runner
	// changed is called after Run has changed the Progress.
	changed func()

	// StartWriting closes writeRequested, and Recheck closes recheckRequested.
	writeRequested   chan struct{}
	recheckRequested chan struct{}
}

// update changes the task's Progress under the lock, and then announces the change.
func (t *task) update(change func()) {
	t.runner.mu.Lock()
	change()
	t.runner.mu.Unlock()
	t.changed()
}

func (t *task) reportFailure(err error) {
	t.update(func() {
		t.LastError = status.Brief(err.Error())
	})
}

func (t *task) markLoaded() {
	t.update(func() {
		t.Loaded = true
		t.LastError = ""
	})
}

func (t *task) markRechecked(planned *checkpoint.PlannedWrites, revisions Revisions) {
	t.update(func() {
		t.Rechecked = true
		t.PlannedWrites = planned
		t.Revisions = revisions
		t.LastError = ""
	})
}

// addTask registers a new task for a job.
func (r *Runner) addTask(job types.UID, changed func()) *task {
	t := &task{
		runner:           r,
		changed:          changed,
		writeRequested:   make(chan struct{}),
		recheckRequested: make(chan struct{}),
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tasks == nil {
		r.tasks = map[types.UID]*task{}
	}
	r.tasks[job] = t
	return t
}

func (r *Runner) removeTask(job types.UID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.tasks, job)
}

// loadedTask returns the task of a job if it is ready to write, and otherwise nil. The caller must hold the lock.
func (r *Runner) loadedTask(job types.UID) *task {
	if t := r.tasks[job]; t != nil && t.Loaded {
		return t
	}
	return nil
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

// Recheck makes a job's Run inspect its selection once more. Progress.Rechecked reports that the check has passed.
// A refusal ends the Run.
func (r *Runner) Recheck(job types.UID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.loadedTask(job); t != nil && !t.Rechecking {
		t.Rechecking = true
		close(t.recheckRequested)
	}
}

// StartWriting lets a job's Run proceed to the writes.
func (r *Runner) StartWriting(job types.UID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.loadedTask(job); t != nil && !t.Writing {
		t.Writing = true
		close(t.writeRequested)
	}
}

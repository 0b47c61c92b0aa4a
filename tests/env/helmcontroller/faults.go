package helmcontroller

import (
	"context"
	"errors"
	"sync"

	"k8s.io/apimachinery/pkg/types"
)

// Stage is a point in a Helm action at which a fault can be injected.
type Stage string

const (
	// BeforeWrites: the release is marked pending and the HelmRelease Reconciling; no object is written yet.
	BeforeWrites Stage = "before-writes"
	// AfterWrites: every object is written; the release is not marked deployed yet.
	AfterWrites Stage = "after-writes"
)

// Point identifies a stage of a Helm action on one HelmRelease.
type Point struct {
	types.NamespacedName
	Action string // install, upgrade, rollback or uninstall
	Stage  Stage
}

// Fault is called at every point of every action. It can delay the action by blocking, or fail it by returning an
// error.
type Fault func(ctx context.Context, at Point) error

// ErrInjected is the error of an action failed by FailNext.
var ErrInjected = errors.New("fault injected by the test environment")

// Inject adds a fault and returns a function that removes it.
func (c *Controller) Inject(f Fault) (remove func()) { return c.faults.Inject(f) }

// FailNext makes the next n actions of that name fail at a stage.
func (c *Controller) FailNext(namespace, name, action string, stage Stage, n int) {
	want := Point{Namespace: namespace, Name: name, Action: action, Stage: stage}
	var mu sync.Mutex
	c.Inject(func(_ context.Context, at Point) error {
		mu.Lock()
		defer mu.Unlock()
		if at != want || n == 0 {
			return nil
		}
		n--
		return ErrInjected
	})
}

// Hold blocks the next action of a HelmRelease before its first write. entered is closed when it gets there, and
// release unblocks it.
func (c *Controller) Hold(namespace, name string) (entered <-chan struct{}, release func()) {
	return c.faults.Hold(func(at Point) bool {
		return at.Namespace == namespace && at.Name == name && at.Stage == BeforeWrites
	})
}

// Package faults injects faults into the fakes at defined points.
package faults

import (
	"context"
	"slices"
	"sync"
)

// Set holds the active faults of one fake. The zero value is empty.
type Set[P any] struct {
	mu     sync.Mutex
	active []*func(context.Context, P) error
}

// Inject adds a fault that is called at every point, and returns a function that removes it. The fault can delay the
// fake by blocking, or fail it by returning an error.
func (s *Set[P]) Inject(f func(ctx context.Context, at P) error) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active = append(s.active, &f)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.active = slices.DeleteFunc(s.active, func(other *func(context.Context, P) error) bool { return other == &f })
	}
}

// Hold blocks the fake at matching points. entered is closed when it reaches one, and release unblocks it.
func (s *Set[P]) Hold(here func(P) bool) (entered <-chan struct{}, release func()) {
	in := make(chan struct{})
	out := make(chan struct{})
	var enter, leave sync.Once
	remove := s.Inject(func(ctx context.Context, at P) error {
		if !here(at) {
			return nil
		}
		enter.Do(func() { close(in) })
		select {
		case <-out:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return in, func() { leave.Do(func() { remove(); close(out) }) }
}

// Strike runs the active faults. The fake calls it at each point.
func (s *Set[P]) Strike(ctx context.Context, at P) error {
	s.mu.Lock()
	active := slices.Clone(s.active)
	s.mu.Unlock()
	for _, f := range active {
		if err := (*f)(ctx, at); err != nil {
			return err
		}
	}
	return nil
}

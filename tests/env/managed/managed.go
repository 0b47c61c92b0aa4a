// Package managed runs the controller managers of the fakes.
package managed

import (
	"context"

	ctrl "sigs.k8s.io/controller-runtime"
)

// Run starts a manager and returns once its caches have synced. The manager runs until ctx is cancelled. done is closed
// when it has stopped, even after an error.
func Run(ctx context.Context, m ctrl.Manager) (done <-chan struct{}, err error) {
	failed := make(chan error, 1)
	ended := make(chan struct{})
	synced := make(chan struct{})
	go func() {
		defer close(ended)
		failed <- m.Start(ctx)
	}()
	go func() {
		m.GetCache().WaitForCacheSync(ctx)
		close(synced)
	}()
	select {
	case err := <-failed:
		return ended, err
	case <-synced:
		return ended, nil
	}
}

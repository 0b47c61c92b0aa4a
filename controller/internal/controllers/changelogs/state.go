package changelogs

import (
	"context"

	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

// readState reads the state of an application's change log. If there is no ConfigMap, the state is empty.
func (r *Reconciler) readState(
	ctx context.Context, reader client.Reader, key client.ObjectKey,
) (state changelogstate.State, found bool, err error) {
	return changelogstate.Get(ctx, reader, r.Namespace, key.Namespace, key.Name)
}

// saveState writes the assignment and the ledger, and makes the saved state the observed state of the reconcile.
func (r *Reconciler) saveState(ctx context.Context, e *observedEtcd, state changelogstate.State) error {
	saved, err := changelogstate.Save(ctx, r.Client, state)
	if err != nil {
		return err
	}
	e.state = saved
	return nil
}

// updateLedger reads the current state, calls edit, and saves the state if edit reports a change. It does nothing if
// the state has no ConfigMap. It starts again after a conflict, which happens if the writer moves the head in between.
func (r *Reconciler) updateLedger(
	ctx context.Context, key client.ObjectKey, edit func(*changelogstate.State) (changed bool),
) error {
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		state, found, err := r.readState(ctx, r.Uncached, key)
		if err != nil {
			return err
		}
		if !found {
			return nil
		}
		if changed := edit(&state); !changed {
			return nil
		}
		_, err = changelogstate.Save(ctx, r.Client, state)
		return err
	})
}

// hasHead reports whether a state still has the head of a log.
func hasHead(state *changelogstate.State, logID string) bool {
	_, known := state.Log(logID)
	return known
}

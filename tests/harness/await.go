package harness

import (
	"context"
	"fmt"
	"reflect"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Poll is the interval at which tests repeat a check that cannot use Await. A request costs the API server a few
// milliseconds, so shorter intervals slow down the tests that run in parallel.
const Poll = 250 * time.Millisecond

// Await watches the object of that name in the tenant's namespace, and reads each of its versions into o until done
// returns true. The object need not exist yet.
func (t *Tenant) Await(
	ctx context.Context, name string, o client.Object, timeout time.Duration, done func() bool,
) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	kind, err := t.Client.GroupVersionKindFor(o)
	if err != nil {
		return err
	}

	list, err := t.Client.Scheme().New(kind.GroupVersion().WithKind(kind.Kind + "List"))
	if err != nil {
		return err
	}
	for ctx.Err() == nil { // the API server ends each watch after some time
		w, err := t.Client.Watch(ctx, list.(client.ObjectList), client.InNamespace(t.Namespace),
			client.MatchingFields{"metadata.name": name})
		if err != nil {
			return err
		}
		reached, err := follow(w, o, done)
		// A busy API server times out if its cache is behind, and asks for a retry.
		failed := err != nil && !apierrors.IsTimeout(err)
		if reached || failed {
			return err
		}
	}
	return fmt.Errorf("waiting for %s %s/%s: %w", kind.Kind, t.Namespace, name, ctx.Err())
}

func follow(w watch.Interface, o client.Object, done func() bool) (bool, error) {
	defer w.Stop()
	for e := range w.ResultChan() {
		switch e.Type {
		case watch.Error:
			return false, apierrors.FromObject(e.Object)
		case watch.Added, watch.Modified:
			reflect.ValueOf(o).Elem().Set(reflect.ValueOf(e.Object).Elem())
			if done() {
				return true, nil
			}
		}
	}
	return false, nil
}

package why

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// get reads an object in the explanation's namespace, and notes a failure.
func (w *walker) get(ctx context.Context, name string, object client.Object) error {
	if !backupsv1alpha1.PossibleName(name) {
		return fmt.Errorf("%q is not the name of an object", name)
	}
	return w.getByKey(ctx, client.ObjectKey{Namespace: w.Hints.Namespace, Name: name}, object)
}

// getByKey reads an object in any namespace, and notes a failure.
func (w *walker) getByKey(ctx context.Context, key client.ObjectKey, object client.Object) error {
	err := w.Reader.Get(ctx, key, object)
	w.noteReadError(err)
	return err
}

// listMatching returns the objects that match, and notes a failure. A nil match selects all objects. It lists the
// explanation's namespace, unless an option names another.
func listMatching[T client.Object](
	ctx context.Context, w *walker, empty client.ObjectList, match func(T) bool, opts ...client.ListOption,
) ([]T, error) {
	var found []T
	keepIfMatching := func(object T) {
		if match == nil || match(object) {
			found = append(found, object.DeepCopyObject().(T))
		}
	}
	opts = append([]client.ListOption{client.InNamespace(w.Hints.Namespace)}, opts...)
	err := command.Each(ctx, w.Reader, empty, keepIfMatching, opts...)
	w.noteReadError(err)
	return found, err
}

// withLabel returns the options that select the objects in a namespace by one label.
func withLabel(namespace, key, value string) []client.ListOption {
	return []client.ListOption{client.InNamespace(namespace), client.MatchingLabels{key: value}}
}

// noteReadError notes a failed read for the explanation. err may be nil. An object or a kind that does not exist is not
// a failure.
func (w *walker) noteReadError(err error) {
	if err == nil {
		return
	}
	if permission := command.MissingPermission(err); permission != "" {
		w.noteMissingPermission(permission)
		return
	}
	doesNotExist := apierrors.IsNotFound(err) || meta.IsNoMatchError(err)
	if !doesNotExist {
		w.noteUnreadable(err.Error())
	}
}

func (w *walker) noteMissingPermission(permission string) {
	w.noteUnreadable("you lack the RBAC permission to " + permission)
}

func (w *walker) noteUnreadable(line string) {
	if !slices.Contains(w.unreadable, line) {
		w.unreadable = append(w.unreadable, line)
	}
}

// newestOf returns the object that was created last. It returns nil for an empty list.
func newestOf[T client.Object](objects []T) T {
	if len(objects) == 0 {
		var none T
		return none
	}
	return slices.MaxFunc(objects, func(a, b T) int {
		return a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time)
	})
}

// lastWarning describes the newest Warning event of an object, or returns "".
func (w *walker) lastWarning(ctx context.Context, object client.Object) string {
	events, _ := listMatching[*corev1.Event](ctx, w, &corev1.EventList{}, nil,
		client.InNamespace(object.GetNamespace()),
		client.MatchingFields{"involvedObject.uid": string(object.GetUID()), "type": corev1.EventTypeWarning},
	)
	event := newestOf(events)
	if event == nil {
		return ""
	}
	return "event " + event.Reason + ": " + redact(event.Message)
}

package follow

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

const (
	// watchFor bounds one watch, so that a connection that died silently is noticed.
	watchFor = time.Minute
	// retryAfter is the least time between two reads. It is also the polling interval for a user who may get the
	// object, but not watch it.
	retryAfter = time.Second
)

// ErrDeleted means that the object was deleted before its operation had ended.
var ErrDeleted = errors.New("deleted")

// update is a version of the object, or the reason why it could not be read.
type update struct {
	object client.Object
	err    error
}

// watcher sends the versions of one object to a channel. It identifies the object by its UID, so a new object of the
// same name means that the target was deleted.
type watcher struct {
	client  client.WithWatch
	target  client.Object
	updates chan update
}

// readAndWatch reads the object, and then sends updates until one watch ends. The caller repeats it. Each watch starts
// from a fresh read, so its resource version cannot have expired.
func (w watcher) readAndWatch(ctx context.Context) {
	// The timeout applies only to the requests. send uses ctx, so that it still delivers a result after the timeout.
	requestCtx, cancel := context.WithTimeout(ctx, watchFor)
	defer cancel()

	current, err := w.read(requestCtx)
	if err != nil {
		w.send(ctx, update{err: err})
		return
	}
	// Read the version first, because the receiver owns the object once it has been sent.
	version := current.GetResourceVersion()
	w.send(ctx, update{object: current})

	events, err := w.client.Watch(requestCtx, kinds.RefOf(w.target).Kind.NewList(),
		client.InNamespace(w.target.GetNamespace()),
		client.MatchingFields{"metadata.name": w.target.GetName()},
		&client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: version}},
	)
	if err != nil {
		// The caller repeats readAndWatch, so without a watch the object is polled.
		return
	}
	defer events.Stop()
	cancelStopOnTimeout := context.AfterFunc(requestCtx, events.Stop)
	defer cancelStopOnTimeout()

	w.forwardEvents(ctx, events)
}

// read returns the current version of the object, or ErrDeleted.
func (w watcher) read(ctx context.Context) (client.Object, error) {
	current := kinds.RefOf(w.target).Kind.New()
	err := w.client.Get(ctx, client.ObjectKeyFromObject(w.target), current)

	// A 404 without a Status is an "unexpected server error", and does not mean a deletion. It comes from a proxy, or
	// from an API server that does not serve the kind yet.
	if apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err) {
		return nil, ErrDeleted
	}
	if err != nil {
		return nil, err
	}
	if current.GetUID() != w.target.GetUID() {
		return nil, ErrDeleted
	}
	return current, nil
}

// forwardEvents sends an update for each event, until the watch ends or the object is deleted.
func (w watcher) forwardEvents(ctx context.Context, events watch.Interface) {
	for event := range events.ResultChan() {
		o, isObject := event.Object.(client.Object)
		if !isObject {
			// The event has an error, so the watch has failed.
			return
		}
		if o.GetUID() != w.target.GetUID() {
			continue
		}

		// The object in a deletion event is sent too, because it may have the operation's result.
		w.send(ctx, update{object: o})
		if event.Type == watch.Deleted {
			w.send(ctx, update{err: ErrDeleted})
			return
		}
	}
}

// send waits until the receiver takes an update, or the context ends.
func (w watcher) send(ctx context.Context, u update) {
	select {
	case w.updates <- u:
	case <-ctx.Done():
	}
}

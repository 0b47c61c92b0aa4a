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
	// retryAfter is the least time between two reads. It is also the polling interval for a user who may get, but not watch.
	retryAfter = time.Second
)

// ErrDeleted means that the object was deleted before it had ended.
var ErrDeleted = errors.New("deleted")

// update is a version of the object, or the reason why it could not be read.
type update struct {
	object client.Object
	err    error
}

// watcher reads one object, by UID.
type watcher struct {
	client  client.WithWatch
	target  client.Object
	updates chan update
}

// readAndWatch sends updates until one watch ends. Each starts from a fresh read, so no resource version can expire.
func (w watcher) readAndWatch(parent context.Context) {
	send := func(u update) {
		select {
		case w.updates <- u:
		case <-parent.Done():
		}
	}
	ctx, cancel := context.WithTimeout(parent, watchFor)
	defer cancel()
	kind := kinds.RefOf(w.target).Kind
	current := kind.New()
	switch err := w.client.Get(ctx, client.ObjectKeyFromObject(w.target), current); {
	// A 404 without a Status comes from a proxy, or from an API server that does not serve the kind yet.
	case apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err), err == nil && current.GetUID() != w.target.GetUID():
		send(update{err: ErrDeleted})
		return
	case err != nil:
		send(update{err: err})
		return
	}
	version := current.GetResourceVersion()
	send(update{object: current})
	events, err := w.client.Watch(ctx, kind.NewList(), client.InNamespace(w.target.GetNamespace()),
		client.MatchingFields{"metadata.name": w.target.GetName()}, &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: version}})
	if err != nil {
		return
	}
	defer events.Stop()
	defer context.AfterFunc(ctx, events.Stop)()
	for event := range events.ResultChan() {
		o, ok := event.Object.(client.Object)
		if !ok { // the watch has failed
			return
		}
		if o.GetUID() != w.target.GetUID() {
			continue
		}
		send(update{object: o})
		if event.Type == watch.Deleted {
			send(update{err: ErrDeleted})
			return
		}
	}
}

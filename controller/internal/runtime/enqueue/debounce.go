package enqueue

import (
	"context"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// StatusDelay merges the updates of a member and its Pod, of which a single start causes about ten.
const StatusDelay = time.Second

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// Debounce delays the requests that a handler enqueues for updates, so that those within the delay share one reconcile. Further updates
// do not extend the delay. Creations and deletions are not delayed.
func Debounce(delay time.Duration, h handler.EventHandler) handler.EventHandler {
	return debounced{h, delay}
}

type debounced struct {
	handler.EventHandler
	delay time.Duration
}

func (d debounced) Update(ctx context.Context, e event.UpdateEvent, q queue) {
	if e.ObjectOld.GetResourceVersion() != e.ObjectNew.GetResourceVersion() { // a resync keeps its low priority
		q = delayingQueue{q, d.delay}
	}
	d.EventHandler.Update(ctx, e, q)
}

type delayingQueue struct {
	queue
	delay time.Duration
}

func (q delayingQueue) Add(request reconcile.Request) { q.AddAfter(request, q.delay) }

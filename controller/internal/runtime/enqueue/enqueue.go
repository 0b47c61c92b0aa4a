// Package enqueue finds the objects to reconcile after an event of another object.
package enqueue

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// All returns a request for each object that a cache lists.
func All(ctx context.Context, cache client.Reader, list client.ObjectList, options ...client.ListOption) []reconcile.Request {
	return Matching(ctx, cache, list, func(client.Object) bool { return true }, options...)
}

// Matching returns a request for each listed object that matches. match gets the cache's own objects, and must not modify them. An error is
// only logged, because an event handler cannot be retried.
func Matching[T client.Object](
	ctx context.Context, cache client.Reader, list client.ObjectList, match func(T) bool, options ...client.ListOption,
) (requests []reconcile.Request) {
	err := cache.List(ctx, list, append(options, client.UnsafeDisableDeepCopy)...)
	if err == nil {
		err = meta.EachListItem(list, func(item runtime.Object) error {
			if o := item.(T); match(o) {
				requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(o)})
			}
			return nil
		})
	}
	if err != nil && ctx.Err() == nil {
		log.FromContext(ctx).Error(err, "cannot list the objects that an event concerns", "list", fmt.Sprintf("%T", list))
	}
	return requests
}

package command

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// PageSize is the number of objects in one response. It bounds the memory that a list takes.
const PageSize = 1000

// Each lists objects page by page, and calls visit for each. empty only selects the kind. To let a page be freed, visit must not keep
// the pointer.
func Each[T runtime.Object](ctx context.Context, r client.Reader, empty client.ObjectList, visit func(T), opts ...client.ListOption) error {
	for next := ""; ; {
		page := empty.DeepCopyObject().(client.ObjectList)
		if err := r.List(ctx, page, append([]client.ListOption{client.Limit(PageSize), client.Continue(next)}, opts...)...); err != nil {
			return err
		}
		err := meta.EachListItem(page, func(o runtime.Object) error {
			visit(o.(T))
			return nil
		})
		if next = page.GetContinue(); next == "" || err != nil {
			return err
		}
	}
}

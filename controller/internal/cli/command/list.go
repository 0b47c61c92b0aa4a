package command

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// PageSize is the number of objects in one response. It bounds the memory that a list takes.
const PageSize = 1000

// Each lists objects page by page, and calls visit for each object. emptyList only selects the kind. visit must not
// keep the pointer that it gets, because that would keep the whole page in memory.
func Each[T runtime.Object](
	ctx context.Context, r client.Reader, emptyList client.ObjectList, visit func(T), opts ...client.ListOption,
) error {
	continueToken := ""
	for {
		page := emptyList.DeepCopyObject().(client.ObjectList)
		pageOptions := append([]client.ListOption{client.Limit(PageSize), client.Continue(continueToken)}, opts...)
		if err := r.List(ctx, page, pageOptions...); err != nil {
			return err
		}

		err := meta.EachListItem(page, func(item runtime.Object) error {
			visit(item.(T))
			return nil
		})
		if err != nil {
			return err
		}

		continueToken = page.GetContinue()
		if continueToken == "" {
			return nil
		}
	}
}

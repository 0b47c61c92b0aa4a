package status

import (
	"context"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// WithoutSubresource returns a client whose status patches go to the main resource, together with labels and annotations, for kinds
// without a status subresource. If the installed CRD has one after all, the status is saved with a second patch.
func WithoutSubresource(c client.Client) client.Client { return mainResourceClient{c} }

type mainResourceClient struct{ client.Client }

// Status implements client.StatusClient.
func (t mainResourceClient) Status() client.SubResourceWriter {
	return mainResourceWriter{t.Client.Status(), t.Client}
}

type mainResourceWriter struct {
	client.SubResourceWriter
	client client.Client
}

// Patch implements client.SubResourceWriter.
func (w mainResourceWriter) Patch(ctx context.Context, o client.Object, patch client.Patch, opts ...client.SubResourcePatchOption) error {
	wanted, ok := o.DeepCopyObject().(client.Object)
	if err := w.client.Patch(ctx, o, patch); err != nil || !ok || sameStatus(wanted, o) {
		return err
	}
	wanted.SetResourceVersion(o.GetResourceVersion())
	return w.SubResourceWriter.Patch(ctx, wanted, client.MergeFrom(o), opts...)
}

func sameStatus(a, b client.Object) bool {
	one, err := runtime.DefaultUnstructuredConverter.ToUnstructured(a)
	other, err2 := runtime.DefaultUnstructuredConverter.ToUnstructured(b)
	return err == nil && err2 == nil && equality.Semantic.DeepEqual(one["status"], other["status"])
}

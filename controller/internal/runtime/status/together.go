package status

import (
	"context"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Together makes a client that patches status, labels and annotations in one go, as a kind without a status subresource wants it. Where the platform's definition has that
// subresource all the same, the status follows with a patch of its own.
func Together(c client.Client) client.Client { return together{c} }

type together struct{ client.Client }

// Status implements client.StatusClient.
func (t together) Status() client.SubResourceWriter {
	return togetherWriter{t.Client.Status(), t.Client}
}

type togetherWriter struct {
	client.SubResourceWriter
	client client.Client
}

// Patch implements client.SubResourceWriter.
func (w togetherWriter) Patch(ctx context.Context, o client.Object, patch client.Patch, options ...client.SubResourcePatchOption) error {
	wanted, ok := o.DeepCopyObject().(client.Object)
	if err := w.client.Patch(ctx, o, patch); err != nil || !ok || sameStatus(wanted, o) {
		return err
	}
	wanted.SetResourceVersion(o.GetResourceVersion())
	return w.SubResourceWriter.Patch(ctx, wanted, client.MergeFrom(o), options...)
}

func sameStatus(a, b client.Object) bool {
	one, err := runtime.DefaultUnstructuredConverter.ToUnstructured(a)
	other, err2 := runtime.DefaultUnstructuredConverter.ToUnstructured(b)
	return err == nil && err2 == nil && equality.Semantic.DeepEqual(one["status"], other["status"])
}

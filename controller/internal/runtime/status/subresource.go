package status

import (
	"context"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// WithoutSubresource returns a client for kinds that have no status subresource. Its status patches go to the main
// resource, so one patch also saves labels and annotations. If the installed CRD has one after all, the status is saved
// with a second patch.
func WithoutSubresource(c client.Client) client.Client { return mainResourceClient{c} }

type mainResourceClient struct{ client.Client }

// Status implements client.StatusClient.
func (c mainResourceClient) Status() client.SubResourceWriter {
	return mainResourceWriter{SubResourceWriter: c.Client.Status(), client: c.Client}
}

type mainResourceWriter struct {
	client.SubResourceWriter
	client client.Client
}

// Patch implements client.SubResourceWriter.
func (w mainResourceWriter) Patch(
	ctx context.Context, o client.Object, patch client.Patch, opts ...client.SubResourcePatchOption,
) error {
	wanted, ok := o.DeepCopyObject().(client.Object)
	if err := w.client.Patch(ctx, o, patch); err != nil {
		return err
	}
	if !ok || sameStatus(wanted, o) {
		return nil
	}

	// The API server has ignored the status, so the CRD has a status subresource.
	wanted.SetResourceVersion(o.GetResourceVersion())
	return w.SubResourceWriter.Patch(ctx, wanted, client.MergeFrom(o), opts...)
}

func sameStatus(a, b client.Object) bool {
	fieldsOfA, err := runtime.DefaultUnstructuredConverter.ToUnstructured(a)
	if err != nil {
		return false
	}
	fieldsOfB, err := runtime.DefaultUnstructuredConverter.ToUnstructured(b)
	if err != nil {
		return false
	}
	return equality.Semantic.DeepEqual(fieldsOfA["status"], fieldsOfB["status"])
}

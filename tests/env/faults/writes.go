package faults

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
)

// Write is a request that changes an object.
type Write struct {
	// Verb is create, update, patch or delete.
	Verb string
	// Subresource is empty for a write to the object itself.
	Subresource string
	Object      client.Object
	DryRun      bool
}

// InterceptWrites returns a client that calls intercept for each write, except for a server-side apply and a deletion
// of a collection. The request is sent only if intercept calls send.
func InterceptWrites(c client.WithWatch, intercept func(w Write, send func() error) error) client.WithWatch {
	write := func(verb, subresource string, o client.Object, dryRun []string, send func() error) error {
		return intercept(Write{Verb: verb, Subresource: subresource, Object: o, DryRun: len(dryRun) > 0}, send)
	}
	return interceptor.NewClient(c, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			dryRun := new(client.CreateOptions).ApplyOptions(opts).DryRun
			return write("create", "", o, dryRun, func() error { return c.Create(ctx, o, opts...) })
		},
		Update: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.UpdateOption) error {
			dryRun := new(client.UpdateOptions).ApplyOptions(opts).DryRun
			return write("update", "", o, dryRun, func() error { return c.Update(ctx, o, opts...) })
		},
		Patch: func(
			ctx context.Context, c client.WithWatch, o client.Object, patch client.Patch, opts ...client.PatchOption,
		) error {
			dryRun := new(client.PatchOptions).ApplyOptions(opts).DryRun
			return write("patch", "", o, dryRun, func() error { return c.Patch(ctx, o, patch, opts...) })
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			dryRun := new(client.DeleteOptions).ApplyOptions(opts).DryRun
			return write("delete", "", o, dryRun, func() error { return c.Delete(ctx, o, opts...) })
		},
		SubResourceCreate: func(
			ctx context.Context, c client.Client, sub string, o, body client.Object,
			opts ...client.SubResourceCreateOption,
		) error {
			dryRun := new(client.SubResourceCreateOptions).ApplyOptions(opts).DryRun
			return write("create", sub, o, dryRun, func() error { return c.SubResource(sub).Create(ctx, o, body, opts...) })
		},
		SubResourceUpdate: func(
			ctx context.Context, c client.Client, sub string, o client.Object, opts ...client.SubResourceUpdateOption,
		) error {
			dryRun := new(client.SubResourceUpdateOptions).ApplyOptions(opts).DryRun
			return write("update", sub, o, dryRun, func() error { return c.SubResource(sub).Update(ctx, o, opts...) })
		},
		SubResourcePatch: func(
			ctx context.Context, c client.Client, sub string, o client.Object, patch client.Patch,
			opts ...client.SubResourcePatchOption,
		) error {
			dryRun := new(client.SubResourcePatchOptions).ApplyOptions(opts).DryRun
			return write("patch", sub, o, dryRun, func() error { return c.SubResource(sub).Patch(ctx, o, patch, opts...) })
		},
	})
}

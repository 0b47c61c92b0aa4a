package actionlog

import (
	"context"
	"fmt"
	"slices"

	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
)

// Quiet logs a deletion at the debug level only. Use it for housekeeping that affects no tenant, and where the caller
// logs a more specific line. It does not change the request.
var Quiet client.DeleteOption = quiet{}

type quiet struct{}

// ApplyToDelete implements client.DeleteOption.
func (quiet) ApplyToDelete(*client.DeleteOptions) {}

// NewClient is a client.NewClientFunc. Its client logs each successful deletion and eviction, except for dry runs. It
// does not log DeleteAllOf, for which the controller has no RBAC permission.
func NewClient(config *rest.Config, options client.Options) (client.Client, error) {
	c, err := client.New(config, options)
	if err != nil {
		return nil, err
	}
	return loggingClient{c}, nil
}

type loggingClient struct{ client.Client }

// Delete implements client.Writer.
func (c loggingClient) Delete(ctx context.Context, o client.Object, opts ...client.DeleteOption) error {
	target := Object(c.kindOf(o), o) // the response may overwrite the object
	if err := c.Client.Delete(ctx, o, opts...); err != nil {
		return err
	}
	dryRun := len(new(client.DeleteOptions).ApplyOptions(opts).DryRun) > 0
	if dryRun {
		return nil
	}

	if slices.Contains(opts, Quiet) {
		log.FromContext(ctx).V(1).Info("deleted " + target)
	} else {
		Log(ctx, Delete, target, "deleted "+target)
	}
	return nil
}

// SubResource implements client.SubResourceClientConstructor.
func (c loggingClient) SubResource(name string) client.SubResourceClient {
	return evictionLogger{c.Client.SubResource(name)}
}

func (c loggingClient) kindOf(o client.Object) string {
	gvk, err := c.GroupVersionKindFor(o)
	if err != nil {
		return fmt.Sprintf("%T", o)
	}
	return gvk.Kind
}

type evictionLogger struct{ client.SubResourceClient }

// Create implements client.SubResourceWriter.
func (c evictionLogger) Create(
	ctx context.Context, o, subResource client.Object, opts ...client.SubResourceCreateOption,
) error {
	eviction, evicts := subResource.(*policyv1.Eviction)
	// An eviction can ask for a dry run in the options of the request, or in its own DeleteOptions.
	dryRun := len(new(client.SubResourceCreateOptions).ApplyOptions(opts).DryRun) > 0
	if evicts && eviction.DeleteOptions != nil {
		dryRun = dryRun || len(eviction.DeleteOptions.DryRun) > 0
	}
	target := Object("Pod", o)

	if err := c.SubResourceClient.Create(ctx, o, subResource, opts...); err != nil {
		return err
	}
	if evicts && !dryRun {
		Log(ctx, Evict, target, "evicted "+target)
	}
	return nil
}

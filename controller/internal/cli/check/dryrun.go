package check

import (
	"cmp"
	"context"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// impersonator returns a client that acts as another user.
type impersonator func(user string) (client.Client, error)

func newImpersonator(env *command.Env, own client.Client) impersonator {
	return func(user string) (client.Client, error) {
		config, err := env.RESTConfig()
		if err != nil {
			return nil, err
		}
		// A request has only one identity to impersonate, and the user's choice must not be replaced.
		if chosen := config.Impersonate.UserName; chosen != "" && chosen != user {
			return nil, skipError("needs to impersonate the controller, so run it without --as")
		}
		config.Impersonate = rest.ImpersonationConfig{UserName: user}
		config.WarningHandler = rest.NoWarnings{}
		return client.New(config, client.Options{Scheme: own.Scheme(), Mapper: own.RESTMapper()})
	}
}

// dryRunClient lets the plugin run the checks of the controller. It reads as the user, and stores nothing.
//
// It returns a skipError for a missing RBAC permission. The controller's checks would otherwise take the denial for a
// refusal by admission, or pass without having seen the object.
type dryRunClient struct {
	client.Client
	// controller makes the dry runs, because admission may treat the user's Pods differently.
	controller client.Client

	// The Nodes and volumes are listed only once for all etcds.
	nodes   sharedList[corev1.NodeList]
	volumes sharedList[corev1.PersistentVolumeList]
}

func (c *checker) newDryRunClient(controller *appsv1.Deployment) (*dryRunClient, error) {
	account := cmp.Or(controller.Spec.Template.Spec.ServiceAccountName, "default")
	writer, err := c.impersonate("system:serviceaccount:" + controller.Namespace + ":" + account)
	if err != nil {
		return nil, err
	}
	return &dryRunClient{Client: client.NewDryRunClient(c.Client), controller: writer}, nil
}

func (c *dryRunClient) Create(ctx context.Context, object client.Object, opts ...client.CreateOption) error {
	err := c.controller.Create(ctx, object, append(opts, client.DryRunAll)...)
	if _, isPod := object.(*corev1.Pod); isPod {
		return skipIfDenied(err)
	}
	return skipIfUserDenied(err)
}

func (c *dryRunClient) Patch(ctx context.Context, o client.Object, p client.Patch, opts ...client.PatchOption) error {
	return skipIfUserDenied(c.controller.Patch(ctx, o, p, append(opts, client.DryRunAll)...))
}

func (c *dryRunClient) Delete(ctx context.Context, o client.Object, opts ...client.DeleteOption) error {
	return skipIfUserDenied(c.controller.Delete(ctx, o, append(opts, client.DryRunAll)...))
}

func (c *dryRunClient) SubResource(name string) client.SubResourceClient {
	return dryRunSubResource{SubResourceClient: c.Client.SubResource(name), controller: c.controller.SubResource(name)}
}

// dryRunSubResource sends the patches of a subresource as the controller.
type dryRunSubResource struct {
	client.SubResourceClient
	controller client.SubResourceWriter
}

func (s dryRunSubResource) Patch(ctx context.Context, o client.Object, p client.Patch, opts ...client.SubResourcePatchOption) error {
	return skipIfUserDenied(s.controller.Patch(ctx, o, p, append(opts, client.DryRunAll)...))
}

func (c *dryRunClient) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	return skipIfDenied(c.Client.Get(ctx, key, o, opts...))
}

func (c *dryRunClient) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	read := func() error { return skipIfDenied(c.Client.List(ctx, list, opts...)) }
	switch list := list.(type) {
	case *corev1.NodeList:
		return c.nodes.fill(list, read)
	case *corev1.PersistentVolumeList:
		return c.volumes.fill(list, read)
	default:
		return read()
	}
}

// sharedList is a list that is read once. Its users share the items, and must not change them.
type sharedList[T any] struct {
	once sync.Once
	list T
	err  error
}

// fill sets list. Only the first call uses read, which must read into that list.
func (s *sharedList[T]) fill(list *T, read func() error) error {
	s.once.Do(func() {
		s.err = read()
		s.list = *list
	})
	*list = s.list
	return s.err
}

func skipIfDenied(err error) error {
	if permission := command.MissingPermission(err); permission != "" {
		return missingPermission(permission)
	}
	return err
}

// skipIfUserDenied passes on a permission that the controller lacks, because the checks turn that into a warning.
func skipIfUserDenied(err error) error {
	if preflight.LacksPermission(err) {
		return err
	}
	return skipIfDenied(err)
}

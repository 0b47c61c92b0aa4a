package helmcontroller

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"helm.sh/helm/v3/pkg/kube"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/cli-runtime/pkg/resource"
)

// clientOptions configures the writes of one action.
type clientOptions struct {
	serverSide bool // server-side apply with force instead of Helm 3's patches
	migrate    bool // the release was applied client-side, so migrate its managed fields first
	log        func(format string, args ...any)
	strike     func(Stage) error // fault injection point
	health     health
	ctx        context.Context // ends the waits, which get no context from Helm
}

// helmClient extends Helm's Kubernetes client with server-side apply, faster polling and fault injection.
type helmClient struct {
	*kube.Client
	opts clientOptions
}

// Build skips client-side validation. Current API servers validate fields themselves, so in Helm 3 it only costs a
// download.
func (c *helmClient) Build(r io.Reader, _ bool) (kube.ResourceList, error) {
	return c.Client.Build(r, false)
}

// Create creates the objects, kind by kind.
func (c *helmClient) Create(resources kube.ResourceList) (*kube.Result, error) {
	return c.write(func() (*kube.Result, error) {
		if c.opts.serverSide {
			return createAll(resources)
		}
		return c.Client.Create(resources)
	})
}

// Update updates the objects from original to target, and deletes those that are not in target.
func (c *helmClient) Update(original, target kube.ResourceList, force bool) (*kube.Result, error) {
	return c.write(func() (*kube.Result, error) {
		if c.opts.serverSide {
			return c.applyAll(original, target)
		}
		return c.Client.Update(original, target, force)
	})
}

// UpdateThreeWayMerge is called by Helm to adopt existing objects.
func (c *helmClient) UpdateThreeWayMerge(original, target kube.ResourceList, force bool) (*kube.Result, error) {
	return c.write(func() (*kube.Result, error) {
		if c.opts.serverSide {
			return c.applyAll(original, target)
		}
		return c.Client.UpdateThreeWayMerge(original, target, force)
	})
}

// DeleteWithPropagationPolicy deletes the objects of an uninstall.
func (c *helmClient) DeleteWithPropagationPolicy(
	resources kube.ResourceList, policy metav1.DeletionPropagation,
) (*kube.Result, []error) {
	if err := c.opts.strike(BeforeWrites); err != nil {
		return nil, []error{err}
	}
	return c.Client.DeleteWithPropagationPolicy(resources, policy)
}

// write never returns a nil result, because Helm reads it even after an error.
func (c *helmClient) write(do func() (*kube.Result, error)) (*kube.Result, error) {
	if err := c.opts.strike(BeforeWrites); err != nil {
		return &kube.Result{}, err
	}
	res, err := do()
	if res == nil {
		res = &kube.Result{}
	}
	if err != nil {
		return res, err
	}
	return res, c.opts.strike(AfterWrites)
}

// Wait waits for readiness as the simulated Helm version does.
func (c *helmClient) Wait(resources kube.ResourceList, timeout time.Duration) error {
	return c.wait(resources, timeout, c.Client.Wait)
}

// WaitWithJobs also waits for Jobs.
func (c *helmClient) WaitWithJobs(resources kube.ResourceList, timeout time.Duration) error {
	return c.wait(resources, timeout, c.Client.WaitWithJobs)
}

func (c *helmClient) wait(
	resources kube.ResourceList, timeout time.Duration, legacy func(kube.ResourceList, time.Duration) error,
) error {
	if !c.opts.serverSide && len(c.opts.health) == 0 {
		return legacy(resources, timeout)
	}
	return waitCurrent(c.opts.ctx, resources, timeout, c.opts.health)
}

// WaitForDelete waits until all objects are gone. Helm's own implementation polls only every two seconds.
func (c *helmClient) WaitForDelete(resources kube.ResourceList, timeout time.Duration) error {
	var left string
	err := poll(c.opts.ctx, timeout, func() (bool, error) {
		for _, info := range resources {
			// info.Get would also fetch the namespace of each deleted object.
			_, err := resource.NewHelper(info.Client, info.Mapping).Get(info.Namespace, info.Name)
			if !apierrors.IsNotFound(err) {
				left = info.ObjectName()
				return false, err
			}
			resources = resources[1:]
		}
		return true, nil
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%s is still there after %s: %w", left, timeout, err)
	}
	return err
}

// poll starts with short intervals and backs off to Helm's interval of two seconds.
func poll(ctx context.Context, timeout time.Duration, done func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	pause := wait.Backoff{Duration: 100 * time.Millisecond, Factor: 1.2, Steps: math.MaxInt32, Cap: 2 * time.Second}
	return pause.DelayFunc().Until(ctx, true, false, func(context.Context) (bool, error) { return done() })
}

var (
	_ kube.Interface                    = (*helmClient)(nil)
	_ kube.InterfaceExt                 = (*helmClient)(nil)
	_ kube.InterfaceThreeWayMerge       = (*helmClient)(nil)
	_ kube.InterfaceDeletionPropagation = (*helmClient)(nil)
)

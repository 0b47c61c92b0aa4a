package main

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

func (d *demo) undelete(ctx context.Context) error {
	s := &d.shared
	// The later stages use another etcd, and need the CPU time.
	defer s.prod.server.Stop()
	defer s.staging.server.Stop()

	namespace := &corev1.Namespace{Name: shop}
	if err := s.prod.Delete(ctx, namespace); err != nil {
		return err
	}
	err := wait.PollUntilContextTimeout(ctx, harness.Poll, time.Minute, false, func(ctx context.Context) (bool, error) {
		return apierrors.IsNotFound(s.prod.Get(ctx, client.ObjectKeyFromObject(namespace), namespace)), nil
	})
	if err != nil {
		return fmt.Errorf("namespace shop was not deleted: %w", err)
	}
	d.report.note("namespace shop of control plane prod is deleted")

	if _, err := d.kubectl(ctx, s.Tenant, "undelete", "namespace/"+shop, "--control-plane", s.prod.name); err != nil {
		return err
	}
	if err := s.checkShop(ctx); err != nil {
		return err
	}
	d.report.passed("the same API server serves the color %s again, and Service shop/web with its UID and IP", goodColor)
	return nil
}

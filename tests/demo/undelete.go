package main

import (
	"context"

	corev1 "k8s.io/api/core/v1"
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
	if err := awaitGone(ctx, s.prod, namespace); err != nil {
		return err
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

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// startControlPlane runs a real API server and its controllers on the tenant's etcd.
func (d *demo) startControlPlane(ctx context.Context, name string) (client.Client, error) {
	if _, err := d.tenant.CreateControlPlane(ctx, name, name); err != nil {
		return nil, err
	}
	server, err := d.env.TenantAPIServer(ctx, name, tenantNamespace, tenantNamespace)
	if err != nil {
		return nil, err
	}
	if err := server.StartControllers(ctx); err != nil {
		return nil, err
	}
	return client.New(server.Config, client.Options{})
}

func (d *demo) undelete(ctx context.Context) error {
	prod, err := d.startControlPlane(ctx, "prod")
	if err != nil {
		return err
	}
	shop := &corev1.Namespace{Name: "shop"}
	web := &corev1.Service{Namespace: shop.Name, Name: "web"}
	web.Spec.Ports = []corev1.ServicePort{{Port: 80}}
	if err := errors.Join(prod.Create(ctx, shop), prod.Create(ctx, web)); err != nil {
		return err
	}
	if _, err := d.kubectl(ctx, "", "backup", "--name", "with-shop", "--wait"); err != nil {
		return err
	}
	if err := prod.Delete(ctx, shop); err != nil {
		return err
	}
	err = wait.PollUntilContextTimeout(ctx, harness.Poll, time.Minute, false, func(ctx context.Context) (bool, error) {
		return apierrors.IsNotFound(prod.Get(ctx, client.ObjectKeyFromObject(shop), shop)), nil
	})
	if err != nil {
		return fmt.Errorf("namespace shop was not deleted: %w", err)
	}
	d.report.note("namespace shop of control plane prod is deleted")
	if _, err := d.kubectl(ctx, tenantNamespace+"/"+harness.ReleaseName, "undelete", "namespace/shop"); err != nil {
		return err
	}
	back := &corev1.Service{}
	if err := prod.Get(ctx, client.ObjectKeyFromObject(web), back); err != nil {
		return err
	}
	if back.UID != web.UID || back.Spec.ClusterIP != web.Spec.ClusterIP {
		return fmt.Errorf("Service shop/web has UID %s and IP %s, but had %s and %s", back.UID, back.Spec.ClusterIP, web.UID, web.Spec.ClusterIP)
	}
	d.report.passed("the same API server serves Service shop/web again, with its UID and its IP %s", back.Spec.ClusterIP)
	return nil
}

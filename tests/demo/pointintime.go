package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const (
	sharedNamespace = "tenant-shared"
	// shop is a namespace in each control plane.
	shop = "shop"
)

// The colors in ConfigMap shop/settings: in the first Backup, at the moment to restore, and in the second Backup.
const (
	firstColor = "blue"
	goodColor  = "green"
	badColor   = "red"
)

// sharedEtcd is an etcd with two control planes and a change log.
type sharedEtcd struct {
	*harness.Tenant
	prod    *controlPlane
	staging *neighbor
	// web is Service shop/web of prod, as it was created.
	web *corev1.Service
	// base is the first Backup, which the controller takes when the change log starts.
	base string
	// goodMoment is a time at which prod had goodColor.
	goodMoment string
}

func (d *demo) shareEtcd(ctx context.Context) error {
	tenant, err := d.platform.InstallTenant(ctx, sharedNamespace, time.Hour, values(1))
	if err != nil {
		return err
	}
	if _, err := tenant.AwaitWhole(ctx, 1, 3*time.Minute); err != nil {
		return err
	}

	s := &d.shared
	s.Tenant = tenant
	var staging *controlPlane
	var starts errgroup.Group
	starts.Go(func() (err error) {
		s.prod, err = startControlPlane(ctx, tenant, "prod")
		return err
	})
	starts.Go(func() (err error) {
		staging, err = startControlPlane(ctx, tenant, "staging")
		return err
	})
	if err := starts.Wait(); err != nil {
		return err
	}

	protection := &protectionv1alpha1.EtcdProtection{}
	err = tenant.Await(ctx, harness.ReleaseName, protection, time.Minute, func() bool {
		isolation := protection.Status.Isolation
		return isolation != nil && isolation.Authentication == protectionv1alpha1.AuthenticationOn
	})
	if err != nil {
		return fmt.Errorf("the control planes are not isolated: %w", err)
	}
	d.report.passed("the API servers of prod and staging run on one etcd, which has authentication enabled")

	if s.staging, err = startWriting(ctx, staging); err != nil {
		return err
	}
	d.stops = append(d.stops, func() { _ = s.staging.stopWriting() })
	d.report.note("staging creates a few ConfigMaps a second from now on")
	return nil
}

func (d *demo) startChangeLog(ctx context.Context) error {
	s := &d.shared
	s.web = &corev1.Service{Namespace: shop, Name: "web"}
	s.web.Spec.Ports = []corev1.ServicePort{{Port: 80}}
	for _, object := range []client.Object{&corev1.Namespace{Name: shop}, settings(firstColor), s.web} {
		if err := s.prod.Create(ctx, object); err != nil {
			return err
		}
	}
	d.report.note("prod has Service shop/web, and ConfigMap shop/settings with the color %s", firstColor)

	name, err := applyPlan(ctx, s.Tenant, "plan-change-log.yaml")
	if err != nil {
		return err
	}
	plan := &backupsv1alpha1.Plan{}
	err = s.Await(ctx, name, plan, 3*time.Minute, func() bool {
		return meta.IsStatusConditionTrue(plan.Status.Conditions, backupsv1alpha1.ConditionChangeLog)
	})
	if err != nil {
		return fmt.Errorf("the change log has not started: %w", err)
	}

	backups := &backupsv1alpha1.BackupList{}
	if err := s.Client.List(ctx, backups, client.InNamespace(s.Namespace)); err != nil {
		return err
	}
	if len(backups.Items) != 1 {
		return fmt.Errorf("the change log has started with %d Backups instead of one", len(backups.Items))
	}
	s.base = backups.Items[0].Name
	d.report.passed("Plan %s records all changes after Backup %s", name, s.base)
	return nil
}

func settings(color string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Namespace: shop, Name: "settings", Data: map[string]string{"color": color}}
}

// causeAccident makes a good change and then two bad ones, all between two Backups.
func (d *demo) causeAccident(ctx context.Context) error {
	s := &d.shared
	if err := s.prod.Update(ctx, settings(goodColor)); err != nil {
		return err
	}
	// The change log stamps a change when it arrives, so the moment is at least two seconds later.
	moment := time.Now().Add(3 * time.Second).Truncate(time.Second)
	if err := sleep(ctx, time.Until(moment)); err != nil {
		return err
	}
	s.goodMoment = moment.UTC().Format(time.RFC3339)
	d.report.note("at %s, the color in prod is %s", s.goodMoment, goodColor)

	if err := errors.Join(s.prod.Update(ctx, settings(badColor)), s.prod.Delete(ctx, s.web.DeepCopy())); err != nil {
		return err
	}
	d.report.note("then a bad release sets it to %s, and deletes Service shop/web", badColor)

	const secondBackup = "after-accident"
	if _, err := d.kubectl(ctx, s.Tenant, "backup", "--name", secondBackup, "--wait"); err != nil {
		return err
	}
	if err := d.checkStoredColor(ctx, s.base, firstColor); err != nil {
		return err
	}
	if err := d.checkStoredColor(ctx, secondBackup, badColor); err != nil {
		return err
	}
	d.report.passed("neither Backup has the color %s: the first has %s, and the second %s", goodColor, firstColor, badColor)
	return nil
}

func (d *demo) checkStoredColor(ctx context.Context, backup, color string) error {
	s := &d.shared
	manifest, err := d.kubectl(ctx, s.Tenant, "get", backup, "configmap/settings", "-N", shop, "--control-plane", s.prod.name)
	if err != nil {
		return err
	}
	if !strings.Contains(manifest, "color: "+color+"\n") {
		return fmt.Errorf("Backup %s does not have the color %s", backup, color)
	}
	return nil
}

func (d *demo) restoreMoment(ctx context.Context) error {
	s := &d.shared
	err := s.prod.followRestart(ctx, func() error {
		_, err := d.kubectl(ctx, s.Tenant, "restore", "--control-plane", s.prod.name, "--to", s.goodMoment)
		return err
	})
	if err != nil {
		return err
	}
	if err := s.checkShop(ctx); err != nil {
		return err
	}
	d.report.passed("prod is as it was at %s: the color is %s, and Service shop/web has its UID and IP", s.goodMoment, goodColor)

	if err := s.staging.checkUntouched(ctx); err != nil {
		return err
	}
	d.report.passed("staging kept running: its %d writes all succeeded, and none was reverted", len(s.staging.written))
	return nil
}

// checkShop checks that prod serves the namespace shop as it was at the good moment.
func (s *sharedEtcd) checkShop(ctx context.Context) error {
	current := &corev1.ConfigMap{}
	if err := s.prod.Get(ctx, client.ObjectKeyFromObject(settings(goodColor)), current); err != nil {
		return err
	}
	if color := current.Data["color"]; color != goodColor {
		return fmt.Errorf("ConfigMap shop/settings has the color %s instead of %s", color, goodColor)
	}

	web := &corev1.Service{}
	if err := s.prod.Get(ctx, client.ObjectKeyFromObject(s.web), web); err != nil {
		return err
	}
	if web.UID != s.web.UID || web.Spec.ClusterIP != s.web.Spec.ClusterIP {
		return fmt.Errorf("Service shop/web has UID %s and IP %s, but had %s and %s",
			web.UID, web.Spec.ClusterIP, s.web.UID, s.web.Spec.ClusterIP)
	}
	return nil
}

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"helm.sh/helm/v3/pkg/chartutil"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

const clusterNamespace = "tenant-a"

// ownCluster is a Kubernetes application of Cozystack with its own etcd.
type ownCluster struct {
	fakeCozystack
	plane *controlPlane
	// ca and lastWrite are as they were before the deletion.
	ca        *corev1.Secret
	lastWrite *corev1.ConfigMap
}

func (d *demo) createCluster(ctx context.Context) (err error) {
	c := &d.cluster
	if c.Tenant, err = d.platform.PrepareApplication(ctx, clusterNamespace, "prod"); err != nil {
		return err
	}
	stop, err := c.serveAPI(ctx)
	d.stops = append(d.stops, stop)
	if err != nil {
		return err
	}

	chart, err := chartutil.ReadValuesFile(filepath.Join(c.Root, "charts", "etcd", "values.yaml"))
	if err != nil {
		return err
	}
	application := c.application()
	application.Object["spec"] = map[string]any{
		"controlPlane":    map[string]any{"replicas": 1},
		"etcd":            map[string]any{"replicas": 1},
		"fakeEtcdVersion": chart["version"],
	}
	if err := c.Client.Create(ctx, application); err != nil {
		return err
	}
	if c.plane, err = c.runControlPlane(ctx); err != nil {
		return err
	}
	d.report.note("a simulated Cozystack runs the API server of %s on etcd %s", c.Application, c.EtcdName())

	if err := c.protect(ctx); err != nil {
		return err
	}
	d.report.passed("its Plan has taken a first Backup, and records all changes")
	return nil
}

// protect gives the application a Plan with a change log, and waits until the application has a Backup.
func (c *ownCluster) protect(ctx context.Context) error {
	class := &backupsv1alpha1.BackupClass{}
	if err := c.Client.Get(ctx, client.ObjectKey{Name: className}, class); err != nil {
		return err
	}
	entry := class.Spec.Strategies[0]
	entry.Application.Kind = backupsv1alpha1.KubernetesApplicationKind
	class.Spec.Strategies = append(class.Spec.Strategies, entry)
	if err := c.Client.Update(ctx, class); err != nil {
		return err
	}

	plan := &backupsv1alpha1.Plan{
		Namespace: c.Namespace, Name: c.Application, Annotations: map[string]string{"cozy-etcd.io/changeLog.enabled": "true"},
	}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: entry.Application.Kind, Name: c.Application}
	plan.Spec.BackupClassName = className
	plan.Spec.Schedule.Cron = "30 2 * * *"
	if err := c.Client.Create(ctx, plan); err != nil {
		return err
	}
	err := c.Await(ctx, plan.Name+"-etcd", plan, commandTimeout, func() bool {
		return meta.IsStatusConditionTrue(plan.Status.Conditions, backupsv1alpha1.ConditionChangeLog)
	})
	if err != nil {
		return fmt.Errorf("the change log has not started: %w", err)
	}
	_, err = c.awaitProtection(ctx, func(status protectionv1alpha1.KubernetesProtectionStatus) bool {
		return status.Protection == protectionv1alpha1.Protected
	})
	return err
}

func (c *ownCluster) awaitProtection(
	ctx context.Context, done func(protectionv1alpha1.KubernetesProtectionStatus) bool,
) (protectionv1alpha1.KubernetesProtectionStatus, error) {
	protection := &protectionv1alpha1.KubernetesProtection{}
	if err := c.Await(ctx, c.Application, protection, 2*time.Minute, func() bool { return done(protection.Status) }); err != nil {
		return protection.Status, fmt.Errorf("the KubernetesProtection stays at %+v: %w", protection.Status, err)
	}
	return protection.Status, nil
}

func (d *demo) deleteCluster(ctx context.Context) error {
	c := &d.cluster
	c.ca = c.caSecret()
	if err := c.Client.Get(ctx, client.ObjectKeyFromObject(c.ca), c.ca); err != nil {
		return err
	}
	c.lastWrite = settings(goodColor)
	if err := errors.Join(c.plane.Create(ctx, &corev1.Namespace{Name: shop}), c.plane.Create(ctx, c.lastWrite)); err != nil {
		return err
	}
	d.report.note("%s gets ConfigMap shop/settings, which no snapshot has, and is deleted at once", c.Application)

	if err := c.deleteApplication(ctx, c.plane); err != nil {
		return err
	}
	d.report.passed("the application, its control plane, its etcd and the Secret with its CA are gone")

	status, err := c.awaitProtection(ctx, func(status protectionv1alpha1.KubernetesProtectionStatus) bool {
		return len(status.DeletedApplications) == 1 && strings.HasSuffix(status.DeletedApplications[0].Backup, "-last")
	})
	if err != nil {
		return err
	}
	d.report.passed("Backup %s stands for the moment of the deletion", status.DeletedApplications[0].Backup)
	return nil
}

func (d *demo) bringBackCluster(ctx context.Context) error {
	c := &d.cluster
	both, restoring := errgroup.WithContext(ctx)
	both.Go(func() error {
		_, err := d.kubectl(restoring, c.Tenant, "restore", "--kubernetes", c.Application, "--to", "latest")
		return err
	})
	both.Go(func() (err error) {
		c.plane, err = c.runControlPlane(restoring)
		return err
	})
	if err := both.Wait(); err != nil {
		return err
	}
	// The later stages use other etcds, and need the CPU time.
	defer c.plane.server.Stop()

	found := &corev1.ConfigMap{}
	if err := c.plane.Get(ctx, client.ObjectKeyFromObject(c.lastWrite), found); err != nil {
		return err
	}
	if found.UID != c.lastWrite.UID || found.Data["color"] != goodColor {
		return fmt.Errorf("ConfigMap shop/settings is %v, but was %v", found, c.lastWrite)
	}
	d.report.passed("a new API server on a new etcd serves ConfigMap shop/settings, with its UID")

	ca := c.caSecret()
	if err := c.Client.Get(ctx, client.ObjectKeyFromObject(ca), ca); err != nil {
		return err
	}
	if !bytes.Equal(ca.Data["ca.key"], c.ca.Data["ca.key"]) {
		return fmt.Errorf("Secret %s has another key than before the deletion", ca.Name)
	}
	d.report.passed("Secret %s has the same key as before", ca.Name)
	return nil
}

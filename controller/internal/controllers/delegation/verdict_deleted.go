package delegation

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// isGone reports whether the application has no control plane, or one that is being deleted.
func (app application) isGone() bool {
	return app.controlPlane.UID == "" || !app.controlPlane.DeletionTimestamp.IsZero()
}

// storeVerdictOfGone keeps the verdict of an application without a control plane while its own etcd has Backups, and
// otherwise deletes it.
func (c *Controllers) storeVerdictOfGone(ctx context.Context, app application) error {
	if !c.Verdicts {
		return nil
	}
	etcd := &protectionv1alpha1.EtcdProtection{}
	key := client.ObjectKey{Namespace: app.Namespace, Name: cozystack.OwnEtcdName(app.Name)}
	if err := c.Get(ctx, key, etcd); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read EtcdProtection %s: %w", key, err)
	}
	assessed, hasBackups := assessment.OfGoneApplication(etcd.Status.Assessment)
	if !hasBackups {
		return c.deleteVerdict(ctx, app.ObjectKey)
	}
	err := c.writeVerdict(ctx, app, assessed)
	if apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		// A namespace that is being deleted accepts no new object, so a retry cannot help.
		return nil
	}
	return err
}

// applicationOfOwnEtcd returns the application that an etcd is named after. It need not have a control plane.
func applicationOfOwnEtcd(etcd client.Object) []client.ObjectKey {
	return applicationNamed(etcd.GetNamespace(), cozystack.ApplicationOfEtcdName(etcd.GetName()))
}

// isRebuilding reports whether a RestoreJob that has recreated the application is still running.
func (c *Controllers) isRebuilding(ctx context.Context, app application) (bool, error) {
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := c.List(ctx, jobs, client.InNamespace(app.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return false, fmt.Errorf("list RestoreJobs: %w", err)
	}
	for i := range jobs.Items {
		job := &jobs.Items[i]
		if !assessment.IsRebuilding(job) {
			continue
		}
		reference := apis.Metadata(backupKind)
		key := client.ObjectKey{Namespace: app.Namespace, Name: job.Spec.BackupRef.Name}
		if err := c.Cached.Get(ctx, key, reference); client.IgnoreNotFound(err) != nil {
			return false, fmt.Errorf("read Backup %s: %w", key, err)
		}
		if reference.Labels[backupsv1alpha1.LabelKubernetes] == app.Name {
			return true, nil
		}
	}
	return false, nil
}

package check

import (
	"context"
	"fmt"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

const (
	restorePolicy = "etcd-takeover-restores" + policySuffix
	driverRisk    = "Cozystack's built-in driver ignores dryRun and controlPlane, and would replace the whole etcd. Nothing was changed"
)

// RestoreDriver returns an error if Cozystack's built-in driver might run a RestoreJob of the Backup. That driver ignores unknown options,
// so it would carry out a dry run for real. A tenant cannot read its Lease, and relies on the label that our controller gives Backups.
func RestoreDriver(ctx context.Context, r client.Reader, backup *backupsv1alpha1.Backup, now time.Time) error {
	unblocked, err := driverUnblocked(ctx, r, now)
	switch {
	case unblocked:
		return command.Errorf(command.ExitFailed, "the admission policy %s is not in effect. %s. %s with takeover.enabled=true, "+
			"and wait until it is ready", restorePolicy, driverRisk, upgradeChart)
	case err != nil && !apierrors.IsForbidden(err):
		return fmt.Errorf("look for Cozystack's built-in driver: %w", err)
	case err == nil, backup.Labels[backupsv1alpha1.LabelProof] != "", backupstrategy.IsReference(backup):
		return nil
	}
	// Of the built-in driver's Backups, the controller labels only the newest.
	labeled := &backupsv1alpha1.BackupList{}
	err = r.List(ctx, labeled, client.InNamespace(backup.Namespace), client.HasLabels{backupsv1alpha1.LabelProof}, client.Limit(1))
	if err != nil || len(labeled.Items) > 0 {
		return err
	}
	return command.Errorf(command.ExitFailed, "no Backup here has the label %s, so the etcd-controller may not be installed. %s. "+
		"Take a backup first, or ask an administrator to run '%s check'", backupsv1alpha1.LabelProof, driverRisk, command.Name)
}

// driverUnblocked reports whether the built-in driver is running, and no policy keeps it from RestoreJobs.
func driverUnblocked(ctx context.Context, r client.Reader, now time.Time) (bool, error) {
	if runs, err := driverRuns(ctx, r, cozystack.DefaultNamespace, now); !runs {
		return false, err
	}
	for _, o := range []client.Object{&admissionv1.ValidatingAdmissionPolicy{}, &admissionv1.ValidatingAdmissionPolicyBinding{}} {
		if err := r.Get(ctx, client.ObjectKey{Name: restorePolicy}, o); err != nil {
			return apierrors.IsNotFound(err), client.IgnoreNotFound(err)
		}
	}
	controller, err := findDeployment(ctx, r, controllerName)
	if controller == nil {
		return false, err
	}
	_, pending, err := takeoverState(ctx, r, controller.Namespace)
	return pending, err
}

// driverRuns reports whether the built-in driver holds its Lease in a namespace.
func driverRuns(ctx context.Context, r client.Reader, namespace string, now time.Time) (bool, error) {
	lease := &coordinationv1.Lease{}
	if err := r.Get(ctx, client.ObjectKey{Namespace: namespace, Name: backupsv1alpha1.CozystackStrategyLease}, lease); err != nil {
		return false, client.IgnoreNotFound(err)
	}
	duration := time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)) * time.Second
	return lease.Spec.RenewTime != nil && now.Before(lease.Spec.RenewTime.Add(duration+time.Minute)), nil // allows for clock skew
}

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
	// restorePolicy keeps other drivers from running the RestoreJobs of etcds.
	restorePolicy = "etcd-takeover-restores" + policySuffix
	driverRisk    = "Cozystack's built-in driver ignores dryRun and controlPlane, and would replace the whole etcd. " +
		"Nothing was changed"
	// maxClockSkew is added to the duration of the built-in driver's Lease, in case the user's clock is ahead.
	maxClockSkew = time.Minute
)

// RestoreDriver returns an error if Cozystack's built-in driver might run a RestoreJob of the Backup. That driver
// ignores unknown options, so it would carry out a dry run for real.
func RestoreDriver(ctx context.Context, r client.Reader, backup *backupsv1alpha1.Backup, now time.Time) error {
	unblocked, err := builtInDriverUnblocked(ctx, r, now)
	if apierrors.IsForbidden(err) {
		// A tenant cannot read the driver's Lease or the policies.
		return requireSignOfController(ctx, r, backup)
	}
	if err != nil {
		return fmt.Errorf("look for Cozystack's built-in driver: %w", err)
	}

	if unblocked {
		return command.Errorf(command.ExitFailed,
			"the admission policy %s is not in effect. %s. %s with takeover.enabled=true, and wait until it is ready",
			restorePolicy, driverRisk, upgradeChart)
	}
	return nil
}

// requireSignOfController returns an error unless the Backups in a tenant's namespace show that the etcd-controller is
// installed. Only that controller sets LabelVerification, which has the result of a Backup's verification. And only that
// controller creates references, which are the Backups of Kubernetes applications.
func requireSignOfController(ctx context.Context, r client.Reader, backup *backupsv1alpha1.Backup) error {
	if backupsv1alpha1.VerificationOf(backup).Level != "" || backupstrategy.KindOf(backup).IsReference() {
		return nil
	}

	// The built-in driver may have taken this Backup. The controller labels only the newest Backup of that driver, so
	// the label on any Backup in the namespace counts.
	labeled := &backupsv1alpha1.BackupList{}
	err := r.List(ctx, labeled,
		client.InNamespace(backup.Namespace), client.HasLabels{backupsv1alpha1.LabelVerification}, client.Limit(1))
	if err != nil {
		return err
	}
	if len(labeled.Items) > 0 {
		return nil
	}

	return command.Errorf(command.ExitFailed,
		"no Backup here has the label %s, so the etcd-controller may not be installed. %s. "+
			"Take a backup first, or ask an administrator to run '%s check'",
		backupsv1alpha1.LabelVerification, driverRisk, command.Name)
}

// builtInDriverUnblocked reports whether the built-in driver is running, and no policy keeps it from RestoreJobs.
func builtInDriverUnblocked(ctx context.Context, r client.Reader, now time.Time) (bool, error) {
	runs, err := findBuiltInDriver(ctx, r, now)
	if err != nil {
		return false, err
	}
	if !runs {
		return false, nil
	}

	policyAndBinding := []client.Object{
		&admissionv1.ValidatingAdmissionPolicy{},
		&admissionv1.ValidatingAdmissionPolicyBinding{},
	}
	for _, object := range policyAndBinding {
		err := r.Get(ctx, client.ObjectKey{Name: restorePolicy}, object)
		if apierrors.IsNotFound(err) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}

	// The policy exists, but it has no effect until the controller has been ready.
	controller, err := findDeployment(ctx, r, controllerName)
	if err != nil {
		return false, err
	}
	if controller == nil {
		return false, nil
	}
	state, err := readTakeoverState(ctx, r, controller.Namespace)
	if err != nil {
		return false, err
	}
	return state == takeoverPending, nil
}

// findBuiltInDriver reports whether the built-in driver runs in Cozystack's namespace, or in the namespace that the
// controller's flag --stock-driver-namespace names. It looks in both, so that a wrong flag does not hide the driver.
func findBuiltInDriver(ctx context.Context, r client.Reader, now time.Time) (bool, error) {
	runs, err := builtInDriverRuns(ctx, r, cozystack.DefaultNamespace, now)
	if err != nil {
		return false, err
	}
	if runs {
		return true, nil
	}

	controller, err := findDeployment(ctx, r, controllerName)
	if apierrors.IsForbidden(err) {
		// A restore does not require the permission to list Deployments.
		return false, nil
	}
	if err != nil {
		return false, err
	}
	configured := flagOf(controller, "stock-driver-namespace")
	if configured == "" || configured == cozystack.DefaultNamespace {
		return false, nil
	}
	return builtInDriverRuns(ctx, r, configured, now)
}

// builtInDriverRuns reports whether the built-in driver holds its Lease in a namespace.
func builtInDriverRuns(ctx context.Context, r client.Reader, namespace string, now time.Time) (bool, error) {
	lease := &coordinationv1.Lease{}
	key := client.ObjectKey{Namespace: namespace, Name: backupsv1alpha1.CozystackStrategyLease}
	if err := r.Get(ctx, key, lease); err != nil {
		return false, client.IgnoreNotFound(err)
	}
	if lease.Spec.RenewTime == nil {
		return false, nil
	}

	duration := time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)) * time.Second
	expiry := lease.Spec.RenewTime.Add(duration + maxClockSkew)
	return now.Before(expiry), nil
}

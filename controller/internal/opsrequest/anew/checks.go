package anew

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/blueprint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/opsrequest/operation"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/record"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/sleep"
)

// precheck runs the checks of the RestoreJob that the request would create, for a snapshot of the running members.
func precheck(ctx context.Context, w *operation.World, d backupstrategy.Destination, options map[string]any) error {
	if w.Restores == nil {
		return nil
	}
	raw, err := restoreOptions(options)
	if err != nil {
		return err
	}
	expected := record.Proof{Minor: blueprint.MinorOf(w.Cluster.Spec.Version), AuthEnabled: w.Cluster.Spec.Auth != nil && w.Cluster.Spec.Auth.Enabled}
	if m := source(w); m != nil {
		expected.Minor, expected.DatabaseBytes, expected.InUseBytes = blueprint.MinorOf(m.Answer.Version), m.Answer.DBSize, m.Answer.DBInUse
	}
	object := objectIn(d, backupstrategy.SnapshotName(w.Request), expected.DatabaseBytes)
	return w.Restores.Precheck(ctx, client.ObjectKeyFromObject(w.Cluster), raw, object, expected)
}

// readyFirst checks what the snapshot needs before the first control plane is scaled down.
func readyFirst(ctx context.Context, w *operation.World) error {
	if w.Restores == nil || w.Asleep() || !slices.ContainsFunc(w.Planes, func(p *sleep.Plane) bool { return p.Seen.Wanted }) {
		return nil
	}
	if err := unblocked(ctx, w); err != nil {
		return err
	}
	place, err := Place(ctx, w)
	if err != nil {
		return err
	}
	return w.Restores.Ready(ctx, w.Request.Namespace, objectIn(place.Destination, backupstrategy.SnapshotName(w.Request)+"-check", largest(w)))
}

// unblocked waits while Cozystack's built-in driver could take the request's RestoreJob, and delete the cluster a second time.
func unblocked(ctx context.Context, w *operation.World) error {
	if w.Restores == nil {
		return nil
	}
	if why := w.Restores.Blocked(ctx); why != "" {
		return fault.Waitingf(opsv1alpha1.ReasonWaitingForRestore, "no restore can begin: %s", why)
	}
	return nil
}

func objectIn(d backupstrategy.Destination, name string, size int64) record.Source {
	return record.Source{
		Endpoint: d.Endpoint, Bucket: d.Bucket, Key: d.ObjectKey(name), Region: d.Region, ForcePathStyle: d.ForcePathStyle,
		CredentialsSecretName: d.CredentialsSecretName, SizeBytes: size,
	}
}

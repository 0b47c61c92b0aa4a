package stockdriver

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Stage is a write that the driver is about to do.
type Stage string

// Stages of both kinds of jobs, in their order.
const (
	Finalizer   Stage = "finalizer"   // added to or removed from RestoreJobs and Backups
	Credentials Stage = "credentials" // copied into the job's namespace on every reconcile
	Begin       Stage = "begin"       // status.startedAt
	End         Stage = "end"         // a final phase
)

// Stages of a BackupJob, between Begin and End.
const (
	Snapshot Stage = "snapshot" // the EtcdSnapshot
	Record   Stage = "record"   // the Backup
)

// Stages of a RestoreJob, between Begin and End.
const (
	Capture  Stage = "capture"  // the EtcdCluster's spec, into a condition
	Suspend  Stage = "suspend"  // the HelmRelease
	Delete   Stage = "delete"   // the EtcdCluster
	Purged   Stage = "purged"   // the condition that the EtcdCluster is gone
	Recreate Stage = "recreate" // the EtcdCluster, from the snapshot
	Resume   Stage = "resume"   // the HelmRelease
)

// point is a write that the driver is about to do for an object.
type point struct {
	client.Object
	Stage
}

// Hold blocks the driver before a write for the named object. entered is closed when it gets there, and release
// unblocks it.
func (d *Driver) Hold(namespace, name string, stage Stage) (entered <-chan struct{}, release func()) {
	return d.faults.Hold(func(at point) bool {
		return at.Stage == stage && at.GetNamespace() == namespace && at.GetName() == name
	})
}

// write runs the injected faults and then one write of the driver.
func (d *Driver) write(ctx context.Context, o client.Object, at Stage, do func() error) error {
	if err := d.faults.Strike(ctx, point{o, at}); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	d.opts.AfterWrite(o, at)
	return nil
}

package impact

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// readUnfinishedRestores finds the control planes that Cozystack has left half restored, if the restore is partial.
func (s Survey) readUnfinishedRestores(ctx context.Context, reader client.Reader) error {
	for i := range s.controlPlanes {
		plane := &s.controlPlanes[i]
		if !s.cp.Partial() || !plane.usesThisEtcd() {
			continue
		}
		restore, err := kamaji.RestoreStateOf(ctx, reader, plane.current)
		if err != nil {
			return err
		}
		plane.stoppedByCozystack = restore.ByCozystack
	}
	return nil
}

// checkUnfinishedOperations refuses a partial restore if another job has left the control plane half restored or
// stopped. The partial restore could not start the control plane, and its checks would see an inconsistent state. A
// restore with the same selection as the other job is allowed, because it completes that job's work.
func (s Survey) checkUnfinishedOperations() *checkpoint.Refusal {
	if !s.cp.Partial() {
		return nil
	}

	for _, plane := range s.controlPlanes {
		if !plane.usesThisEtcd() {
			continue
		}

		if plane.stoppedByCozystack {
			return refuse(backupsv1alpha1.ReasonControlPlaneHalfRestored,
				"a restore of Cozystack's has stopped %s and has not finished, "+
					"and this partial restore would not complete it. Restore the whole control plane first, and start it",
				plane.name())
		}

		annotation, isHalfRestored := plane.current.Annotations[backupsv1alpha1.AnnotationHalfRestored]
		if !isHalfRestored && !s.isStoppedByOtherJob(plane) {
			continue
		}
		// A part is a selection, encoded as the options of a restore. It is empty for a whole control plane.
		unfinishedPart := kamaji.HalfRestoredPart(annotation)
		if unfinishedPart == s.cp.Part() {
			continue
		}

		remedy := "Restore the whole control plane first"
		if unfinishedPart != "" {
			remedy = "First repeat that restore, whose options were " + report.Printable(unfinishedPart) +
				", or restore the whole control plane"
		}
		return refuse(backupsv1alpha1.ReasonControlPlaneHalfRestored,
			"an unfinished operation left %s stopped or half restored, "+
				"and this partial restore would not complete it. %s",
			plane.name(), remedy)
	}
	return nil
}

// isStoppedByOtherJob reports whether another job has scaled a control plane to zero, and it is still at zero.
func (s Survey) isStoppedByOtherJob(plane controlPlane) bool {
	// This annotation has the UID of the job that has scaled the control plane to zero.
	jobUID := plane.current.Annotations[backupsv1alpha1.AnnotationAsleepFor]
	isOtherJob := jobUID != "" && jobUID != string(s.cp.Job.UID)
	return isOtherJob && plane.replicas() == 0
}

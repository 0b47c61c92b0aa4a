package selection

import (
	"fmt"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func refuse(reason, format string, args ...any) *checkpoint.Refusal {
	return &checkpoint.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func refuseNotFound(format string, args ...any) *checkpoint.Refusal {
	return refuse(backupsv1alpha1.ReasonSelectionNotFound, format, args...)
}

func refuseTooManyObjects() *checkpoint.Refusal {
	return refuse(backupsv1alpha1.ReasonSelectionUnchecked,
		"the control plane has too many objects to check a partial restore. "+
			"Recreate single objects with 'kubectl cozy-etcd get', or restore the whole control plane")
}

// RefuseUnchecked refuses a whole restore whose check for disks at risk has not finished.
func RefuseUnchecked(cause string) *checkpoint.Refusal {
	return refuse(backupsv1alpha1.ReasonSelectionUnchecked,
		"%s. Kubernetes may then delete disks, which no safety snapshot brings back. "+
			"To accept that risk, set spec.options.allowVolumeDeletion", cause)
}

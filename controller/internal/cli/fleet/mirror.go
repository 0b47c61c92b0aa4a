package fleet

import (
	"cmp"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// MirrorFindings returns what is wrong with a BackupMirror.
func MirrorFindings(mirror *mirrorv1alpha1.BackupMirror, now time.Time) (failures, warnings []string) {
	for _, condition := range mirror.Status.Conditions {
		// The reason NoIdentity only means that the controller has no private key for test restores, which is optional.
		if condition.Status == metav1.ConditionTrue || condition.Reason == mirrorv1alpha1.ReasonNoIdentity {
			continue
		}

		details := cmp.Or(condition.Message, "no details")
		finding := fmt.Sprintf("Not %s (%s): %s", condition.Type, condition.Reason, details)
		switch condition.Type {
		case mirrorv1alpha1.ConditionPruned:
			// An administrator may have made the mirror unable to delete on purpose.
			warnings = append(warnings, finding)
		case backupsv1alpha1.ConditionReady, mirrorv1alpha1.ConditionChecked, mirrorv1alpha1.ConditionTestRestored:
			failures = append(failures, finding)
		}
	}

	if meta.FindStatusCondition(mirror.Status.Conditions, backupsv1alpha1.ConditionReady) == nil {
		warnings = append(warnings, "The controller has not checked it yet.")
	}

	if mirror.Spec.ReadOnly {
		warnings = append(warnings, "It is read-only, so new Backups have no copy in it. "+
			"Remove spec.readOnly, if no other cluster writes to it.")
	}

	laggingSince := mirror.Status.LaggingSince
	lagsTooLong := laggingSince != nil && now.Sub(laggingSince.Time) > mirroring.MaxLag
	// A read-only mirror copies nothing, so its lag is no failure.
	if lagsTooLong && !mirror.Spec.ReadOnly {
		lag := terminal.Age(now, laggingSince.Time)
		failures = append(failures, "A Backup has waited "+lag+" for its copy. 'status -A' shows which etcds lag.")
	}
	return failures, warnings
}

package snapshotinfo

import (
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// damageReasons are the reasons of errors that blame the snapshot itself.
var damageReasons = []string{
	backupsv1alpha1.ReasonObjectNotFound,
	backupsv1alpha1.ReasonObjectChanged,
	backupsv1alpha1.ReasonArtifactInvalid,
	backupsv1alpha1.ReasonArtifactTruncated,
	backupsv1alpha1.ReasonArtifactSizeMismatch,
	backupsv1alpha1.ReasonArtifactChecksumMismatch,
	backupsv1alpha1.ReasonArtifactHashMismatch,
	backupsv1alpha1.ReasonArtifactBroken,
	backupsv1alpha1.ReasonArtifactPacked,
	backupsv1alpha1.ReasonCorruptAlarm,
	backupsv1alpha1.ReasonDataMismatch,
	backupsv1alpha1.ReasonBootstrapFailed,
}

// IsDamage reports whether an error means that the snapshot itself is missing or damaged. All other errors only mean
// that the snapshot could not be checked.
func IsDamage(err error) bool { return IsDamageReason(fault.ReasonOf(err, "")) }

// IsDamageReason is IsDamage for the reason of a condition.
func IsDamageReason(reason string) bool { return slices.Contains(damageReasons, reason) }

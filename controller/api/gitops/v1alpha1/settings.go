package v1alpha1

import (
	"cmp"
	"strconv"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// Settings define how the controller manages the EtcdCluster. A field that is set overrides the annotation with the
// same purpose.
type Settings struct {
	// DeletionPolicy defines whether the EtcdCluster and its data are deleted with the Etcd: Keep or Delete. Defaults
	// to Keep. If the annotation cozy-etcd.io/deletion-policy is set too, the cluster is deleted only if both are
	// Delete.
	// +optional
	// +kubebuilder:validation:Enum=Keep;Delete
	DeletionPolicy string `json:"deletionPolicy,omitempty"`
	// Changes defines whether commits are rolled out to the running members: Automatic, Manual (after approval) or
	// "Off", which needs quotes in YAML. Defaults to Automatic. It overrides the annotation cozy-etcd.io/changes.
	// +optional
	// +kubebuilder:validation:Enum=Automatic;Manual;"Off"
	Changes string `json:"changes,omitempty"`
	// AllowDowntime allows restarts of a cluster with one or two members. Defaults to false. It overrides the
	// annotation cozy-etcd.io/allow-downtime.
	// +optional
	AllowDowntime *bool `json:"allowDowntime,omitempty"`
	// BackupClassName is the BackupClass that stores the data while a commit recreates the cluster. It can be omitted
	// if only one class applies to etcd. It overrides the annotation cozy-etcd.io/backup-class.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`
	BackupClassName string `json:"backupClassName,omitempty"`
	// Defragment configures scheduled defragmentation.
	// +optional
	Defragment DefragmentSettings `json:"defragment,omitzero"`
}

// DefragmentSettings configure scheduled defragmentation.
type DefragmentSettings struct {
	// Schedule is the cron schedule on which the controller checks whether to defragment, such as "0 3 * * *" or
	// "@daily". By default there is no schedule. It overrides the annotation cozy-etcd.io/defragment.
	// +optional
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:XValidation:rule="self.matches('^((CRON_)?TZ=[^ ]+ +)?(@(yearly|annually|monthly|weekly|daily|midnight|hourly)|[^ @=]+( +[^ ]+){4})$')",message="must be five cron fields, such as 0 3 * * *, or a name such as @daily"
	Schedule string `json:"schedule,omitempty"`
	// MinFree is the free space in a member's database file that triggers a defragmentation. Defaults to 200Mi. It
	// overrides the annotation cozy-etcd.io/defragment-free.
	// +optional
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="isQuantity(self) && quantity(self).isGreaterThan(quantity('0'))",message="must be a positive size, such as 200Mi"
	MinFree string `json:"minFree,omitempty"`
	// FullPercent is a percentage of the quota. Once a database file has reached that size, less free space than
	// minFree is enough to trigger a defragmentation. Defaults to 80. It overrides the annotation
	// cozy-etcd.io/defragment-full.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	FullPercent int32 `json:"fullPercent,omitempty"`
}

// Setting returns the value of a setting, given by the name of its annotation. If the corresponding field in Settings
// is set, the field wins over the annotation.
func (e *Etcd) Setting(annotation string) string {
	settings := e.Settings
	annotated := e.Annotations[annotation]

	field := ""
	switch annotation {
	case AnnotationDeletionPolicy:
		if settings.DeletionPolicy == DeletionDelete {
			// Here the annotation wins, so that a user can still stop a deletion without a commit.
			return cmp.Or(annotated, DeletionDelete)
		}
		field = settings.DeletionPolicy
	case opsv1alpha1.AnnotationChanges:
		field = settings.Changes
	case opsv1alpha1.AnnotationAllowDowntime:
		if settings.AllowDowntime != nil {
			field = strconv.FormatBool(*settings.AllowDowntime)
		}
	case AnnotationBackupClass:
		field = settings.BackupClassName
	case AnnotationDefragment:
		field = settings.Defragment.Schedule
	case AnnotationDefragmentFree:
		field = settings.Defragment.MinFree
	case AnnotationDefragmentFull:
		if settings.Defragment.FullPercent != 0 {
			field = strconv.Itoa(int(settings.Defragment.FullPercent))
		}
	}
	return cmp.Or(field, annotated)
}

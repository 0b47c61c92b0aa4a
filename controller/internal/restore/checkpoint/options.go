package checkpoint

// Options are the options of a RestoreJob. They are copied because the job may be edited during the restore.
type Options struct {
	// TimeoutSeconds bounds the whole restore.
	TimeoutSeconds int64 `json:"timeoutSeconds"`
	// AllowOtherMinor accepts a snapshot of the previous or an unknown etcd minor version.
	AllowOtherMinor bool `json:"allowOtherMinor,omitempty"`
	// DryRun stops the restore after its report.
	DryRun bool `json:"dryRun,omitempty"`
	// RecoveryTime (RFC 3339 or RecoveryLatest) or RecoveryRevision is how far the Backup's change log is applied.
	RecoveryTime     string `json:"recoveryTime,omitempty"`
	RecoveryRevision int64  `json:"recoveryRevision,omitempty"`
	// SkipAPIServerRestart leaves the tenant API servers running afterwards. It is the RestoreJob option
	// restartConsumers: false.
	SkipAPIServerRestart bool `json:"keepConsumers,omitempty"`
	// SkipSafetySnapshot disables the safety snapshot.
	SkipSafetySnapshot bool `json:"noSafety,omitempty"`
	// SkipDownloadCheck disables the check that a new member can download its snapshot.
	SkipDownloadCheck bool `json:"skipDownloadCheck,omitempty"`
	// SkipAdmissionChecks disables the dry runs of the writes that follow a scale-down or a deletion.
	SkipAdmissionChecks bool `json:"skipAdmissionChecks,omitempty"`
	// KeepVolumesSeconds is how long the previous cluster's volumes are retained. 0 disables that.
	KeepVolumesSeconds int64 `json:"keepVolumesSeconds,omitempty"`
	// Prefix is the key prefix of a live restore, with its trailing slash. It is empty if the cluster is replaced.
	Prefix string `json:"prefix,omitempty"`
	// ControlPlane is the control plane that uses Prefix, as namespace/name, if it is known.
	ControlPlane string `json:"controlPlane,omitempty"`
	// ControlPlaneUID restricts the restore to data that were recorded for this UID. The warnings of such a restore
	// mention neither other control planes nor the store.
	ControlPlaneUID string `json:"controlPlaneUID,omitempty"`
	// OnlyOverrides is true if ControlPlane uses this etcd only through its dataStoreOverrides. No user sets it.
	OnlyOverrides bool `json:"onlyOverrides,omitempty"`
	// FromPrefix is where the snapshot has the keys that are written below Prefix, if the two differ. It starts and
	// ends with a slash.
	FromPrefix string `json:"fromPrefix,omitempty"`
	// KeepRunning leaves the control plane running during a live restore. It is the RestoreJob option
	// pauseControlPlane: false.
	KeepRunning bool `json:"awake,omitempty"`
	// PartOfDeletion says that this undelete brings back only a part of the deletion. An earlier dry run has found that
	// out. The job cannot, because a job with a recovery target does not search the change log.
	PartOfDeletion bool `json:"partOfDeletion,omitempty"`
	// RequireUnmodified fails the restore before the deletion if etcd was modified after the backup.
	RequireUnmodified bool `json:"unwritten,omitempty"`
	// RequireEmpty fails the restore before the deletion if etcd was ever written to.
	RequireEmpty bool `json:"requireEmpty,omitempty"`
	// StorageClassName, StorageSize and TLS replace these values in the recreated cluster, unless they are empty.
	// TLS is in JSON.
	StorageClassName string `json:"storageClassName,omitempty"`
	StorageSize      string `json:"storageSize,omitempty"`
	TLS              string `json:"tls,omitempty"`
	// DataOnly and AllowMissingDisks are read by the job of a deleted Kubernetes application, which has no checkpoint.
	DataOnly          bool `json:"-"`
	AllowMissingDisks bool `json:"-"`
	Overrides
	Selection
}

// RootPrefix covers all control planes on an etcd.
const RootPrefix = "/"

// Live reports whether the restore writes into the running etcd instead of replacing the cluster.
func (o Options) Live() bool { return o.Prefix != "" || o.ControlPlane != "" }

// ReturnsApplication reports whether the restore gives the data of a deleted Kubernetes application to its successor.
// ControlPlaneUID is then that of the predecessor, whose machines and disks Cozystack has deleted.
func (o Options) ReturnsApplication() bool { return o.FromPrefix != "" && o.ControlPlaneUID != "" }

// AllControlPlanes reports whether a live restore covers all control planes.
func (o Options) AllControlPlanes() bool { return o.Prefix == RootPrefix }

// ScalesDown reports whether control planes are scaled to zero during the restore. A prefix that belongs to another
// client of etcd has nothing that the restore could scale.
func (o Options) ScalesDown() bool {
	restoresControlPlanes := o.ControlPlane != "" || o.AllControlPlanes()
	return restoresControlPlanes && !o.KeepRunning
}

// Subject describes the target of a live restore for messages. A restore of all control planes leaves some unchanged,
// such as those that are newer than the Backup.
func (o Options) Subject() string {
	switch {
	case o.ControlPlane != "":
		return o.ControlPlane
	case o.AllControlPlanes() || o.Prefix == "":
		return "every affected control plane"
	}
	return o.Prefix
}

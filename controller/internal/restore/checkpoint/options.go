package checkpoint

// Options are what a RestoreJob asks for beyond its Backup. The record keeps them, as the job's own may be edited.
type Options struct {
	// TimeoutSeconds of the whole restore.
	TimeoutSeconds int64 `json:"timeoutSeconds"`
	// AllowOtherMinor accepts a snapshot of the minor before the cluster's, or of an unknown one.
	AllowOtherMinor bool `json:"allowOtherMinor,omitempty"`
	// DryRun stops the restore after its report.
	DryRun bool `json:"dryRun,omitempty"`
	// KeepConsumers leaves the tenants' API servers alone.
	KeepConsumers bool `json:"keepConsumers,omitempty"`
	// NoSafety tells that no safety copy is wanted.
	NoSafety bool `json:"noSafety,omitempty"`
	// KeepVolumesSeconds is how long the former cluster's volumes outlive it; 0 means that they do not.
	KeepVolumesSeconds int64 `json:"keepVolumesSeconds,omitempty"`
	// Prefix is what is restored into the running etcd, with its last slash; empty where the cluster is replaced.
	Prefix string `json:"prefix,omitempty"`
	// ControlPlane is whose prefix that is, as namespace/name; empty where it is nobody's that is known.
	ControlPlane string `json:"controlPlane,omitempty"`
	// Awake leaves the control plane running meanwhile.
	Awake bool `json:"awake,omitempty"`
	// Unwritten ends the restore before the deletion if something was written since its Backup.
	Unwritten bool `json:"unwritten,omitempty"`
	// StorageClassName, StorageSize and TLS, in JSON, are what the cluster is made anew with in place of what it had; empty where that stays.
	StorageClassName string `json:"storageClassName,omitempty"`
	StorageSize      string `json:"storageSize,omitempty"`
	TLS              string `json:"tls,omitempty"`
	Overrides
}

// WholePrefix is that of all control planes on an etcd.
const WholePrefix = "/"

// Live tells that the restore writes into the running etcd, and deletes nothing.
func (o Options) Live() bool { return o.Prefix != "" || o.ControlPlane != "" }

// Whole tells that it writes back the keys of all control planes.
func (o Options) Whole() bool { return o.Prefix == WholePrefix }

// Pauses tells that control planes sleep meanwhile. Whoever else has keys in an etcd cannot be put to sleep.
func (o Options) Pauses() bool { return !o.Awake && (o.ControlPlane != "" || o.Whole()) }

// Subject names what is written back into the running etcd.
func (o Options) Subject() string {
	switch {
	case o.ControlPlane != "":
		return o.ControlPlane
	case o.Whole() || o.Prefix == "":
		return "every control plane on this etcd"
	}
	return o.Prefix
}

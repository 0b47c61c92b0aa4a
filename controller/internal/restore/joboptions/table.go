// Package joboptions declares the fields of a RestoreJob's spec.options, and decodes and validates them. The flags of
// the plugin, the options of Kubernetes applications and the chart's list of names all follow from its table.
package joboptions

import "slices"

// Names of the options that other packages read.
const (
	DryRun                     = "dryRun"
	ControlPlane               = "controlPlane"
	Prefix                     = "prefix"
	FromPrefix                 = "fromPrefix"
	IncludeControlPlanes       = "includeControlPlanes"
	EmptyControlPlanes         = "emptyControlPlanes"
	Method                     = "method"
	AllowVolumeDeletion        = "allowVolumeDeletion"
	AllowNodeRemoval           = "allowNodeRemoval"
	RequireEmpty               = "requireEmpty"
	SafetySnapshot             = "safetySnapshot"
	PauseControlPlane          = "pauseControlPlane"
	OnlyNamespaces             = "onlyNamespaces"
	OnlyResources              = "onlyResources"
	AddOnly                    = "addOnly"
	Undelete                   = "undelete"
	PartOfDeletion             = "partOfDeletion"
	RecoveryTime               = "recoveryTime"
	RecoveryRevision           = "recoveryRevision"
	ControlPlaneUID            = "controlPlaneUID"
	KeepOldVolumes             = "keepOldVolumes"
	Timeout                    = "restoreTimeoutSeconds"
	AllowUnknownEncryptionKeys = "allowUnknownEncryptionKeys"
	DataOnly                   = "dataOnly"
	AllowMissingDisks          = "allowMissingDisks"
)

// Type says what kind of value an option has.
type Type int

// Values of Type. OffByDefault and OnByDefault are the two kinds of switches.
const (
	Text Type = iota
	OffByDefault
	OnByDefault
	List
	Object
)

// methods says which restore methods an option applies to.
type methods int

const (
	bothMethods methods = iota
	replaceOnly
	liveOnly
)

// Option declares one field of spec.options.
type Option struct {
	Name string
	Type Type
	// Flag is the plugin's flag that sets the option, and Usage is its help text.
	Flag  string
	Usage string
	// ForApplications means that a Kubernetes application may set the option, because its effect stays within one
	// control plane.
	ForApplications bool

	methods methods
	decode  decodeFunc
}

// IsSwitch reports whether the option is a boolean.
func (o Option) IsSwitch() bool { return o.Type == OffByDefault || o.Type == OnByDefault }

// All declares the options, in the order in which they are decoded and in which suggested commands have their flags.
// Undelete changes the defaults of AddOnly, SafetySnapshot and PauseControlPlane, so it must come before them.
var All = []Option{
	{
		Name: DryRun, Flag: "dry-run", Type: OffByDefault, methods: bothMethods,
		ForApplications: true,
		Usage:           "Only run the checks and print the report",
		decode:          boolean(func(o *decodedOptions, v bool) { o.DryRun = v }),
	},
	{
		Name: RecoveryTime, Flag: "to", Type: Text, methods: bothMethods,
		ForApplications: true,
		Usage:           "Restore the state at this `time` from the change log, or the latest one",
		decode:          decodeRecoveryTime,
	},
	{
		Name: RecoveryRevision, Flag: "to-revision", Type: Text, methods: bothMethods,
		ForApplications: true,
		Usage:           "Restore the state at this etcd `revision` from the change log",
		decode:          decodeRecoveryRevision,
	},
	{
		Name: ControlPlane, Flag: "control-plane", Type: Text, methods: liveOnly,
		Usage:  "Restore only this TenantControlPlane, as `name` or namespace/name, into the running etcd",
		decode: nonEmpty(func(o *decodedOptions, v string) { o.controlPlane = v }),
	},
	{
		Name: Prefix, Flag: "prefix", Type: Text, methods: liveOnly,
		Usage:  "Restore only the keys below this `prefix`, into the running etcd",
		decode: nonEmpty(func(o *decodedOptions, v string) { o.prefix = v }),
	},
	{
		Name: FromPrefix, Flag: "from-prefix", Type: Text, methods: liveOnly,
		Usage:  "Give the control plane the keys that its deleted predecessor had below this `prefix`",
		decode: decodeFromPrefix,
	},
	{
		Name: ControlPlaneUID, Flag: "control-plane-uid", Type: Text, methods: liveOnly,
		Usage:  "Restore only if the control plane has this `UID` in the Backup and, without --from-prefix, now",
		decode: nonEmpty(func(o *decodedOptions, v string) { o.ControlPlaneUID = v }),
	},
	{
		Name: OnlyNamespaces, Flag: "only-namespace", Type: List, methods: liveOnly,
		ForApplications: true,
		Usage:           "Restore only these `namespaces` of the control plane, with their Namespace objects",
		decode:          decodeOnlyNamespaces,
	},
	{
		Name: OnlyResources, Flag: "only-resource", Type: List, methods: liveOnly,
		ForApplications: true,
		Usage:           "Restore only objects of these `types` in the control plane, such as configmaps,deploy",
		decode:          decodeOnlyResources,
	},
	{
		Name: Undelete, Flag: "undelete", Type: Text, methods: liveOnly,
		ForApplications: true,
		Usage: "Do what the command undelete does for this `TYPE/[NAMESPACE/]NAME`, " +
			"and search from the Backup backwards",
		decode: decodeUndelete,
	},
	{
		Name: AddOnly, Flag: "add-only", Type: OffByDefault, methods: liveOnly,
		ForApplications: true,
		Usage:           "Only create the control plane's missing objects. Update and delete nothing",
		decode:          boolean(func(o *decodedOptions, v bool) { o.AddOnly = v }),
	},
	{
		Name: PartOfDeletion, Flag: "part-of-deletion", Type: OffByDefault, methods: liveOnly,
		ForApplications: true,
		Usage:           "Report that the undelete brings back only a part of a deletion",
		decode:          boolean(func(o *decodedOptions, v bool) { o.PartOfDeletion = v }),
	},
	{
		Name: Method, Flag: "method", Type: Text, methods: bothMethods,
		Usage:  "The `method`: Replace recreates the cluster, Live writes into the running one (default: the class's)",
		decode: nonEmpty(func(o *decodedOptions, v string) { o.method = v }),
	},
	{
		Name: SafetySnapshot, Flag: "safety-snapshot", Type: OnByDefault, methods: bothMethods,
		ForApplications: true,
		Usage:           "Back up the current data first. Without that, no rollback is possible",
		decode:          boolean(func(o *decodedOptions, v bool) { o.SkipSafetySnapshot = !v }),
	},
	{
		Name: Timeout, Flag: "deadline", Type: Text, methods: bothMethods,
		ForApplications: true,
		Usage:           "Fail each job, also the dry run, after this `duration` (default 30m) and any grace period",
		decode:          decodeTimeout,
	},
	{
		Name: IncludeControlPlanes, Flag: "include-control-planes", Type: List, methods: bothMethods,
		Usage:  "Also restore these recreated or deleted control planes, as `namespace/name`",
		decode: decodeIncludeControlPlanes,
	},
	{
		Name: AllowUnknownEncryptionKeys, Flag: "allow-unknown-encryption-keys", Type: OffByDefault, methods: bothMethods,
		ForApplications: true,
		Usage:           "Only warn if an API server lacks an encryption key",
		decode:          boolean(func(o *decodedOptions, v bool) { o.AllowUnknownEncryptionKeys = v }),
	},
	{
		Name: AllowVolumeDeletion, Flag: "allow-volume-deletion", Type: OffByDefault, methods: bothMethods,
		ForApplications: true,
		Usage:           "Only warn if Kubernetes would then delete a disk",
		decode:          boolean(func(o *decodedOptions, v bool) { o.AllowVolumeDeletion = v }),
	},
	{
		Name: DataOnly, Flag: "data-only", Type: OffByDefault, methods: bothMethods,
		ForApplications: true,
		Usage:           "Restore a deleted application's data into a namesake that has another CA",
		decode:          boolean(func(o *decodedOptions, v bool) { o.DataOnly = v }),
	},
	{
		Name: AllowMissingDisks, Flag: "allow-missing-disks", Type: OffByDefault, methods: bothMethods,
		ForApplications: true,
		Usage:           "Recreate a deleted application although a Backup of Cozystack's has its disks",
		decode:          boolean(func(o *decodedOptions, v bool) { o.AllowMissingDisks = v }),
	},
	{
		Name: "skipAdmissionChecks", Flag: "skip-admission-checks", Type: OffByDefault, methods: bothMethods,
		Usage:  "Do not try later writes in dry runs. If a policy refuses one, the etcd or control plane stays down",
		decode: boolean(func(o *decodedOptions, v bool) { o.SkipAdmissionChecks = v }),
	},
	{
		Name: PauseControlPlane, Flag: "pause-control-plane", Type: OnByDefault, methods: liveOnly,
		ForApplications: true,
		Usage:           "Live: scale the control plane to zero during the write",
		decode:          boolean(func(o *decodedOptions, v bool) { o.KeepRunning = !v }),
	},
	{
		Name: EmptyControlPlanes, Flag: "empty-control-planes", Type: List, methods: replaceOnly,
		Usage:  "Replace: empty these control planes, as `namespace/name`, if the snapshot lacks them",
		decode: decodeEmptyControlPlanes,
	},
	{
		Name: AllowNodeRemoval, Flag: "allow-node-removal", Type: OffByDefault, methods: replaceOnly,
		Usage:  "Replace: only warn if Cluster API would then delete the machines of newer Nodes",
		decode: boolean(func(o *decodedOptions, v bool) { o.AllowNodeRemoval = v }),
	},
	{
		Name: "allowOtherMinor", Flag: "allow-other-minor", Type: OffByDefault, methods: replaceOnly,
		Usage:  "Replace: accept a snapshot of the previous or an unknown etcd minor version",
		decode: boolean(func(o *decodedOptions, v bool) { o.AllowOtherMinor = v }),
	},
	{
		Name: "restartConsumers", Flag: "restart-api-servers", Type: OnByDefault, methods: replaceOnly,
		Usage:  "Replace: restart the tenant API servers afterwards",
		decode: boolean(func(o *decodedOptions, v bool) { o.SkipAPIServerRestart = !v }),
	},
	{
		Name: KeepOldVolumes, Flag: "keep-old-volumes", Type: Text, methods: replaceOnly,
		Usage:  "Replace: keep the previous volumes for this `duration`, from 1h to 90d",
		decode: decodeKeepOldVolumes,
	},
	{
		Name: "skipDownloadCheck", Flag: "skip-download-check", Type: OffByDefault, methods: replaceOnly,
		Usage:  "Replace: do not test in a Pod that a new member can download the snapshot",
		decode: boolean(func(o *decodedOptions, v bool) { o.SkipDownloadCheck = v }),
	},
	{
		Name: RequireEmpty, Flag: "require-empty", Type: OffByDefault, methods: replaceOnly,
		Usage:  "Replace: change nothing if etcd was ever written to",
		decode: boolean(func(o *decodedOptions, v bool) { o.RequireEmpty = v }),
	},
	{
		Name: "unwritten", Flag: "unwritten", Type: OffByDefault, methods: replaceOnly,
		Usage:  "Replace: change nothing if etcd was modified after the Backup",
		decode: boolean(func(o *decodedOptions, v bool) { o.RequireUnmodified = v }),
	},
	{
		Name: "storageClassName", Flag: "storage-class", Type: Text, methods: replaceOnly,
		Usage:  "Replace: the `name` of the new volumes' StorageClass",
		decode: decodeStorageClass,
	},
	{
		Name: "storageSize", Flag: "storage-size", Type: Text, methods: replaceOnly,
		Usage:  "Replace: the `size` of the new volumes, such as 8Gi",
		decode: decodeStorageSize,
	},
	{
		Name: "tls", Flag: "tls", Type: Object, methods: replaceOnly,
		Usage:  "Replace: the whole spec.tls of the new EtcdCluster, as `YAML` or JSON",
		decode: decodeTLS,
	},
}

// Names returns the names of all options in alphabetical order.
func Names() []string {
	return namesWhere(func(Option) bool { return true })
}

// NamesForApplications returns the names of the options that a Kubernetes application may set, in alphabetical order.
func NamesForApplications() []string {
	return namesWhere(func(o Option) bool { return o.ForApplications })
}

func namesWhere(include func(Option) bool) []string {
	var names []string
	for _, option := range All {
		if include(option) {
			names = append(names, option.Name)
		}
	}
	slices.Sort(names)
	return names
}

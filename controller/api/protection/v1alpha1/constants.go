package v1alpha1

// LeaseName names a Lease in the controller's namespace. The controller renews that Lease while the EtcdProtections are
// current. Any user may read it.
const LeaseName = "cozy-etcd-protection"

// AnnotationOutdated is set on that Lease while EtcdProtections are missing or outdated in some namespaces. Its value
// is a list of UIDs, separated by spaces. Each affected namespace is represented by the UID of one of its
// EtcdProtections, if it has any. The list has no names, because tenants must not learn of other namespaces.
const AnnotationOutdated = Group + "/outdated"

// AnnotationControllerVersion on that Lease is the version of the program that renews it.
const AnnotationControllerVersion = Group + "/controller-version"

// Health is the state of an etcd's members.
type Health string

// Values of Health.
const (
	Healthy      Health = "Healthy"
	ScaledToZero Health = "ScaledToZero"
	Starting     Health = "Starting"
	Restoring    Health = "Restoring"
	Degraded     Health = "Degraded"    // some members are down, but there is a quorum
	Unavailable  Health = "Unavailable" // no quorum, an alarm, or a rejected certificate
	Missing      Health = "Missing"     // it has Plans or Backups, but no EtcdCluster
	// ControlPlaneDown means that the members are healthy, but a control plane on them has no API server.
	ControlPlaneDown Health = "ControlPlaneDown"
	// HealthUnknown means that there is no recent evidence. The first problem says why.
	HealthUnknown Health = "Unknown"
)

// Only the plugin shows these values of Health, after it has queried all members. An EtcdProtection reports Unavailable
// in both cases.
const (
	NoQuorum Health = "NoQuorum" // according to the members themselves
	Alarm    Health = "Alarm"    // according to the members themselves
)

// Bad reports whether the state needs attention.
func (h Health) Bad() bool { return h != Healthy && h != ScaledToZero && h != Deleted }

// Protection is the state of an etcd's backups.
type Protection string

// Values of Protection.
const (
	Protected    Protection = "Protected"
	NoBackup     Protection = "NoBackup" // no usable Backup has the data of the running cluster
	NoPlan       Protection = "NoPlan"
	PlanNotReady Protection = "PlanNotReady"
	Overdue      Protection = "Overdue"      // a scheduled run left no usable Backup
	MirrorBehind Protection = "MirrorBehind" // a Backup has waited too long for its off-site copy
	// ChangeLogBehind means that a Plan enables the change log, but it lags, lacks a base, is misconfigured or failed
	// its audit.
	ChangeLogBehind Protection = "ChangeLogBehind"
	// NotRestorable means that this installation could not restore the newest good Backup.
	NotRestorable Protection = "NotRestorable"
	// ProtectionUnknown means that there is no recent evidence. A problem in the area Backups gives the cause.
	ProtectionUnknown Protection = "Unknown"
)

// Bad reports whether the state needs attention.
func (p Protection) Bad() bool { return p != Protected && p != Retained }

// Area groups problems.
type Area string

// Values of Area.
const (
	AreaService      Area = "Service" // members, control planes and changes
	AreaCertificates Area = "Certificates"
	AreaAutoscaler   Area = "Autoscaler"
	AreaBackups      Area = "Backups"
	AreaChangeLog    Area = "ChangeLog"
)

// Values of Problem.Reason, beside those of Health and Protection.
const (
	ProblemRestoreFailed     = "RestoreFailed"
	ProblemCommitRefused     = "CommitRefused"
	ProblemRequestFailed     = "RequestFailed"
	ProblemRequestStuck      = "RequestStuck"
	ProblemMemberMissing     = "MemberMissing"
	ProblemAutoscalerBlocked = "AutoscalerBlocked"
	ProblemStoreUnreadable   = "StoreUnreadable"
	// ProblemStoreDenied means that the store refuses a kind of request. The message names the permission.
	ProblemStoreDenied = "StoreDenied"
	// ProblemPartUnprotected means that a control plane keeps a part of its data in an etcd that is not protected.
	ProblemPartUnprotected = "PartUnprotected"
	// ProblemClaimTerminating means that a member's claim is being deleted, so that only its Pod keeps the volume.
	ProblemClaimTerminating = "ClaimTerminating"
	// ProblemChangeLogHeld means that a base keeps the change log for longer than the Plan's retention would.
	ProblemChangeLogHeld = "ChangeLogHeld"
	// ProblemUnreachable means that the members' Pods are ready, but the controller's connections do not reach them.
	ProblemUnreachable = "Unreachable"
	// ProblemCertificateOverdue means that a certificate should have been renewed by now.
	ProblemCertificateOverdue = "CertificateOverdue"
	// ProblemOldCATrusted means that a member or an API server still uses a CA certificate from before its renewal.
	ProblemOldCATrusted = "OldCATrusted"
	// ProblemCAKeyChanged means that a CA has a new key, which a member or an API server does not trust yet.
	ProblemCAKeyChanged = "CAKeyChanged"
	// ProblemMirrorReadOnly means that new Backups get no off-site copy, because the etcd's mirrors are read-only.
	ProblemMirrorReadOnly = "MirrorReadOnly"
	// ProblemSnapshotBlocked means that a backup is late, and the members' anti-affinity selects the snapshot's Pod.
	ProblemSnapshotBlocked = "SnapshotBlocked"
	// ProblemEarlierLineage means that Backups of an earlier cluster have data that the running etcd lacks.
	ProblemEarlierLineage = "EarlierLineage"
	// ProblemDataLost means that the revision of the running EtcdCluster has gone back, as on an emptied volume.
	ProblemDataLost = "DataLost"
)

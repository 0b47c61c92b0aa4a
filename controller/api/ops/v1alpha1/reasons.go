package v1alpha1

import (
	"slices"
	"strings"
)

// Finalizer keeps a request until the member that is under way is back.
const Finalizer = "cozy-etcd.io/ops-request"

// AnnotationUnderWay is on the EtcdMember that is being restarted: whose request it is, and what the member ran with before.
const AnnotationUnderWay = "cozy-etcd.io/under-way"

// AnnotationChanges is on an EtcdCluster, and says how edits of its spec reach the running members.
const (
	AnnotationChanges = "cozy-etcd.io/changes"
	ChangesAutomatic  = "Automatic" // by themselves
	ChangesManual     = "Manual"    // once somebody says go
	ChangesOff        = "Off"       // not at all
)

// LabelEdited is on requests that follow from an edit or a commit, with the name of the EtcdCluster.
const LabelEdited = "cozy-etcd.io/edited-cluster"

// AnnotationApproved lets such a request go, unless its value is "false", "no", "off" or "0".
const AnnotationApproved = "cozy-etcd.io/approved"

// AnnotationRotatedBy is on the Secret of spec.auth, with the UID of the request that gave it its password.
const AnnotationRotatedBy = "cozy-etcd.io/rotated-by"

// AwaitsWord tells that a request follows from an edit, or would make a cluster anew, and nobody has said go.
func (r *EtcdOpsRequest) AwaitsWord() bool {
	switch r.Spec.Type {
	case RecoverFromQuorumLoss:
		return r.Spec.Member == "" && r.Status.StartedAt == nil
	case StorageMigration, ReconfigureTLS:
		return r.Spec.Confirm == "" && r.Status.StartedAt == nil
	}
	word := strings.ToLower(strings.TrimSpace(r.Annotations[AnnotationApproved]))
	return r.Labels[LabelEdited] != "" && slices.Contains([]string{"", "false", "no", "off", "0"}, word) && r.Status.StartedAt == nil
}

// Reasons of the Ready condition. An end has its own; they are kept.
const (
	ReasonProposed          = "WaitingForApproval"
	ReasonWaitingForLock    = "WaitingForLock"
	ReasonWaitingForMember  = "WaitingForMember"
	ReasonWaitingForQuorum  = "WaitingForQuorum"
	ReasonChangingMember    = "ChangingMember"
	ReasonAllMembersCurrent = "AllMembersCurrent"
	ReasonMemberNotBack     = "MemberNotBack"
	ReasonOthersNotHealthy  = "OthersNotHealthy"
	ReasonNotInTime         = "NotInTime"
	ReasonVolumeNotExpanded = "VolumeNotExpanded"
	ReasonOverruled         = "Overruled"
	ReasonWaitingForRestore = "WaitingForRestore"
	ReasonRestored          = "Restored"
	ReasonRestoreFailed     = "RestoreFailed"
	ReasonStopped           = "Stopped"
	ReasonControllerLeaves  = "ControllerLeaves"
	ReasonSuperseded        = "Superseded"

	ReasonSpecUnclear        = "SpecUnclear"
	ReasonClusterNotFound    = "ClusterNotFound"
	ReasonClusterParked      = "ClusterParked"
	ReasonDowntimeNotAllowed = "DowntimeNotAllowed"
	ReasonReplicas           = "ReplicasUnsupported"
	ReasonFollowsGit         = "FollowsGit"
	ReasonVersionPath        = "VersionPathUnsupported"
	ReasonQuotaTooSmall      = "QuotaTooSmall"
	ReasonMembersNotAdmitted = "MembersNotAdmitted"
	ReasonStorageInMemory    = "StorageInMemory"
	ReasonAuthorityUnknown   = "AuthorityUnknown"
	ReasonMemberNotFound     = "MemberNotFound"
	ReasonQuorumThere        = "QuorumThere"
	ReasonNobodyAnswers      = "NobodyAnswers"
	ReasonOnlyMember         = "OnlyMember"
	ReasonRevisionAhead      = "RevisionAhead"
	ReasonVolumeFixed        = "VolumeFixed"
	ReasonVolumeLarger       = "VolumeLarger"
	ReasonQuotaTooLarge      = "QuotaTooLarge"
	ReasonNotConfirmed       = "NotConfirmed"
	ReasonNothingToChange    = "NothingToChange"
	ReasonWaitingForSleep    = "WaitingForSleep"
	ReasonAuthOff            = "AuthOff"
	ReasonSecretFixed        = "SecretFixed"
	ReasonPasswordUnknown    = "PasswordUnknown"

	ReasonClearingAlarm   = "ClearingAlarm"
	ReasonDatabaseFull    = "DatabaseFull"
	ReasonMemberCorrupt   = "MemberCorrupt"
	ReasonMemberRemoved   = "MemberRemoved"
	ReasonNodeUnavailable = "NodeUnavailable"
	ReasonNotEnoughSpace  = "NotEnoughSpace"
	ReasonNotDefragmented = "NotDefragmented"
	ReasonDefragRunning   = "DefragRunning"
	ReasonPodsEnded       = "PodsEnded"
	ReasonOperatorStalled = "OperatorStalled"
)

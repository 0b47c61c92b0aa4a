package v1alpha1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// EtcdProtection reports the health and the backups of the etcd with the same name. The controller creates it, updates
// it when the assessment changes, and deletes it when no EtcdCluster, Plan, Backup or unfinished operation of that etcd
// is left.
// +kubebuilder:object:root=true
// +kubebuilder:resource:shortName=etcdprot
// +kubebuilder:printcolumn:name="Health",type=string,JSONPath=`.status.health`
// +kubebuilder:printcolumn:name="Protection",type=string,JSONPath=`.status.protection`
// +kubebuilder:printcolumn:name="Last Backup",type=date,JSONPath=`.status.newestBackup.takenAt`
// +kubebuilder:printcolumn:name="Next Backup",type=string,JSONPath=`.status.nextRun.time`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Attention",type=string,JSONPath=`.status.attention[0].reason`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.attention[0].message`,priority=1
type EtcdProtection struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Status is the assessment of the etcd. It is not a subresource, so the controller creates the object together with
	// its status. If a user creates the object instead, the default status makes Flux wait until the controller has
	// filled it in.
	// +kubebuilder:default={health:"",protection:"",replicas:0,readyMembers:0,conditions:{{type:"Ready",status:"Unknown",reason:"Pending",message:"The etcd does not exist yet",lastTransitionTime:"1970-01-01T00:00:00Z"}}}
	Status EtcdProtectionStatus `json:"status,omitzero"`
}

// EtcdProtectionList is a list of EtcdProtection.
// +kubebuilder:object:root=true
type EtcdProtectionList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []EtcdProtection `json:"items"`
}

// EtcdProtectionStatus is the assessment as the controller stores it.
type EtcdProtectionStatus struct {
	Assessment `json:",inline"`
	// ControllerNamespace is the namespace of the Lease cozy-etcd-protection. The status is current only while the
	// controller renews that Lease.
	ControllerNamespace string `json:"controllerNamespace,omitempty"`
	// Check is the result of the controller's last health check. Health follows from it.
	Check *HealthCheck `json:"check,omitempty"`
	// Certificates is the result of the controller's last inspection of the certificates.
	Certificates Certificates `json:"certificates,omitzero"`
	// Isolation is set if several control planes share the etcd. It does not affect the condition Ready.
	Isolation *Isolation `json:"isolation,omitempty"`
	// Conditions has Ready, which is True if nothing needs attention.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Assessment is the state of one etcd. It holds timestamps instead of ages, so that it does not change just because
// time passes.
type Assessment struct {
	// Health is Healthy, ScaledToZero, Starting, Restoring, Degraded, Unavailable, ControlPlaneDown, Missing,
	// Deleted or Unknown.
	Health Health `json:"health"`
	// Replicas is the desired number of members.
	Replicas int `json:"replicas"`
	// ReadyMembers is the number of members that are ready, according to both the operator and their Pods.
	ReadyMembers int `json:"readyMembers"`
	// ReadySince is the time since which the operator has reported all members as ready.
	ReadySince metav1.Time `json:"readySince,omitzero"`
	// Version is the etcd version in the EtcdCluster's spec.
	Version string `json:"version,omitempty"`
	// Protection is Protected, NoBackup, NotRestorable, NoPlan, PlanNotReady, Overdue, MirrorBehind, ChangeLogBehind,
	// Retained or Unknown.
	Protection Protection `json:"protection"`
	// NewestBackup is the newest usable Backup of the running cluster's lineage.
	NewestBackup *Backup `json:"newestBackup,omitempty"`
	// NewestVerifiedBackup is the newest verified Backup of the running cluster's lineage.
	NewestVerifiedBackup *Backup `json:"newestVerifiedBackup,omitempty"`
	// LastGoodBackup is like NewestBackup, but is neither a safety snapshot nor has only half-restored control planes.
	// A Backup that was restored counts as taken at the end of that restore.
	LastGoodBackup *Backup `json:"lastGoodBackup,omitempty"`
	// LastTestRestore is the most recent test restore of a Backup that still exists.
	LastTestRestore *TestRestore `json:"lastTestRestore,omitempty"`
	// FailedBackupJob is the name of the last BackupJob that has failed since the newest Backup. It does not affect the
	// protection or the condition Ready.
	FailedBackupJob string `json:"failedBackupJob,omitempty"`
	// NextRun is the next scheduled backup.
	NextRun *Run `json:"nextRun,omitempty"`
	// Operations are the unfinished BackupJobs, RestoreJobs and EtcdOpsRequests, oldest first.
	Operations []Operation `json:"operations,omitempty"`
	// PendingApprovals are the EtcdOpsRequests that wait for a user, oldest first.
	PendingApprovals []Operation `json:"pendingApprovals,omitempty"`
	// Mirror is set if a BackupMirror selects the etcd's Backups.
	Mirror *Mirror `json:"mirror,omitempty"`
	// Autoscaler is set if the etcd has an EtcdAutoscaler.
	Autoscaler *Autoscaler `json:"autoscaler,omitempty"`
	// ChangeLog is set if a Plan enables the change log, or if a Backup remains to which an earlier log can be applied.
	ChangeLog *ChangeLog `json:"changeLog,omitempty"`
	// DeletedApplications is set for the own etcd of a Kubernetes application. It lists the applications of that name
	// that are gone and have not returned, newest first.
	DeletedApplications []DeletedApplication `json:"deletedApplications,omitempty"`
	// Attention lists the problems that need attention. Problems of the members come first.
	Attention []Problem `json:"attention,omitempty"`
}

// Backup describes a Backup.
type Backup struct {
	// Name is the name of the Backup.
	Name string `json:"name"`
	// TakenAt is when its snapshot was taken.
	TakenAt metav1.Time `json:"takenAt"`
	// SizeBytes is the size of its snapshot.
	SizeBytes int64 `json:"sizeBytes"`
	// Verification is the highest level of verification that the Backup has passed.
	Verification string `json:"verification,omitempty"`
	// StoreError is set if the controller could not reach or read the store when it last checked the Backup's object.
	// It gives the cause.
	StoreError string `json:"storeError,omitempty"`
}

// TestRestore is the result of starting a temporary etcd from a Backup.
type TestRestore struct {
	// Backup is the name of the Backup.
	Backup string `json:"backup"`
	// Time is when the test began. If it is blocked, it is the time of the first attempt.
	Time metav1.Time `json:"time"`
	// Result is Passed, Failed, or Blocked if the test could not run.
	Result string `json:"result"`
	// Reason is the reason of the Backup's condition Restorable, unless the test has passed.
	Reason string `json:"reason,omitempty"`
}

// Run is a scheduled run of a Plan.
type Run struct {
	// Plan is the name of the Plan.
	Plan string `json:"plan"`
	// Time is the scheduled time.
	Time metav1.Time `json:"time"`
}

// Operation is a BackupJob, RestoreJob or EtcdOpsRequest.
type Operation struct {
	// Kind is the kind of the object.
	Kind string `json:"kind"`
	// Name is the name of the object.
	Name string `json:"name"`
	// Type is Backup, Restore, or the type of the EtcdOpsRequest.
	Type string `json:"type"`
	// Phase is the phase of the object, or Queued for a request that the controller will approve later.
	Phase string `json:"phase"`
	// Since is when the object was created.
	Since metav1.Time `json:"since"`
	// Message is the message in its status.
	Message string `json:"message,omitempty"`
}

// Mirror describes the off-site copies of an etcd's Backups.
type Mirror struct {
	// NewestCopy is the newest Backup of the running cluster's lineage that has a copy.
	NewestCopy *Backup `json:"newestCopy,omitempty"`
	// PendingBackups counts the Backups that wait for a copy.
	PendingBackups int `json:"pendingBackups"`
	// LaggingSince is the time since which the mirror has been behind. The mirror is behind while a Backup waits for
	// its copy, and is newer than the newest copy.
	LaggingSince metav1.Time `json:"laggingSince,omitzero"`
}

// Autoscaler describes an EtcdAutoscaler.
type Autoscaler struct {
	// Name is the name of the EtcdAutoscaler.
	Name string `json:"name"`
	// State is the reason of its Ready condition.
	State string `json:"state,omitempty"`
	// Size is the size of the volumes, if the autoscaler owns it.
	Size *resource.Quantity `json:"size,omitempty"`
	// Quota is the quota of the database, if the autoscaler owns it.
	Quota *resource.Quantity `json:"quota,omitempty"`
	// Memory is the memory of the members, if the autoscaler owns it.
	Memory *resource.Quantity `json:"memory,omitempty"`
	// Problems explain why the autoscaler does not work, or cannot raise a value that is too low. Each problem includes
	// its remedy.
	Problems []string `json:"problems,omitempty"`
}

// Blocked reports whether there is an autoscaler, and it needs attention.
func (a *Autoscaler) Blocked() bool { return a != nil && len(a.Problems) > 0 }

// OwnsQuota reports whether there is an autoscaler that would override a change of the quota.
func (a *Autoscaler) OwnsQuota() bool { return a != nil && a.Quota != nil }

// ChangeLog describes an etcd's change log.
type ChangeLog struct {
	// Plan is the name of the Plan that reports on the log. It is empty if no Plan enables the log any more.
	Plan string `json:"plan,omitempty"`
	// Reason is the reason of the Plan's ChangeLog condition.
	Reason string `json:"reason,omitempty"`
	// Message is the message of the Plan's ChangeLog condition.
	Message string `json:"message,omitempty"`
	// Windows are the periods in which any moment can be restored, oldest first. The time between two windows cannot be
	// restored from the log.
	Windows []Window `json:"windows"`
	// Through is the time up to which the current log is stored. An EtcdProtection has this field only while the log
	// lags.
	Through metav1.Time `json:"through,omitzero"`
	// Behind means that the log is enabled, but cannot be relied on.
	Behind bool `json:"behind"`
}

// Enabled reports whether a Plan asks for the log.
func (c *ChangeLog) Enabled() bool {
	return c != nil && c.Reason != "" && c.Reason != backupsv1alpha1.ReasonChangeLogOff
}

// Window is a period in which any moment can be restored.
type Window struct {
	// Start is the first restorable second.
	Start metav1.Time `json:"start"`
	// End is the last restorable second. An EtcdProtection omits it while the window is open and current.
	End metav1.Time `json:"end,omitzero"`
	// Cause explains why the window ends. It is empty while the window is open and current.
	Cause string `json:"cause,omitempty"`
	// Bases counts the Backups from which a restore into the window can start.
	Bases int `json:"bases"`
}

// Problem is something that needs attention.
type Problem struct {
	// Area is Service, Certificates, Autoscaler, Backups or ChangeLog.
	Area Area `json:"area"`
	// Reason identifies the problem. It is a value of health or protection, or one of RestoreFailed, CommitRefused,
	// RequestFailed, RequestStuck, MemberMissing, Unreachable, CertificateOverdue, OldCATrusted, AutoscalerBlocked,
	// CAKeyChanged, MirrorReadOnly, SnapshotBlocked, StoreUnreadable, StoreDenied, ClaimTerminating and ChangeLogHeld.
	Reason string `json:"reason"`
	// Message describes the cause in human-readable form.
	Message string `json:"message"`
	// Command has the arguments of a "kubectl cozy-etcd" command that explains or fixes the problem. The arguments do
	// not include the namespace.
	Command []string `json:"command,omitempty"`
	// Warning is true if the problem may be intended, or is expected to go away without action.
	Warning bool `json:"warning,omitempty"`
}

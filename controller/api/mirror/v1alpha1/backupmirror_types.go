package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Kind is the name of the BackupMirror kind.
const Kind = "BackupMirror"

// IdentityKey is the key of the identity Secret that holds the age private keys.
const IdentityKey = "identity.txt"

// BackupMirror copies Backups to a second object store, compressed with zstd and encrypted with age. Deleting it
// deletes no copy.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,categories=cozy-etcd
// +kubebuilder:printcolumn:name="Bucket",type=string,JSONPath=`.spec.destination.s3.bucket`
// +kubebuilder:printcolumn:name="Endpoint",type=string,JSONPath=`.spec.destination.s3.endpoint`,priority=1
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Copies",type=integer,JSONPath=`.status.copies`
// +kubebuilder:printcolumn:name="Pending",type=integer,JSONPath=`.status.pendingBackups`
// +kubebuilder:printcolumn:name="Lag",type=date,JSONPath=`.status.laggingSince`
// +kubebuilder:printcolumn:name="Checked",type=string,JSONPath=`.status.conditions[?(@.type=="Checked")].status`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type BackupMirror struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec defines which Backups are copied, where to, and for how long.
	Spec BackupMirrorSpec `json:"spec"`
	// Status reports the state of the store and of its copies.
	// +optional
	Status BackupMirrorStatus `json:"status,omitzero"`
}

// BackupMirrorList is a list of BackupMirror.
// +kubebuilder:object:root=true
type BackupMirrorList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []BackupMirror `json:"items"`
}

// Duration is a length of time such as 12h, 30d, 1d12h or "2 weeks".
// +kubebuilder:validation:MaxLength=32
// +kubebuilder:validation:XValidation:rule="self.matches('^ *[+]?(0|( *([0-9]+[.]?[0-9]*|[.][0-9]+|(?i:an? )) *(m|(?i:[nuµm]?s|[hdwy]|(sec|second|min|minute|hr|hour|day|wk|week|yr|year)s?)),?( *(?i:and ))?)+) *$')",message="write a duration such as 12h or 30d"
type Duration string

// Recipient is an age public key.
// +kubebuilder:validation:MaxLength=4096
// +kubebuilder:validation:XValidation:rule="self.startsWith('age1')",message="use the public key that age-keygen prints: age1…"
type Recipient string

// BackupMirrorSpec defines which Backups are copied, where to, and for how long.
type BackupMirrorSpec struct {
	// BackupClassNames selects the Backups of these BackupClasses. Defaults to all classes.
	// +optional
	// +listType=set
	BackupClassNames []string `json:"backupClassNames,omitempty"`
	// NamespaceSelector selects the Backups in namespaces with these labels. Defaults to all namespaces. To select by
	// name, use the label kubernetes.io/metadata.name.
	// +optional
	NamespaceSelector *metav1.LabelSelector `json:"namespaceSelector,omitempty"`
	// Destination is where the copies are stored. Tenants must not be able to write there.
	Destination Destination `json:"destination"`
	// Encryption configures the keys that encrypt and decrypt the copies.
	Encryption Encryption `json:"encryption"`
	// Retention deletes old copies. Without it, the controller deletes nothing.
	// +optional
	Retention *Retention `json:"retention,omitempty"`
	// ObjectLock locks each new copy. The bucket must have Object Lock enabled.
	// +optional
	ObjectLock *ObjectLock `json:"objectLock,omitempty"`
	// DailyLimit is the maximum number of copies that are written for one namespace in 24 hours. Further Backups wait.
	// A Backup that is older than a day is copied only while less than half of the limit is used. Defaults to 100.
	// +optional
	// +kubebuilder:validation:Minimum=1
	DailyLimit *int32 `json:"dailyLimit,omitempty"`
	// PrimaryRetentionWait is how long a Plan's retention waits for the copy of a Backup before it may delete that
	// Backup. The wait starts when this mirror selects the Backup. Defaults to 7d. With 0, retention does not wait.
	// +optional
	PrimaryRetentionWait Duration `json:"primaryRetentionWait,omitempty"`
	// CheckInterval is the pause between two checks. A check downloads every copy and compares its size and hash. With
	// an identity, it also test-restores the newest copy of each etcd. Any edit of the spec starts a check. Defaults to
	// 7d; the minimum is 1m, and 0 means never.
	// +optional
	CheckInterval Duration `json:"checkInterval,omitempty"`
	// ReadOnly stops all copying, checking and deleting. Restores still read the mirror. Set it in a cluster that
	// rehearses a recovery from another cluster's mirror.
	// +optional
	ReadOnly bool `json:"readOnly,omitempty"`
}

// Destination is an object store. Only S3 is supported.
type Destination struct {
	// S3 is a location in an S3-compatible object store.
	S3 S3 `json:"s3"`
}

// S3 is a location in an S3 bucket.
type S3 struct {
	// Endpoint is the http or https URL of the object store, such as https://s3.example.com.
	// +kubebuilder:validation:MinLength=1
	Endpoint string `json:"endpoint"`
	// Bucket is the name of the bucket.
	// +kubebuilder:validation:MinLength=1
	Bucket string `json:"bucket"`
	// Key is the prefix of the object keys, such as the name of the Kubernetes cluster. It is not a template. Each
	// Kubernetes cluster needs its own prefix.
	// +optional
	Key string `json:"key,omitempty"`
	// Region is the region of the bucket, if the object store requires one.
	// +optional
	Region string `json:"region,omitempty"`
	// ForcePathStyle puts the bucket name in the URL path instead of the host name. Defaults to false.
	// +optional
	ForcePathStyle bool `json:"forcePathStyle,omitempty"`
	// CABundle holds PEM certificates that are trusted for this endpoint, in addition to the system roots.
	// +optional
	CABundle string `json:"caBundle,omitempty"`
	// CredentialsSecretRef refers to a Secret in the controller's namespace with the keys AWS_ACCESS_KEY_ID and
	// AWS_SECRET_ACCESS_KEY.
	CredentialsSecretRef SecretRef `json:"credentialsSecretRef"`
}

// SecretRef refers to a Secret in the controller's namespace.
type SecretRef struct {
	// Name is the name of the Secret.
	// +kubebuilder:validation:MinLength=1
	Name string `json:"name"`
}

// Encryption configures the keys that encrypt and decrypt the copies.
type Encryption struct {
	// Recipients are the age public keys to which each copy is encrypted. The private key of any one of them decrypts
	// the copy. A change applies to new copies only.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=20
	// +listType=atomic
	Recipients []Recipient `json:"recipients"`
	// IdentitySecretRef refers to a Secret in the controller's namespace whose key identity.txt holds age private keys,
	// one per line. The Secret may be missing, because only test restores and restores from the mirror need it.
	// Defaults to the BackupMirror's name followed by -identity.
	// +optional
	IdentitySecretRef *SecretRef `json:"identitySecretRef,omitempty"`
}

// Retention deletes old copies.
type Retention struct {
	// MaxAge is how long a copy is kept, counted from when its snapshot was taken. The minimum is 1d. The newest copy
	// of each lineage from before that period is kept too.
	MaxAge Duration `json:"maxAge"`
}

// Modes of ObjectLock.
const (
	LockCompliance = "Compliance"
	LockGovernance = "Governance"
)

// ObjectLock locks each new copy.
type ObjectLock struct {
	// Period is how long a copy is locked after it was written. It cannot exceed retention.maxAge.
	Period Duration `json:"period"`
	// Mode is Compliance or Governance. No user can remove a Compliance lock. Users with a special permission can
	// remove a Governance lock. Defaults to Compliance.
	// +optional
	// +kubebuilder:validation:Enum=Compliance;Governance
	Mode string `json:"mode,omitempty"`
}

// BackupMirrorStatus is the observed state of a BackupMirror.
type BackupMirrorStatus struct {
	// ObservedGeneration is the generation that the Ready condition describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Conditions are Ready, Checked, TestRestored and Pruned.
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// PendingBackups counts the selected Backups that have no intact copy yet.
	// +optional
	PendingBackups *int32 `json:"pendingBackups,omitempty"`
	// LaggingSince is the time since which the mirror has been behind. The mirror is behind while a Backup waits for
	// its copy, and is newer than the newest copy of its etcd. The field is absent if the mirror is not behind.
	// +optional
	LaggingSince *metav1.Time `json:"laggingSince,omitempty"`
	// Copies counts the complete copies in the store.
	// +optional
	Copies *int32 `json:"copies,omitempty"`
	// StoredBytes is the total size of the complete copies.
	// +optional
	StoredBytes int64 `json:"storedBytes,omitempty"`
	// DamagedCopies names the copies that failed their last check, up to 100.
	// +optional
	// +listType=atomic
	DamagedCopies []string `json:"damagedCopies,omitempty"`
	// Check is the progress of the current or last check.
	// +optional
	Check *CheckStatus `json:"check,omitempty"`
}

// CheckStatus is the progress of a check. A restarted controller continues from it.
type CheckStatus struct {
	// Generation is the generation of the BackupMirror at which the check started.
	Generation int64 `json:"generation"`
	// StartedAt is when the check started.
	StartedAt metav1.Time `json:"startedAt"`
	// CompletedAt is when the check ended. It is absent while the check runs.
	// +optional
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`
	// LastCopy names the last copy that was checked. Copies are checked in the order of their names.
	// +optional
	LastCopy string `json:"lastCopy,omitempty"`
	// Checked counts the copies whose size and hash were compared.
	// +optional
	Checked int32 `json:"checked,omitempty"`
	// Unreadable counts the copies that were skipped, because the store refused them or failed to send them for an
	// hour.
	// +optional
	Unreadable int32 `json:"unreadable,omitempty"`
	// ReadProblem describes the first unreadable copy.
	// +optional
	ReadProblem string `json:"readProblem,omitempty"`
	// RetryingSince is set while the check retries a copy that it cannot read, although the store answers other
	// requests. It is the time of the first failed attempt.
	// +optional
	RetryingSince *metav1.Time `json:"retryingSince,omitempty"`
	// TestRestored counts the copies from which an etcd was started.
	// +optional
	TestRestored int32 `json:"testRestored,omitempty"`
	// TestRestoreProblem describes the first test restore of this check that did not pass.
	// +optional
	TestRestoreProblem string `json:"testRestoreProblem,omitempty"`
}

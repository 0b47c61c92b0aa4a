package v1alpha1

// Finalizer is on an Etcd whose EtcdCluster goes with it.
const Finalizer = "cozy-etcd.io/delete-cluster"

// AnnotationWrapper is on an EtcdCluster that follows the Etcd of its name. Its value is what annotation cozy-etcd.io/changes goes back to once that is gone. There is no owner
// reference: the garbage collector would delete a tenant's data with a file in Git.
const AnnotationWrapper = "cozy-etcd.io/wrapper"

// Annotations of an EtcdCluster, or of the Etcd that it follows, by which its members are defragmented by themselves.
const (
	// AnnotationDefragment is when it is looked whether that is worth it, as five fields of cron.
	AnnotationDefragment = "cozy-etcd.io/defragment"
	// AnnotationDefragmentFree is how much a member's database file must have free.
	AnnotationDefragmentFree = "cozy-etcd.io/defragment-free"
	// AnnotationDefragmentFull is the percentage of the quota at which less will do.
	AnnotationDefragmentFull = "cozy-etcd.io/defragment-full"
)

// AnnotationDeletionPolicy is on an Etcd and says what becomes of the EtcdCluster when the Etcd is deleted. Without it that is DeletionKeep.
const (
	AnnotationDeletionPolicy = "cozy-etcd.io/deletion-policy"
	DeletionKeep             = "Keep"
	DeletionDelete           = "Delete"
)

// AnnotationAllowDeletion set to "true" on an Etcd or its EtcdCluster lets DeletionDelete delete a cluster that control planes still use.
const AnnotationAllowDeletion = "cozy-etcd.io/allow-deletion"

// AnnotationBackupClass is on an Etcd and names the BackupClass that keeps the data while a commit makes the etcd anew. Without it that is the only one for etcds.
const AnnotationBackupClass = "cozy-etcd.io/backup-class"

// Reasons of the Ready condition.
const (
	ReasonCurrent           = "Current"
	ReasonCreating          = "Creating"
	ReasonChanging          = "Changing"
	ReasonWaitingForMembers = "WaitingForMembers"
	ReasonWaitingForRequest = "WaitingForRequest"
	ReasonWaitingForRestore = "WaitingForRestore"
	ReasonDeleting          = "Deleting"
	ReasonDataStoreInUse    = "DataStoreInUse"

	ReasonWaitingForConfirmation = "WaitingForConfirmation"
	ReasonRecreating             = "Recreating"

	ReasonSpecRefused     = "SpecRefused"
	ReasonVolumeShrinks   = "VolumeShrinks"
	ReasonClusterDeleted  = "ClusterDeleted"
	ReasonRequestFailed   = "RequestFailed"
	ReasonBootstrapFailed = "BootstrapFailed"
)

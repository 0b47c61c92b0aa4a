package v1alpha1

// Finalizer is set on an Etcd whose EtcdCluster is deleted with it.
const Finalizer = "cozy-etcd.io/delete-cluster"

// AnnotationWrapper is set on an EtcdCluster that is managed by the Etcd of the same name. When the Etcd is deleted,
// the annotation cozy-etcd.io/changes is reset to the value of this one. The Etcd is not the cluster's owner, because
// removing a file from Git would then delete a tenant's data.
const AnnotationWrapper = "cozy-etcd.io/wrapper"

// Annotations of an EtcdCluster, or of its Etcd, that configure automatic defragmentation.
const (
	// AnnotationDefragment is the five-field cron schedule on which the controller checks whether to defragment.
	AnnotationDefragment = "cozy-etcd.io/defragment"
	// AnnotationDefragmentFree is the free space in a member's database file that triggers a defragmentation.
	AnnotationDefragmentFree = "cozy-etcd.io/defragment-free"
	// AnnotationDefragmentFull is a percentage of the quota. Once a database file has reached that size, less free
	// space than AnnotationDefragmentFree is enough to trigger a defragmentation.
	AnnotationDefragmentFull = "cozy-etcd.io/defragment-full"
)

// AnnotationIsolateControlPlanes set to "true" on an EtcdCluster, or on its Etcd, asks the controller to enable etcd's
// authentication once two control planes share the etcd.
const AnnotationIsolateControlPlanes = "cozy-etcd.io/isolate-control-planes"

// AnnotationDeletionPolicy on an Etcd defines what happens to the EtcdCluster when the Etcd is deleted. The default is
// DeletionKeep.
const (
	AnnotationDeletionPolicy = "cozy-etcd.io/deletion-policy"
	DeletionKeep             = "Keep"
	DeletionDelete           = "Delete"
)

// AnnotationAllowDeletion set to "true" on an Etcd or its EtcdCluster lets DeletionDelete delete a cluster that control
// planes still use, or whose Helm release cannot be read.
const AnnotationAllowDeletion = "cozy-etcd.io/allow-deletion"

// AnnotationBackupClass on an Etcd names the BackupClass that stores the data while a commit recreates the cluster. It
// can be omitted if only one class applies to etcd.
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

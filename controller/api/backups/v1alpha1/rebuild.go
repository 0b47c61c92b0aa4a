package v1alpha1

// ConditionApplicationRecreated is on a RestoreJob that brings a deleted Kubernetes application back. It is True once
// the application has its data, its replicas and its worker pools.
const ConditionApplicationRecreated = "ApplicationRecreated"

// Reasons of a RestoreJob of a deleted Kubernetes application.
const (
	// ReasonRecreatingApplication means that the job creates the application, or waits for its control plane and etcd.
	ReasonRecreatingApplication = "RecreatingApplication"
	// ReasonIdentityNotFound means that the CA and the values of the deleted application were not saved.
	ReasonIdentityNotFound = "IdentityNotFound"
	// ReasonAnotherCluster means that an application or a Secret of the same name belongs to another cluster.
	ReasonAnotherCluster = "AnotherCluster"
	// ReasonDisksMissing means that the disks are gone, and that a Backup of Cozystack's has them.
	ReasonDisksMissing = "DisksMissing"
	// ReasonWritePolicyMissing means that no admission policy confines the Secrets that the controller creates.
	ReasonWritePolicyMissing = "WritePolicyMissing"
	// ReasonApplicationRefused means that the API server has refused the application or one of its Secrets.
	ReasonApplicationRefused = "ApplicationRefused"
)

const (
	// AnnotationRebuilding is on an application that a RestoreJob has created with zero replicas, until that job has
	// paused its control plane and set the replicas.
	AnnotationRebuilding = "cozy-etcd.io/rebuilding"
	// AnnotationAwaitsDataOf is on a TenantControlPlane that was stopped before it ever served. It has the UID of the
	// predecessor, and is removed together with AnnotationHalfRestored.
	AnnotationAwaitsDataOf = "cozy-etcd.io/awaits-data-of"
	// AnnotationRestoredFrom is on a TenantControlPlane that has received all data of a predecessor, and has its UID.
	AnnotationRestoredFrom = "cozy-etcd.io/restored-from"
)

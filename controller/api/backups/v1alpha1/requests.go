package v1alpha1

// AnnotationProbe on a Backup asks the controller to look for its object at once, with the current credentials. The
// controller removes the annotation when it saves the result in the condition Stored.
const AnnotationProbe = "cozy-etcd.io/probe"

// AnnotationCreatedBy on a BackupJob or RestoreJob is the user who created it with the plugin. It proves nothing,
// because whoever may write the job may set it.
const AnnotationCreatedBy = "cozy-etcd.io/created-by"

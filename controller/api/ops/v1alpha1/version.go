package v1alpha1

// AnnotationForVersion is on an UpdateVersion that the controller created: the spec.version that it was created and approved for.
// Such a request follows later edits of spec.version, except to a newer minor version, which gets a request of its own.
const AnnotationForVersion = "cozy-etcd.io/for-version"

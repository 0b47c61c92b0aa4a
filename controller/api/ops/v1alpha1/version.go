package v1alpha1

// AnnotationForVersion is set on an UpdateVersion request that the controller has created. It holds the spec.version
// for which the request was created and approved. Such a request follows later edits of spec.version. An edit to a
// newer minor version is the exception, and gets a request of its own.
const AnnotationForVersion = "cozy-etcd.io/for-version"

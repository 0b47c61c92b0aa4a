// Package kube reads and edits Kubernetes objects in the form in which an API server stores them in etcd. RefOf parses
// a key, and Decode reads a value. The package decodes only the fields that a restore needs, and its edits keep all
// other fields.
//
// The package uses these terms:
//
//   - A claim is a PersistentVolumeClaim, a volume is a PersistentVolume, and a disk is the storage behind a volume.
//     A definition is a CustomResourceDefinition (CRD).
//   - An object is terminating if it has a deletionTimestamp.
//   - An object is opaque, or unreadable, if it is encrypted at rest or cannot be decoded. Only its key is known.
package kube

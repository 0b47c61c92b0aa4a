// Package selection limits a live restore to namespaces and resources of one control plane. It also checks what
// Kubernetes would make of the result, which is a mix of restored and current objects that the control plane never had.
//
//	filter, refusal, err := Resolve(options, snapshot, prefix)  // depends only on the snapshot
//	filter.Writes(change)                                       // for each key that differs
//	findings, err := filter.Inspect(snapshot, live, writes)     // reads both sides once
//
// An undelete has to find its snapshot first. LookUp resolves the deleted object and checks that it can be undeleted.
// Package undelete then finds its deletion in a change log.
//
// The package uses the terms of package kube, and these:
//
//   - A whole restore covers all keys of a control plane. A partial restore covers a selection of them. An undelete is
//     a partial restore that creates one deleted object, together with its contents or dependents.
//   - The live object is the one in the running etcd. The result is the object that a key holds after the restore.
//   - A difference is withheld if it is selected, but the inspection decides that it must not be written.
package selection

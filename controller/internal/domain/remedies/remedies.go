// Package remedies says what a user has to do about each reason. The plugin prints these remedies, the controllers take
// their general advice from here, and the program reasondocs writes the remedies into docs/reference/reasons.md.
//
// One reason can need different remedies on different kinds of objects, so each kind has its own Table. A reason has no
// entry if it means progress, or if its cause is in another object. It also has none if the remedy depends on the case:
// the controller's message then gives the remedy.
package remedies

import "github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"

// Remedy is what a user has to do about a reason.
type Remedy struct {
	// Text has no punctuation at its end. The caller adds a colon if a command follows, and otherwise a period.
	Text string
	// OwnEtcdText replaces a Text that names a chart value, for a Kubernetes application's own etcd.
	OwnEtcdText string
	// Command has the arguments of kubectl. EtcdPlaceholder stands for the name of the etcd.
	Command string
	// AddFlag is a flag of the plugin. The operation succeeds if it is repeated with this flag.
	AddFlag string
	// DropFlag is a flag that has caused the refusal. The operation has to be repeated without it.
	DropFlag string
	// NoRetry means that repeating the same operation does not help, or does harm.
	NoRetry bool
}

// For returns the remedy as it applies to an etcd whose spec has this owner.
func (r Remedy) For(owner observed.SpecOwner) Remedy {
	if owner.OwnEtcd() && r.OwnEtcdText != "" {
		r.Text = r.OwnEtcdText
	}
	return r
}

// EtcdPlaceholder stands for the name of the etcd in the command of a remedy.
const EtcdPlaceholder = "ETCD"

// Table maps reasons to their remedies.
type Table map[string]Remedy

// Lookup returns the remedy for a reason from the first table that has one.
func Lookup(reason string, tables ...Table) (Remedy, bool) {
	for _, table := range tables {
		if remedy, found := table[reason]; found {
			return remedy, true
		}
	}
	return Remedy{}, false
}

package planning

import (
	"cmp"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/install"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// EtcdPlan is the plan for one etcd. Only this package changes it. Package execution has the progress.
type EtcdPlan struct {
	// Name is the etcd's namespace and name.
	Name client.ObjectKey
	// newest has at least its newest snapshot of each lineage, oldest first.
	newest []*importer.Item
	// Action is set by chooseAction, and does not change afterwards.
	Action Action
	// onlyDeleted means that the flags select only control planes that were deleted from the etcd.
	onlyDeleted bool
	// mayKeepRunning means that the user was advised to bring back only those.
	mayKeepRunning bool
	// child is the selected namespace, if the etcd is an ancestor's.
	child string
	// superseded means that one of its control planes was on another etcd after this etcd's last snapshot or logged
	// write. That happens if a tenant gives up its own etcd, and its control planes continue on an ancestor's.
	superseded bool
	// ownRecord is the only control plane of an application's own etcd, and nil for any other etcd.
	ownRecord *state.Record
	observed
	relatedObjects
	state.State
	// Replaced is the note of an earlier run's restore, if this run replaces its data.
	Replaced state.Note
	// servingJob names the RestoreJob of a real recovery, if the source has gained data since.
	servingJob string
	// vacatedNamespaces are the namespaces whose control planes have all moved to other etcds.
	vacatedNamespaces []string
	// Moved are the control planes whose later data another etcd's change log may have.
	Moved []client.ObjectKey

	// These fields are for --full. Namespaces has parents before their children.
	Namespaces []*NamespacePlan
	// OlderDocument means that the document describes no namespaces.
	OlderDocument bool
	// EnablesEtcd means that the run sets "etcd: true" in the Tenant.
	EnablesEtcd bool
	// namespacesDone means that the plan was made after the run had tried to create all namespaces.
	namespacesDone bool

	Installer install.Installer
	// ControlPlanes are those that return, and Omitted are the others.
	ControlPlanes []*ControlPlane
	Omitted       []Omission

	// Questions are about the etcd itself, and asksAboutDeletion is for its control planes. The etcd is not changed
	// before the user has answered them.
	Questions         []string
	asksAboutDeletion bool
	Answers           Answers

	// MayOverwrite means that a flag allows replacing data that the etcd has.
	MayOverwrite bool
	// Refusal is why the etcd cannot be recovered.
	Refusal error
}

// clone returns a copy that can be planned again without changing t.
func (t *EtcdPlan) clone() *EtcdPlan {
	copied := *t
	copied.Warnings = slices.Clone(t.Warnings)
	copied.Answers = slices.Clone(t.Answers)
	copied.ControlPlanes = nil
	for _, cp := range t.ControlPlanes {
		copied.ControlPlanes = append(copied.ControlPlanes, cp.clone())
	}
	return &copied
}

// clone copies the keys too, because comparing them with the cluster sets their outcomes.
func (cp *ControlPlane) clone() *ControlPlane {
	copied := *cp
	copied.Keys = nil
	for _, key := range cp.Keys {
		copied.Keys = append(copied.Keys, new(*key))
	}
	return &copied
}

// StateOf returns the state that a control plane gets.
func (t *EtcdPlan) StateOf(cp *ControlPlane) *state.State {
	return cmp.Or(cp.Own, &t.State)
}

// JobState returns the state that the etcd's RestoreJob restores.
func (t *EtcdPlan) JobState() *state.State {
	if cp := t.Rebuilt(); cp != nil {
		return t.StateOf(cp)
	}
	return &t.State
}

// States returns the states that this run starts to restore: the etcd's, and those of deleted control planes.
func (t *EtcdPlan) States() []*state.State {
	var states []*state.State
	if t.Action == Restore {
		states = append(states, t.JobState())
	}
	for _, cp := range t.ControlPlanes {
		if cp.Own != nil && cp.NeedsRestore {
			states = append(states, cp.Own)
		}
	}
	return states
}

// Refused reports whether the plan leaves the etcd unchanged.
func (t *EtcdPlan) Refused() bool {
	return t.Refusal != nil
}

// HasData reports whether the running etcd has data, or may have.
func (t *EtcdPlan) HasData() bool {
	return t.existingData != ""
}

// NeedsConfirmation reports whether this run would replace data, and no flag allows that.
func (t *EtcdPlan) NeedsConfirmation() bool {
	return t.Action == Restore && t.hasProtectedData()
}

// hasProtectedData reports whether the etcd has data that no flag allows replacing.
func (t *EtcdPlan) hasProtectedData() bool {
	return t.HasData() && !t.MayOverwrite
}

// overwriteValue returns the value of --overwrite-etcd that confirms replacing the etcd's data. After a recovery, it
// names that recovery's job, because the confirmation in a repeated command was meant for the data before it.
func (t *EtcdPlan) overwriteValue() string {
	if t.servingJob == "" {
		return t.Name.String()
	}
	return t.Name.String() + "=" + t.servingJob
}

// DescribeData continues a sentence about an etcd that has data.
func (t *EtcdPlan) DescribeData() string {
	if t.Outdated.IsZero() {
		return t.existingData
	}
	return fmt.Sprintf("was recovered to %s, but the source now has data of %s. It %s",
		state.FormatSecond(t.Outdated), state.FormatSecond(t.End.Time), t.existingData)
}

// ControlPlane returns a control plane of the recovered state, or nil.
func (t *EtcdPlan) ControlPlane(name client.ObjectKey) *ControlPlane {
	for _, cp := range t.ControlPlanes {
		if cp.Name == name {
			return cp
		}
	}
	return nil
}

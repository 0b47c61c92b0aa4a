package v1alpha1

import "k8s.io/apimachinery/pkg/api/meta"

// Conditions of an EtcdAutoscaler. Each is present only while it is true.
const (
	// ConditionStoragePressure means that the database needs more space.
	ConditionStoragePressure = "StoragePressure"
	// ConditionStorageLimited means that the quota cannot be raised, whether or not that is needed yet.
	ConditionStorageLimited = "StorageLimited"
	// ConditionMemoryPressure means that the members need more memory.
	ConditionMemoryPressure = "MemoryPressure"
	// ConditionMemoryLimited means that the memory cannot be raised, whether or not that is needed yet.
	ConditionMemoryLimited = "MemoryLimited"
)

// Reasons of the Ready condition.
const (
	ReasonWatching           = "Watching"
	ReasonScaling            = "Scaling"
	ReasonDefragmenting      = "Defragmenting"
	ReasonCoolingDown        = "CoolingDown"
	ReasonLimited            = "Limited"
	ReasonSuspended          = "Suspended"
	ReasonMembersUnavailable = "MembersUnavailable"
	ReasonEtcdNotFound       = "EtcdNotFound"
	ReasonAutoscalerRefused  = "AutoscalerRefused"
)

// Reasons of ConditionStoragePressure and ConditionMemoryPressure.
const (
	ReasonAboveThreshold = "AboveThreshold"
	ReasonGrowingFast    = "GrowingFast"
	ReasonNoSpaceAlarm   = "NoSpaceAlarm"
	ReasonOOMKilled      = "OOMKilled"
)

// Reasons of ConditionStorageLimited and ConditionMemoryLimited.
const (
	ReasonAtMaximum      = "AtMaximum"
	ReasonNotExpandable  = "NotExpandable"
	ReasonNamespaceLimit = "NamespaceLimit"
	ReasonCannotRestart  = "CannotRestart"
	ReasonRolloutBlocked = "RolloutBlocked"
	ReasonRolloutFailed  = "RolloutFailed"
	ReasonOwnedByVPA     = "OwnedByVPA"
	ReasonNoMemoryLimit  = "NoMemoryLimit"
)

// Shortage is a resource that an etcd needs more of, and that its autoscaler cannot raise.
// +kubebuilder:object:generate=false
type Shortage struct {
	// Resource is "storage" or "memory".
	Resource string
	// Reason and Message are those of the condition that limits it. The message includes a remedy.
	Reason, Message string
}

// Shortages returns the resources that are both under pressure and limited.
func (a *EtcdAutoscaler) Shortages() []Shortage {
	resources := []struct{ name, pressure, limited string }{
		{name: "storage", pressure: ConditionStoragePressure, limited: ConditionStorageLimited},
		{name: "memory", pressure: ConditionMemoryPressure, limited: ConditionMemoryLimited},
	}

	var all []Shortage
	for _, r := range resources {
		underPressure := meta.IsStatusConditionTrue(a.Status.Conditions, r.pressure)
		limited := meta.IsStatusConditionTrue(a.Status.Conditions, r.limited)
		if underPressure && limited {
			limit := meta.FindStatusCondition(a.Status.Conditions, r.limited)
			all = append(all, Shortage{Resource: r.name, Reason: limit.Reason, Message: limit.Message})
		}
	}
	return all
}

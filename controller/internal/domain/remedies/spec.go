package remedies

import (
	"strings"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// The remedies in this file change an etcd's spec, so they depend on who owns it. An unknown owner may be any chart, and
// gets the words of charts/etcd. The sentences have no punctuation at their end, so that a message can continue them.

// byAdministrator follows a field for which Cozystack's Kubernetes application has no value.
const byAdministrator = " on the EtcdCluster (see " + manual.OwnEtcdSettings + " for the administrator's steps)"

// ScaleUpOwnEtcd is the remedy for an own etcd at zero replicas, which no value of its application can have caused.
const ScaleUpOwnEtcd = "An administrator must set spec.replicas of the EtcdCluster back to 1 or 3"

// anyOwnEtcd is the owner for the tables, which know no application.
var anyOwnEtcd = observed.SpecOwner{Kind: observed.OwnerKubernetesApplication}

// ForOwner returns inValues, which names a chart value. For a Kubernetes application's own etcd, it returns inSpec, which
// names the field, and adds who can change that.
func ForOwner(owner observed.SpecOwner, inValues, inSpec string) string {
	if owner.OwnEtcd() {
		return inSpec + byAdministrator
	}
	return inValues
}

// RaiseQuotaFor also names the size, because the quota must not exceed the size of a volume.
func RaiseQuotaFor(owner observed.SpecOwner) string {
	if owner.Kind == observed.OwnerEtcdApplication {
		return "Raise spec.options.quotaBackendBytes (it follows size in the Etcd application)"
	}
	return ForOwner(owner,
		"Raise spec.options.quotaBackendBytes (chart values size and quotaBackendBytes)",
		"Raise the size, the memory and spec.options.quotaBackendBytes")
}

// ClearAlarmFor is the remedy for the alarm NOSPACE that keeps all data.
func ClearAlarmFor(owner observed.SpecOwner) string {
	return RaiseQuotaFor(owner) + ", which also clears the alarm"
}

// raiseQuotaOrDeleteKeys has both remedies for the alarm NOSPACE. The caller adds how to compact and defragment: with
// commands of the plugin, or with EtcdOpsRequests.
func raiseQuotaOrDeleteKeys(owner observed.SpecOwner) string {
	return ClearAlarmFor(owner) + "; or delete keys"
}

// FreeSpaceFor has both remedies for the alarm NOSPACE, for a user of the API.
func FreeSpaceFor(owner observed.SpecOwner) string {
	return raiseQuotaOrDeleteKeys(owner) + ", then create a Compact and a Defragment request"
}

func databaseFullText(owner observed.SpecOwner) string {
	return "The database is full (alarm NOSPACE). " + raiseQuotaOrDeleteKeys(owner) +
		", then run 'ops compact' and 'ops defrag'. See \"Database full\" at " + manual.DatabaseFull
}

// RaiseMemoryFor is the remedy for members that are OOM-killed.
func RaiseMemoryFor(owner observed.SpecOwner) string {
	return ForOwner(owner, "Raise the chart value resources.memory", "Raise the memory in spec.resources") +
		". With one member, also set " + DowntimeSetting(owner)
}

// RaiseSizeFor is the remedy for a member whose volume is full.
func RaiseSizeFor(owner observed.SpecOwner) string {
	return ForOwner(owner, "Raise the chart value size", "Raise spec.storage.size") +
		", which keeps the data. The StorageClass must allow volume expansion"
}

// SetVersionFor is the remedy for a version that is too old. version is a phrase such as "3.6.18 or later".
func SetVersionFor(owner observed.SpecOwner, version string) string {
	return ForOwner(owner, "Set version to "+version, "Set spec.version to "+version)
}

// ReplicasValue names the value that sets the number of members.
func ReplicasValue(owner observed.SpecOwner) string {
	if owner.OwnEtcd() {
		return strings.TrimSpace("etcd.replicas of the Kubernetes application " + owner.Application)
	}
	return "the chart value replicas"
}

// DowntimeSetting names what lets the controller restart the members of an etcd that has fewer than three.
func DowntimeSetting(owner observed.SpecOwner) string {
	const (
		value      = "the chart value allowDowntime: true, or "
		annotation = "the annotation " + opsv1alpha1.AnnotationAllowDowntime + `: "true" on the `
	)
	switch owner.Kind {
	case observed.OwnerEtcdApplication, observed.OwnerKubernetesApplication:
		return annotation + "EtcdCluster"
	case observed.OwnerGitOps:
		return value + annotation + "Etcd"
	default:
		return value + annotation + "EtcdCluster"
	}
}

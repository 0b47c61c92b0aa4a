package rolloutdiff

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// rolloutOrder lists the types of request that roll out an edit, in the same order as specParts.
var rolloutOrder = []opsv1alpha1.Type{
	opsv1alpha1.VolumeExpansion,
	opsv1alpha1.VerticalScaling,
	opsv1alpha1.Reconfigure,
	opsv1alpha1.UpdateVersion,
}

// Rank returns the position of a type of request in the rollout order, or -1 if the type rolls out no edit.
func Rank(requestType opsv1alpha1.Type) int {
	return slices.Index(rolloutOrder, requestType)
}

// Restarts reports whether a type of request rolls out an edit by restarting the members.
func Restarts(requestType opsv1alpha1.Type) bool {
	// Of the types that roll out an edit, only a volume expansion leaves the members running.
	return slices.Contains(rolloutOrder, requestType) && requestType != opsv1alpha1.VolumeExpansion
}

// SharesRestart reports whether one rolling restart may apply an edit of this type together with other edits. A change
// to another minor version may not share a restart, because it cannot always be rolled back. version is the desired
// version, and matters only for an UpdateVersion.
func SharesRestart(requestType opsv1alpha1.Type, version string, members []Member) bool {
	if requestType != opsv1alpha1.UpdateVersion {
		return Restarts(requestType)
	}
	for _, member := range members {
		if isOtherMinor(member.Spec.Version, version) || isOtherMinor(member.RunningVersion(), version) {
			return false
		}
	}
	return true
}

// isOtherMinor reports whether a member's version is known, and belongs to another minor version than the target.
func isOtherMinor(memberVersion, target string) bool {
	return memberVersion != "" && database.MinorOf(memberVersion) != database.MinorOf(target)
}

// CarrierOf returns the request whose rolling restart also applies the given request, or nil. That carrier lists the
// request in status.carries.
func CarrierOf(request *opsv1alpha1.EtcdOpsRequest, all []opsv1alpha1.EtcdOpsRequest) *opsv1alpha1.EtcdOpsRequest {
	for i := range all {
		if Carries(&all[i], request) {
			return &all[i]
		}
	}
	return nil
}

// Carries reports whether the carrier lists the request in status.carries.
func Carries(carrier, request *opsv1alpha1.EtcdOpsRequest) bool {
	return slices.ContainsFunc(carrier.Status.Carries, func(carried opsv1alpha1.CarriedRequest) bool {
		return carried.UID == request.UID
	})
}

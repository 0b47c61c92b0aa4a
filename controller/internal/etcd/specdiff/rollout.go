package specdiff

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

var rolloutOrder = []opsv1alpha1.Type{
	opsv1alpha1.VolumeExpansion, opsv1alpha1.VerticalScaling, opsv1alpha1.Reconfigure, opsv1alpha1.UpdateVersion,
}

// Rank returns the position of a type in the order of Edits, or -1 if it rolls out no edit.
func Rank(t opsv1alpha1.Type) int { return slices.Index(rolloutOrder, t) }

// Restarts reports whether a type rolls out an edit by restarting the members.
func Restarts(t opsv1alpha1.Type) bool { return Rank(t) > Rank(opsv1alpha1.VolumeExpansion) }

// SharesRestart reports whether one rolling restart may apply an edit of this type together with others. A change to another minor
// version may not, because it cannot always be rolled back.
func SharesRestart(t opsv1alpha1.Type, version string, members []Member) bool {
	if t != opsv1alpha1.UpdateVersion {
		return Restarts(t)
	}
	otherMinor := func(v string) bool { return v != "" && database.MinorOf(v) != database.MinorOf(version) }
	return !slices.ContainsFunc(members, func(m Member) bool { return otherMinor(m.Spec.Version) || otherMinor(m.RunningVersion()) })
}

// CarrierOf returns the request that lists r in status.carries, or nil.
func CarrierOf(r *opsv1alpha1.EtcdOpsRequest, all []opsv1alpha1.EtcdOpsRequest) *opsv1alpha1.EtcdOpsRequest {
	for i := range all {
		if Carries(&all[i], r) {
			return &all[i]
		}
	}
	return nil
}

// Carries reports whether a request lists another in status.carries.
func Carries(carrier, r *opsv1alpha1.EtcdOpsRequest) bool {
	return slices.ContainsFunc(carrier.Status.Carries, func(c opsv1alpha1.CarriedRequest) bool { return c.UID == r.UID })
}

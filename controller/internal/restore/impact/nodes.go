package impact

import (
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// A Replace removes the Nodes that joined after the backup. Cluster API then deletes their machines, with all local data.
// The method Live keeps Nodes.

// RootsWithGuardedNodes returns the roots of the control planes whose Nodes of Cluster API a Replace must not remove.
// These are the control planes that the method Live could restore instead, provided that etcd has a quorum.
func (s Survey) RootsWithGuardedNodes() []backupstrategy.Schema {
	// After a loss of data, only a Replace continues the lineage and raises the revision.
	if !s.guardsNeighbors() || s.cp.AllowNodeRemoval || !s.continuesBackup() {
		return nil
	}
	var roots []backupstrategy.Schema
	for _, plane := range s.controlPlanes {
		hasObjects := !slices.Contains(s.findings.OtherRoots, string(plane.root))
		if s.isRestoredUser(plane) && hasObjects && !s.isBlocked(plane) {
			roots = append(roots, plane.root)
		}
	}
	return roots
}

// NodesAtRisk names those of some Nodes of Cluster API, each given as root/name, for whose sake a Replace is refused.
func (s Survey) NodesAtRisk(nodes []string) report.Names {
	guarded := s.RootsWithGuardedNodes()
	return s.nodeNames(slices.DeleteFunc(slices.Clone(nodes), func(node string) bool {
		root, _, _ := strings.Cut(node, "/")
		return !slices.Contains(guarded, backupstrategy.Schema(root))
	}))
}

package replace

import (
	"context"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/impact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// needsNodeCheck reports whether checkNodes can refuse the restore now.
func needsNodeCheck(rc *steps.Context, survey impact.Survey) bool {
	mayRemoveNodes := len(rc.Checkpoint.Findings.MachineNodes) > 0 || rc.State.Gates.Fenced
	return mayRemoveNodes && len(survey.RootsWithGuardedNodes()) > 0
}

// checkNodes refuses the restore if it would remove a Node of Cluster API that the method Live would keep. Just before
// the deletion, it also looks for Nodes that have joined since the review. If etcd cannot be read then, the review stands.
func checkNodes(ctx context.Context, rc *steps.Context, survey impact.Survey) *observed.Problem {
	if !needsNodeCheck(rc, survey) {
		return nil
	}
	nodes := rc.Checkpoint.Findings.MachineNodes
	if aboutToDelete := rc.State.Gates.Fenced; aboutToDelete {
		joined, err := machineNodesSinceReview(ctx, rc, survey.RootsWithGuardedNodes())
		if err != nil {
			log.FromContext(ctx).Error(err, "cannot look for Nodes that have joined since the review")
		}
		nodes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(nodes, joined))))
	}

	atRisk := survey.NodesAtRisk(nodes)
	if atRisk.Count == 0 {
		return nil
	}
	message := fmt.Sprintf("a Replace would remove %s that joined after the backup: %s. "+
		"Cluster API would then delete %s, with all local data. "+
		`To keep %s and restore the rest, run "%s". To discard %[4]s, set spec.options.%[6]s, or run "%[7]s"`,
		text.Count(atRisk.Count, "Node"), atRisk.Join(maxMessageNames), text.Form(atRisk.Count, "its machine", "their machines"),
		text.Form(atRisk.Count, "it", "them"), joboptions.LiveCommand(rc.Job),
		joboptions.AllowNodeRemoval, joboptions.ReplaceCommandWith(rc.Job, joboptions.AllowNodeRemoval, true))
	return &observed.Problem{Reason: backupsv1alpha1.ReasonNodeAtRisk, Message: message}
}

// machineNodesSinceReview returns the Nodes of Cluster API, as root/name, that were created after the review read etcd.
func machineNodesSinceReview(ctx context.Context, rc *steps.Context, roots []backupstrategy.Schema) ([]string, error) {
	found := rc.Checkpoint.Findings
	space, err := rc.NewReviewer().DialMember(ctx, found.LiveMember)
	if err != nil {
		return nil, err
	}
	defer func() { _ = space.Close() }()

	var nodes []string
	for _, root := range roots {
		from, to := rangeOf(root.Prefix() + kube.NodesFolder)
		for node, err := range space.Range(ctx, from, to) {
			if err != nil {
				return nodes, err
			}
			if node.Created > found.LiveRevision && kube.MayHaveMachine(node.Value) {
				nodes = append(nodes, string(root)+"/"+string(node.Key[len(from):]))
			}
		}
	}
	return nodes, nil
}

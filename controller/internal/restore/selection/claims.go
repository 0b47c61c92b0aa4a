package selection

import (
	"strconv"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// claimDeletionProblem says why Kubernetes deletes a PersistentVolumeClaim after the restore. It returns "" if the
// claim stays.
//
// bindingRestored is true if the restore writes the claim or its volume. If it is false, a problem counts only if the
// restore makes the claim's outcome worse.
func (insp *inspection) claimDeletionProblem(
	claim *comparedKey, bindingRestored bool,
) (problem string, uncertain bool) {
	outcomeAfter := insp.claimOutcome(claim, after)
	if outcomeAfter == stays {
		return "", false
	}
	if !bindingRestored {
		// A higher outcome is worse.
		restoreMakesItWorse := outcomeAfter > insp.claimOutcome(claim, before)
		if !restoreMakesItWorse {
			return "", false
		}
	}

	itsClaim := "its claim " + kube.Printable(claim.Path())
	switch {
	case outcomeAfter == unknown:
		return "whether " + itsClaim + " is deleted afterwards " +
			"depends on objects that are encrypted at rest or unreadable", true
	case claim.on[after].Terminating():
		return itsClaim + " is being deleted", false
	case insp.scaleDownOutcome(claim, after) == deleted:
		return "the restore scales down a StatefulSet whose whenScaled policy deletes " + itsClaim, false
	}
	return itsClaim + " would be garbage-collected, because it or its namespace is left without an owner", false
}

// claimOutcome returns the worst of three outcomes: that of the claim itself, that of its namespace, and what its
// StatefulSet does to it.
func (insp *inspection) claimOutcome(claim *comparedKey, s side) outcome {
	worst := insp.graph.keyOutcome(claim, s)

	namespace := insp.lookUp(kube.Namespaces, claim.Namespace)
	if namespace.on[s] != nil {
		worst = max(worst, insp.graph.keyOutcome(namespace, s))
	}
	return max(worst, insp.scaleDownOutcome(claim, s))
}

// scaleDownOutcome returns what a StatefulSet does to a claim whose name has the form TEMPLATE-SET-ORDINAL.
func (insp *inspection) scaleDownOutcome(claim *comparedKey, s side) outcome {
	rest, suffix, _ := strings.CutLast(claim.Name, "-")
	ordinal, err := strconv.ParseInt(suffix, 10, 64)
	if err != nil {
		return stays
	}

	// The names of both the template and the set may contain dashes, so the set's name may start after any dash.
	worst := stays
	for {
		_, setName, found := strings.Cut(rest, "-")
		if !found {
			return worst
		}
		worst = max(worst, insp.ordinalOutcome(claim.Namespace+"/"+setName, ordinal, s))
		rest = setName
	}
}

// ordinalOutcome returns what a StatefulSet does to the claims of one replica. setPath is the namespace/name of the
// StatefulSet. The claims count as staying unless the restore writes the StatefulSet or its autoscaler.
func (insp *inspection) ordinalOutcome(setPath string, ordinal int64, s side) outcome {
	setKey := insp.lookUp(kube.StatefulSets, setPath)
	set := setKey.on[s]
	if set == nil {
		return stays
	}

	autoscaler := insp.setAutoscalers[setPath]
	autoscalerWritten := autoscaler != nil && autoscaler.written
	if !setKey.written && !autoscalerWritten {
		return stays
	}

	if set.Opaque {
		mayShrinkLiveSet := s == after && setKey.on[before] != nil
		if mayShrinkLiveSet {
			return unknown
		}
		return stays
	}

	replicas := set.Replicas
	if autoscaler != nil && autoscaler.on[s] != nil {
		replicas = min(replicas, autoscaler.on[s].MaxReplicas)
	}

	hasReplica := ordinal >= set.FirstOrdinal && ordinal < set.FirstOrdinal+replicas
	if !hasReplica && set.WhenScaled == "Delete" {
		return deleted
	}
	return stays
}

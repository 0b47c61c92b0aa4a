package report

import (
	"cmp"
	"fmt"

	"k8s.io/utils/ptr"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// unfinishedRefusal refuses a partial restore of a control plane that another job left half restored or stopped, unless it has that
// job's selection. It could not start the control plane, and would check objects of which only some are restored.
func (s Survey) unfinishedRefusal() *checkpoint.Refusal {
	for _, p := range s.controlPlanes {
		if !s.cp.Partial() || !p.uses() {
			continue
		}
		value, half := p.current.Annotations[backupsv1alpha1.AnnotationHalfRestored]
		job, part := p.current.Annotations[backupsv1alpha1.AnnotationAsleepFor], kamaji.HalfRestoredPart(value)
		stopped := job != "" && job != string(s.cp.Job.UID) && ptr.Deref(p.current.Spec.ControlPlane.Deployment.Replicas, 1) == 0
		if (!half && !stopped) || part == s.cp.Part() {
			continue
		}
		remedy := "Restore the whole control plane first"
		if part != "" {
			remedy = "First repeat that restore, whose options were " + printable(part) + ", or restore the whole control plane"
		}
		return &checkpoint.Refusal{Reason: backupsv1alpha1.ReasonControlPlaneHalfRestored, Message: fmt.Sprintf(
			"an unfinished operation left %s stopped or half restored, and this partial restore would not complete it. %s", p.name(), remedy)}
	}
	return nil
}

func (s *Scope) writeSelection(line printer) {
	switch {
	case s.Selection.AddOnly:
		line("Selection: %s, only where they are missing", s.Selection.Objects())
	case s.Selection.Partial():
		line("Selection: %s", s.Selection.Objects())
	}
}

func (s *Scope) writeNeeds(line printer) {
	if len(s.Needs) == 0 {
		return
	}
	line("Needs from outside the selection:")
	listed := s.Needs[:min(len(s.Needs), textNames)]
	for _, n := range listed {
		name, by := n.Name, n.NeededBy
		if detail := cmp.Or(n.UID, n.Version, n.TakenBy); detail != "" {
			name += " (" + detail + ")"
		}
		if n.Others > 0 {
			by += " and " + text.Count(n.Others, "other")
		}
		line("  %-11s %s %s, for %s", n.State, n.Type, name, by)
	}
	if rest := len(s.Needs) - len(listed) + s.UnlistedNeeds; rest > 0 {
		line("  %s", text.Count(rest, "other"))
	}
}

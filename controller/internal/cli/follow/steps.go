package follow

import (
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

// HowToFollow returns the command that follows an operation.
func HowToFollow(o client.Object, hints hint.Scope) hint.Step {
	return hint.Step{Text: "To follow it:", Command: hints.Plugin("follow", kinds.RefOf(o).Arg())}
}

// HowToAbort says what deleting an unfinished operation does in its current state. The step has no command if the
// deletion would not stop the operation, or has already been requested.
func HowToAbort(o client.Object, hints hint.Scope) hint.Step {
	ref := kinds.RefOf(o)
	name := ref.String()
	state := kinds.StateOf(o)
	// Committed means that it is too late for a deletion to stop the operation.
	if state.Committed {
		return hint.Step{Text: "It can no longer be aborted: it runs to its end even if you delete " + name + "."}
	}
	if o.GetDeletionTimestamp() != nil {
		return hint.Step{Text: name + " is already being deleted, and stops as soon as that is safe."}
	}

	// The controller sets this label on the requests that it creates to roll out an edit of the EtcdCluster.
	rollsOutEdit := o.GetLabels()[opsv1alpha1.LabelEdited] != ""
	step := hint.Step{Command: hints.Kubectl("delete", ref.Arg())}
	switch {
	case ref.Kind == kinds.BackupJob:
		step.Text = "To abort " + name + ", delete it. Its unfinished snapshot is discarded:"
	case ref.Kind == kinds.RestoreJob:
		step.Text = "To abort " + name + ", delete it. " +
			"That works only until it begins to delete the cluster or write keys:"
	case state.Reason == opsv1alpha1.ReasonCarried:
		step.Text = "To withdraw the change of " + name + ", delete it, and revert the edit if it is for one. " +
			"The rolling restart that carries it continues:"
	case rollsOutEdit:
		return hint.Step{Text: "To abort " + name + ", revert the change that it rolls out, in the chart's values, " +
			"in Git or wherever you made it. If you delete the request instead, the controller creates another."}
	default:
		step.Text = "To abort " + name + ", delete it. It stops after the current member, and undoes nothing:"
	}
	return step
}

package gitops

import (
	"cmp"
	"context"
	"fmt"
	"time"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, gitopsv1alpha1.ChangeRequestStatus]
	// Row is one state of an Etcd.
	Row = statemachine.Rule[Observed, *reconcileContext, gitopsv1alpha1.ChangeRequestStatus]
)

// Table is what an Etcd goes through.
var Table = statemachine.Table[Observed, *reconcileContext, gitopsv1alpha1.ChangeRequestStatus]{
	{Name: "being deleted", When: func(s Observed) bool { return s.Deleting }, Rules: []Row{
		statemachine.On("KeepCluster", func(s Observed) bool { return s.Held && !s.Deletes }, letGo),
		statemachine.On("AwaitRestoreToDelete", func(s Observed) bool { return s.Held && s.Restore != "" }, awaitRestore),
		statemachine.On("InUse", func(s Observed) bool { return s.Held && s.InUse != "" && !s.Cluster.Deleting }, inUse),
		statemachine.On("DeleteCluster", func(s Observed) bool { return s.Held && s.Cluster != nil && !s.Cluster.Deleting }, deleteCluster),
		statemachine.On("AwaitDeletion", func(s Observed) bool { return s.Held && s.Cluster != nil }, awaitDeletion),
		statemachine.On("LetGo", func(s Observed) bool { return s.Held }, letGo),
		statemachine.On("Gone", always, func(Observed) Decision { return Decision{Verb: statemachine.Idle} }),
	}},
	{Name: "before anything else", Rules: []Row{
		statemachine.On("Unclear", func(s Observed) bool { return s.Unclear != "" }, unclear),
		statemachine.On("Hold", func(s Observed) bool { return s.Deletes && !s.Held }, hold),
		statemachine.On("Unhold", func(s Observed) bool { return !s.Deletes && s.Held }, letGo),
		statemachine.On("AwaitRecreation", func(s Observed) bool { return s.Recreating != "" }, awaitRecreation),
		statemachine.On("AwaitRestore", func(s Observed) bool { return s.Restore != "" }, awaitRestore),
	}},
	{Name: "without an EtcdCluster", When: func(s Observed) bool { return s.Cluster == nil }, Rules: []Row{
		statemachine.On("ClusterDeleted", func(s Observed) bool { return s.Had }, clusterDeleted),
		statemachine.On("NotCreated", func(s Observed) bool { return s.Refused != "" }, refused),
		statemachine.On("Create", always, create),
	}},
	{Name: "with an EtcdCluster", Rules: []Row{
		statemachine.On("AwaitFormerCluster", func(s Observed) bool { return s.Cluster.Deleting }, awaitDeletion),
		statemachine.On("Mark", func(s Observed) bool { return !s.Cluster.Marked }, mark),
		statemachine.On("VolumeShrinks", func(s Observed) bool { return s.Shrinks != "" }, shrinks),
		statemachine.On("NotChanged", func(s Observed) bool { return s.Refused != "" }, refused),
		statemachine.On("GaveUp", func(s Observed) bool { return s.Cluster.GaveUp != "" && !s.serves() }, gaveUp),
		statemachine.On("Retract", func(s Observed) bool { return s.Cluster.Obsolete != "" }, retract),
		statemachine.On("Note", func(s Observed) bool { return s.failed() && s.next().Written && !s.next().Request.Noted }, note),
		statemachine.On("Withdraw", func(s Observed) bool { return s.failed() && s.next().Written && s.next().Shared }, withdraw),
		statemachine.On("RequestFailed", Observed.failed, requestFailed),
		statemachine.On("AwaitMembers", Observed.awaitsMembers, awaitMembers),
		statemachine.On("NoBackupClass", func(s Observed) bool { return s.unasked() && s.next().Lacks != "" }, noBackupClass),
		statemachine.On("Ask", Observed.unasked, askFor),
		statemachine.On("AwaitConfirmation", Observed.unconfirmed, awaitConfirmation),
		statemachine.On("Write", func(s Observed) bool { return s.next() != nil && !s.next().Written && !s.next().Asks }, write),
		statemachine.On("AwaitRequest", func(s Observed) bool { return s.next() != nil }, awaitRequest),
		statemachine.On("Current", always, current),
	}},
}

func always(Observed) bool { return true }

func do(name string, deed func(*reconcileContext, context.Context) error, reason, format string, args ...any) Decision {
	return Decision{
		Verb: statemachine.Do, Action: statemachine.Action[*reconcileContext]{Name: name, Do: deed}, RequeueAfter: statemachine.Immediately, Reason: reason, Message: fmt.Sprintf(format, args...),
		Detail: gitopsv1alpha1.InProgress,
	}
}

func quiet(d Decision) Decision {
	d.SkipStatus = true
	return d
}

// lookAgain is a net below the watches, and the clock for locks and policies, which have none here.
const lookAgain = 30 * time.Second

func wait(sum gitopsv1alpha1.ChangeRequestStatus, reason, format string, args ...any) Decision {
	return Decision{Verb: statemachine.Wait, RequeueAfter: lookAgain, Reason: reason, Message: fmt.Sprintf(format, args...), Detail: sum}
}

// fail says what only another commit, or a person, can change. What the API server refuses now it may take later.
func fail(reason, format string, args ...any) Decision {
	return Decision{Verb: statemachine.Fail, RequeueAfter: 10 * lookAgain, Reason: reason, Message: fmt.Sprintf(format, args...), Detail: gitopsv1alpha1.Failed}
}

func hold(Observed) Decision {
	return quiet(do("Hold", (*reconcileContext).hold, gitopsv1alpha1.ReasonChanging, "holding the Etcd, as its EtcdCluster goes with it"))
}

func letGo(Observed) Decision {
	return quiet(do("LetGo", (*reconcileContext).letGo, gitopsv1alpha1.ReasonDeleting, "the Etcd is not held any longer"))
}

func deleteCluster(s Observed) Decision {
	return do("DeleteCluster", (*reconcileContext).deleteCluster, gitopsv1alpha1.ReasonDeleting, "deleting EtcdCluster %q, as annotation %s says", s.Name, gitopsv1alpha1.AnnotationDeletionPolicy)
}

func inUse(s Observed) Decision {
	return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonDataStoreInUse,
		"EtcdCluster %q was not deleted: it holds the data of %s. Delete those TenantControlPlanes first. "+
			"To keep the cluster, annotate this Etcd with %s=%s. To delete it with their data, annotate it with %s=true",
		s.Name, s.InUse, gitopsv1alpha1.AnnotationDeletionPolicy, gitopsv1alpha1.DeletionKeep, gitopsv1alpha1.AnnotationAllowDeletion)
}

func awaitDeletion(s Observed) Decision {
	return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonDeleting, "EtcdCluster %q is being deleted", s.Name)
}

func unclear(s Observed) Decision { return fail(gitopsv1alpha1.ReasonSpecRefused, "%s", s.Unclear) }

func awaitRestore(s Observed) Decision {
	return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForRestore, "%s", s.Restore)
}

func clusterDeleted(s Observed) Decision {
	return fail(gitopsv1alpha1.ReasonClusterDeleted, "somebody deleted EtcdCluster %q, and a new one would be empty: create a RestoreJob for its last Backup; or, to begin with an empty one, "+
		"delete this Etcd and apply it again", s.Name)
}

func refused(s Observed) Decision {
	return fail(gitopsv1alpha1.ReasonSpecRefused, "nothing was changed: %s", s.Refused)
}

func create(s Observed) Decision {
	return do("Create", (*reconcileContext).create, gitopsv1alpha1.ReasonCreating, "creating EtcdCluster %q", s.Name)
}

func mark(s Observed) Decision {
	return do("Mark", (*reconcileContext).mark, gitopsv1alpha1.ReasonChanging, "EtcdCluster %q follows this Etcd", s.Name)
}

func shrinks(s Observed) Decision { return fail(gitopsv1alpha1.ReasonVolumeShrinks, "%s", s.Shrinks) }

func gaveUp(s Observed) Decision {
	return fail(gitopsv1alpha1.ReasonBootstrapFailed, "the etcd-operator has given up on the first member for good: %s. Remove the cause and delete EtcdCluster %q, which holds no data: it is made anew",
		s.Cluster.GaveUp, s.Name)
}

func note(s Observed) Decision {
	d := wait(gitopsv1alpha1.InProgress, gitopsv1alpha1.ReasonRequestFailed, "EtcdOpsRequest %q has not brought %s to the members", s.next().Request.Name, s.next().Part)
	d.RequeueAfter = statemachine.Immediately
	return d
}

func withdraw(s Observed) Decision {
	return do("Withdraw", (*reconcileContext).withdraw, gitopsv1alpha1.ReasonRequestFailed, "EtcdOpsRequest %q has not brought %s to the members: the EtcdCluster gets the former value again, so that no new member is made with this one",
		s.next().Request.Name, s.next().Part)
}

func requestFailed(s Observed) Decision {
	r := s.next().Request
	return fail(gitopsv1alpha1.ReasonRequestFailed, "%s did not reach the members: %s. Commit another value; or remove the cause, and delete EtcdOpsRequest %q if it is still there", s.next().Part, r.Message, r.Name)
}

func awaitMembers(s Observed) Decision {
	c := s.Cluster
	d := wait(gitopsv1alpha1.InProgress, gitopsv1alpha1.ReasonWaitingForMembers, "Members: %d ready, %d present, %d desired", c.Ready, c.Present, c.Wanted)
	if c.StaleTarget != "" {
		d.Message += ". " + c.StaleTarget
	}
	return d
}

func write(s Observed) Decision {
	return do("Write", (*reconcileContext).write, gitopsv1alpha1.ReasonChanging, "writing %s to the EtcdCluster", s.next().Part)
}

func askFor(s Observed) Decision {
	return do("Ask", (*reconcileContext).ask, gitopsv1alpha1.ReasonChanging, "making an EtcdOpsRequest for %s", s.next().Part)
}

func retract(s Observed) Decision {
	return quiet(do("Retract", (*reconcileContext).retract, gitopsv1alpha1.ReasonChanging, "deleting EtcdOpsRequest %q, which has changed nothing", s.Cluster.Obsolete))
}

func noBackupClass(s Observed) Decision {
	return fail(gitopsv1alpha1.ReasonSpecRefused, "another %s makes the etcd anew from a Backup, and %s", s.next().Part, s.next().Lacks)
}

// stall ends the wait of an upgrade by Flux, though nothing has failed. The restore waits for such an upgrade, and control planes would sleep until its timeout.
func stall(d Decision) Decision {
	d.Verb = statemachine.Fail
	return d
}

func awaitConfirmation(s Observed) Decision {
	r := s.next().Request
	return stall(wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForConfirmation, "another %s takes an outage: EtcdOpsRequest %q %s", s.next().Part, r.Name,
		cmp.Or(r.Message, "is about to say how long")))
}

func awaitRecreation(s Observed) Decision {
	d := wait(gitopsv1alpha1.InProgress, gitopsv1alpha1.ReasonRecreating, "EtcdOpsRequest %q makes the etcd anew", s.Recreating)
	if s.Replaced { // the upgrade that follows the restore waits, and succeeds
		return d
	}
	return stall(d)
}

func awaitRequest(s Observed) Decision {
	step := s.next()
	switch {
	case step.Request != nil && step.Request.Withheld != "":
		return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForRequest, "EtcdOpsRequest %q for %s is not approved yet. %s",
			step.Request.Name, step.Part, step.Request.Withheld)
	case step.Mode != "" && (step.Request == nil || step.Request.Waits):
		return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForRequest, "running members have another %s, and keep it until a person says go, as annotation %s is %s", step.Part, opsv1alpha1.AnnotationChanges, step.Mode)
	case step.Asks && step.Request != nil && step.Request.Waits && !step.Request.Automatic:
		return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForRequest, "somebody has written another password into Secret %q, where the operator reads it: stop them. EtcdOpsRequest %q %s",
			s.Cluster.RootSecret, step.Request.Name, step.Request.Message)
	case step.Request != nil:
		return wait(gitopsv1alpha1.InProgress, gitopsv1alpha1.ReasonWaitingForRequest, "EtcdOpsRequest %q brings %s to the members", step.Request.Name, step.Part)
	}
	return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForRequest, "running members have another %s: waiting for its EtcdOpsRequest", step.Part)
}

func current(s Observed) Decision {
	n := s.Cluster.Wanted
	d := Decision{Verb: statemachine.Succeed, Reason: gitopsv1alpha1.ReasonCurrent, Detail: gitopsv1alpha1.Current}
	d.Message = fmt.Sprintf("%s %s with what the spec says", text.Count(n, "member"), text.Form(n, "runs", "run"))
	if name := s.Cluster.RootSecret; name != "" {
		d.RequeueAfter = 10 * lookAgain // Secrets have no watch
		d.Message += fmt.Sprintf(". Keep Secret %q: the operator reads the password there", name)
	}
	return d
}

package gitops

import (
	"cmp"
	"context"
	"fmt"
	"time"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/plural"
)

type (
	// Decision is what to do next.
	Decision = engine.Decision[*pass, gitopsv1alpha1.ChangeRequestStatus]
	// Row is one state of an Etcd.
	Row = engine.Row[Seen, *pass, gitopsv1alpha1.ChangeRequestStatus]
)

// Table is what an Etcd goes through.
var Table = engine.Table[Seen, *pass, gitopsv1alpha1.ChangeRequestStatus]{
	{Name: "being deleted", When: func(s Seen) bool { return s.Deleting }, Rows: []Row{
		engine.On("KeepCluster", func(s Seen) bool { return s.Held && !s.Deletes }, letGo),
		engine.On("AwaitRestoreToDelete", func(s Seen) bool { return s.Held && s.Restore != "" }, awaitRestore),
		engine.On("InUse", func(s Seen) bool { return s.Held && s.InUse != "" && !s.Cluster.Deleting }, inUse),
		engine.On("DeleteCluster", func(s Seen) bool { return s.Held && s.Cluster != nil && !s.Cluster.Deleting }, deleteCluster),
		engine.On("AwaitDeletion", func(s Seen) bool { return s.Held && s.Cluster != nil }, awaitDeletion),
		engine.On("LetGo", func(s Seen) bool { return s.Held }, letGo),
		engine.On("Gone", always, func(Seen) Decision { return Decision{Verb: engine.Rest} }),
	}},
	{Name: "before anything else", Rows: []Row{
		engine.On("Unclear", func(s Seen) bool { return s.Unclear != "" }, unclear),
		engine.On("Hold", func(s Seen) bool { return s.Deletes && !s.Held }, hold),
		engine.On("Unhold", func(s Seen) bool { return !s.Deletes && s.Held }, letGo),
		engine.On("AwaitRecreation", func(s Seen) bool { return s.Recreating != "" }, awaitRecreation),
		engine.On("AwaitRestore", func(s Seen) bool { return s.Restore != "" }, awaitRestore),
	}},
	{Name: "without an EtcdCluster", When: func(s Seen) bool { return s.Cluster == nil }, Rows: []Row{
		engine.On("ClusterDeleted", func(s Seen) bool { return s.Had }, clusterDeleted),
		engine.On("NotCreated", func(s Seen) bool { return s.Refused != "" }, refused),
		engine.On("Create", always, create),
	}},
	{Name: "with an EtcdCluster", Rows: []Row{
		engine.On("AwaitFormerCluster", func(s Seen) bool { return s.Cluster.Deleting }, awaitDeletion),
		engine.On("Mark", func(s Seen) bool { return !s.Cluster.Marked }, mark),
		engine.On("VolumeShrinks", func(s Seen) bool { return s.Shrinks != "" }, shrinks),
		engine.On("NotChanged", func(s Seen) bool { return s.Refused != "" }, refused),
		engine.On("GaveUp", func(s Seen) bool { return s.Cluster.GaveUp != "" && !s.serves() }, gaveUp),
		engine.On("Retract", func(s Seen) bool { return s.Cluster.Obsolete != "" }, retract),
		engine.On("Note", func(s Seen) bool { return s.failed() && s.next().Written && !s.next().Request.Noted }, note),
		engine.On("Withdraw", func(s Seen) bool { return s.failed() && s.next().Written && s.next().Shared }, withdraw),
		engine.On("RequestFailed", Seen.failed, requestFailed),
		engine.On("AwaitMembers", Seen.awaitsMembers, awaitMembers),
		engine.On("NoBackupClass", func(s Seen) bool { return s.unasked() && s.next().Lacks != "" }, noBackupClass),
		engine.On("Ask", Seen.unasked, askFor),
		engine.On("AwaitConfirmation", Seen.unconfirmed, awaitConfirmation),
		engine.On("Write", func(s Seen) bool { return s.next() != nil && !s.next().Written && !s.next().Asks }, write),
		engine.On("AwaitRequest", func(s Seen) bool { return s.next() != nil }, awaitRequest),
		engine.On("Current", always, current),
	}},
}

func always(Seen) bool { return true }

func do(name string, deed func(*pass, context.Context) error, reason, format string, args ...any) Decision {
	return Decision{
		Verb: engine.Do, Deed: engine.Deed[*pass]{Name: name, Do: deed}, Recheck: engine.Soon, Reason: reason, Message: fmt.Sprintf(format, args...),
		Detail: gitopsv1alpha1.InProgress,
	}
}

func quiet(d Decision) Decision {
	d.Quiet = true
	return d
}

// lookAgain is a net below the watches, and the clock for locks and policies, which have none here.
const lookAgain = 30 * time.Second

func wait(sum gitopsv1alpha1.ChangeRequestStatus, reason, format string, args ...any) Decision {
	return Decision{Verb: engine.Wait, Recheck: lookAgain, Reason: reason, Message: fmt.Sprintf(format, args...), Detail: sum}
}

// fail says what only another commit, or a person, can change. What the API server refuses now it may take later.
func fail(reason, format string, args ...any) Decision {
	return Decision{Verb: engine.Fail, Recheck: 10 * lookAgain, Reason: reason, Message: fmt.Sprintf(format, args...), Detail: gitopsv1alpha1.Failed}
}

func hold(Seen) Decision {
	return quiet(do("Hold", (*pass).hold, gitopsv1alpha1.ReasonChanging, "holding the Etcd, as its EtcdCluster goes with it"))
}

func letGo(Seen) Decision {
	return quiet(do("LetGo", (*pass).letGo, gitopsv1alpha1.ReasonDeleting, "the Etcd is not held any longer"))
}

func deleteCluster(s Seen) Decision {
	return do("DeleteCluster", (*pass).deleteCluster, gitopsv1alpha1.ReasonDeleting, "deleting EtcdCluster %q, as annotation %s says", s.Name, gitopsv1alpha1.AnnotationDeletionPolicy)
}

func inUse(s Seen) Decision {
	return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonDataStoreInUse,
		"EtcdCluster %q was not deleted: it holds the data of %s. Delete those TenantControlPlanes first. "+
			"To keep the cluster, annotate this Etcd with %s=%s. To delete it with their data, annotate it with %s=true",
		s.Name, s.InUse, gitopsv1alpha1.AnnotationDeletionPolicy, gitopsv1alpha1.DeletionKeep, gitopsv1alpha1.AnnotationAllowDeletion)
}

func awaitDeletion(s Seen) Decision {
	return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonDeleting, "EtcdCluster %q is being deleted", s.Name)
}

func unclear(s Seen) Decision { return fail(gitopsv1alpha1.ReasonSpecRefused, "%s", s.Unclear) }

func awaitRestore(s Seen) Decision {
	return wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForRestore, "%s", s.Restore)
}

func clusterDeleted(s Seen) Decision {
	return fail(gitopsv1alpha1.ReasonClusterDeleted, "somebody deleted EtcdCluster %q, and a new one would be empty: create a RestoreJob for its last Backup; or, to begin with an empty one, "+
		"delete this Etcd and apply it again", s.Name)
}

func refused(s Seen) Decision {
	return fail(gitopsv1alpha1.ReasonSpecRefused, "nothing was changed: %s", s.Refused)
}

func create(s Seen) Decision {
	return do("Create", (*pass).create, gitopsv1alpha1.ReasonCreating, "creating EtcdCluster %q", s.Name)
}

func mark(s Seen) Decision {
	return do("Mark", (*pass).mark, gitopsv1alpha1.ReasonChanging, "EtcdCluster %q follows this Etcd", s.Name)
}

func shrinks(s Seen) Decision { return fail(gitopsv1alpha1.ReasonVolumeShrinks, "%s", s.Shrinks) }

func gaveUp(s Seen) Decision {
	return fail(gitopsv1alpha1.ReasonBootstrapFailed, "the etcd-operator has given up on the first member for good: %s. Remove the cause and delete EtcdCluster %q, which holds no data: it is made anew",
		s.Cluster.GaveUp, s.Name)
}

func note(s Seen) Decision {
	d := wait(gitopsv1alpha1.InProgress, gitopsv1alpha1.ReasonRequestFailed, "EtcdOpsRequest %q has not brought %s to the members", s.next().Request.Name, s.next().Part)
	d.Recheck = engine.Soon
	return d
}

func withdraw(s Seen) Decision {
	return do("Withdraw", (*pass).withdraw, gitopsv1alpha1.ReasonRequestFailed, "EtcdOpsRequest %q has not brought %s to the members: the EtcdCluster gets the former value again, so that no new member is made with this one",
		s.next().Request.Name, s.next().Part)
}

func requestFailed(s Seen) Decision {
	r := s.next().Request
	return fail(gitopsv1alpha1.ReasonRequestFailed, "%s did not reach the members: %s. Commit another value; or remove the cause, and delete EtcdOpsRequest %q if it is still there", s.next().Part, r.Message, r.Name)
}

func awaitMembers(s Seen) Decision {
	c := s.Cluster
	d := wait(gitopsv1alpha1.InProgress, gitopsv1alpha1.ReasonWaitingForMembers, "Members: %d ready, %d present, %d desired", c.Ready, c.Present, c.Wanted)
	if c.StaleTarget != "" {
		d.Message += ". " + c.StaleTarget
	}
	return d
}

func write(s Seen) Decision {
	return do("Write", (*pass).write, gitopsv1alpha1.ReasonChanging, "writing %s to the EtcdCluster", s.next().Part)
}

func askFor(s Seen) Decision {
	return do("Ask", (*pass).ask, gitopsv1alpha1.ReasonChanging, "making an EtcdOpsRequest for %s", s.next().Part)
}

func retract(s Seen) Decision {
	return quiet(do("Retract", (*pass).retract, gitopsv1alpha1.ReasonChanging, "deleting EtcdOpsRequest %q, which has changed nothing", s.Cluster.Obsolete))
}

func noBackupClass(s Seen) Decision {
	return fail(gitopsv1alpha1.ReasonSpecRefused, "another %s makes the etcd anew from a Backup, and %s", s.next().Part, s.next().Lacks)
}

// stall ends the wait of an upgrade by Flux, though nothing has failed. The restore waits for such an upgrade, and control planes would sleep until its timeout.
func stall(d Decision) Decision {
	d.Verb = engine.Fail
	return d
}

func awaitConfirmation(s Seen) Decision {
	r := s.next().Request
	return stall(wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForConfirmation, "another %s takes an outage: EtcdOpsRequest %q %s", s.next().Part, r.Name,
		cmp.Or(r.Message, "is about to say how long")))
}

func awaitRecreation(s Seen) Decision {
	d := wait(gitopsv1alpha1.InProgress, gitopsv1alpha1.ReasonRecreating, "EtcdOpsRequest %q makes the etcd anew", s.Recreating)
	if s.Replaced { // the upgrade that follows the restore waits, and succeeds
		return d
	}
	return stall(d)
}

func awaitRequest(s Seen) Decision {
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

func current(s Seen) Decision {
	n := s.Cluster.Wanted
	d := Decision{Verb: engine.Succeed, Reason: gitopsv1alpha1.ReasonCurrent, Detail: gitopsv1alpha1.Current}
	d.Message = fmt.Sprintf("%s %s with what the spec says", plural.Count(n, "member"), plural.Form(n, "runs", "run"))
	if name := s.Cluster.RootSecret; name != "" {
		d.Recheck = 10 * lookAgain // Secrets have no watch
		d.Message += fmt.Sprintf(". Keep Secret %q: the operator reads the password there", name)
	}
	return d
}

package opsrequest

import (
	"cmp"
	"fmt"
	"time"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func do(name string, deed func(*reconcileContext) error, reason, format string, args ...any) Decision {
	return Decision{
		Verb: statemachine.Do, Action: statemachine.Action[*reconcileContext]{Name: name, Do: inContext(deed)}, RequeueAfter: statemachine.Immediately, Reason: reason, Message: fmt.Sprintf(format, args...),
	}
}

func wait(recheck time.Duration, reason, format string, args ...any) Decision {
	return Decision{Verb: statemachine.Wait, RequeueAfter: recheck, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func end(phase opsv1alpha1.Phase, reason, format string, args ...any) Decision {
	return Decision{Verb: statemachine.Fail, Phase: string(phase), RequeueAfter: statemachine.Immediately, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func rest(Observed) Decision { return Decision{Verb: statemachine.Idle} }

func quiet(d Decision) Decision {
	d.SkipStatus = true
	return d
}

func forget(s Observed) Decision {
	return quiet(do("Forget", (*reconcileContext).forget, opsv1alpha1.ReasonChangingMember, "member %s is not under way any more", s.underWay().Name))
}

func wake(Observed) Decision {
	return quiet(do("Wake", (*reconcileContext).wake, opsv1alpha1.ReasonWaitingForSleep, "giving the control planes their API servers back"))
}

func unlock(Observed) Decision {
	return quiet(do("Unlock", (*reconcileContext).unlock, opsv1alpha1.ReasonWaitingForLock, "giving the lock of the application back"))
}

func letGo(Observed) Decision {
	return quiet(do("LetGo", (*reconcileContext).letGo, opsv1alpha1.ReasonWaitingForLock, "the request is not held any longer"))
}

func superseded(s Observed) Decision {
	d := end(opsv1alpha1.Skipped, opsv1alpha1.ReasonSuperseded, "EtcdOpsRequest %q was made later and does the same", s.Newer)
	d.Verb = statemachine.Succeed
	return d
}

func proposed(s Observed) Decision {
	d := wait(recheckProposed, opsv1alpha1.ReasonProposed, "%s", s.Proposed)
	d.Phase = string(opsv1alpha1.Proposed)
	switch {
	case s.Refused != nil:
		d.Reason, d.Message = s.Refused.Reason, "this could not be done now: "+s.Refused.Message
	case s.Withheld != nil:
		d.Reason, d.Message = s.Withheld.Reason, s.Withheld.Message+". It "+d.Message
	case s.Blocked != nil:
		d.Message = "this would have to wait: " + s.Blocked.Message + ". It " + d.Message
	}
	return d
}

// recheckProposed is for what speaks against a proposal, and has no watch.
const recheckProposed = 10 * time.Minute

func awaitReady(s Observed) Decision {
	return wait(recheckOthers, opsv1alpha1.ReasonWaitingForQuorum, "waiting for healthy members%s%s", s.trouble(""), s.remedy())
}

func refused(s Observed) Decision {
	return end(opsv1alpha1.Denied, s.Refused.Reason, "%s", s.Refused.Message)
}

func awaitMembers(s Observed) Decision {
	return wait(recheckOthers, opsv1alpha1.ReasonWaitingForMember, "%d of %s exist: waiting for the others%s%s",
		len(s.Members), text.Count(s.Wanted, "member"), s.trouble(""), s.remedy())
}

func neverReady(s Observed) Decision {
	return end(opsv1alpha1.Denied, opsv1alpha1.ReasonOthersNotHealthy, "after %s, %d of %s are healthy%s. Nothing was changed%s",
		s.Timeout, s.healthy(), text.Count(s.Wanted, "member"), s.trouble(""), s.remedy())
}

func queue(s Observed) Decision {
	return wait(30*time.Second, opsv1alpha1.ReasonWaitingForLock, "%s", s.Lock.Ahead)
}

func hold(Observed) Decision {
	return quiet(do("Hold", (*reconcileContext).hold, opsv1alpha1.ReasonWaitingForLock, "holding the request until no member is under way"))
}

func takeLock(Observed) Decision {
	return quiet(do("Lock", (*reconcileContext).takeLock, opsv1alpha1.ReasonWaitingForLock, "taking the lock of the application"))
}

func start(s Observed) Decision {
	return Decision{Verb: statemachine.Persist, Starts: true, RequeueAfter: startPause, Reason: opsv1alpha1.ReasonChangingMember, Message: s.state()}
}

// startPause keeps the first restart out of the second in which the request started: a Pod of that second would count as one that was there before.
const startPause = time.Second

func settle(s Observed) Decision {
	return quiet(wait(startPause, opsv1alpha1.ReasonChangingMember, "%s", s.state()))
}

// leave is for a controller that is about to be uninstalled: the member that it has restarted is back, and the next one would have nobody to look after it.
func leave(s Observed) Decision {
	return wait(recheckLeaving, opsv1alpha1.ReasonControllerLeaves, "%s; the rest waits for the next controller: %s", s.state(), s.Leaving)
}

func clusterGone(s Observed) Decision {
	return end(opsv1alpha1.Failed, opsv1alpha1.ReasonClusterNotFound, "%s%s", s.Gone, s.sleepsOn())
}

// values names what the member under way has got.
func (s Observed) values() string {
	return cmp.Or(s.Wish, "the EtcdCluster's affinity, topologySpreadConstraints and imagePullSecrets")
}

func notBack(s Observed) Decision {
	m, remedy := s.underWay(), "change the EtcdCluster"
	if m.UnderWay.Pod == "" && m.Healthy {
		return notEvicted(s)
	}
	if m.UnderWay.Missed >= maxMissed {
		remedy = "its Pods come up with other values, so look for an autoscaler, a webhook or a mirror of images that changes them"
	}
	return end(opsv1alpha1.Failed, opsv1alpha1.ReasonMemberNotBack, "member %s did not come back with %s, and has its former values again. %s, and the others were left alone: "+
		"%s, and create another request", m.Name, s.values(), s.state(), remedy)
}

func tryAgain(s Observed) Decision {
	return do("Forget", (*reconcileContext).forget, opsv1alpha1.ReasonMemberNotBack, "member %s did not come back with %s, and is tried again: %d retries are left", s.underWay().Name, s.values(), s.Retries-1)
}

func changeAgain(s Observed) Decision {
	return do("ChangeAgain", (*reconcileContext).changeAgain, opsv1alpha1.ReasonChangingMember, "the EtcdCluster was changed meanwhile: member %s gets %s anew", s.underWay().Name, s.values())
}

func putBack(s Observed) Decision {
	m := s.underWay()
	switch {
	case !s.Brings && m.former() && m.UnderWay.Missed == 0:
		return notEvicted(s)
	case m.UnderWay.Irreversible != "":
		return end(opsv1alpha1.Failed, opsv1alpha1.ReasonMemberNotBack, "member %s did not come back with %s (%s), and was not rolled back: %s%s",
			m.Name, s.values(), m.Trouble, m.UnderWay.Irreversible, s.remedy())
	case !s.Brings:
		return end(opsv1alpha1.Failed, opsv1alpha1.ReasonMemberNotBack, "member %s did not come back: %s. The others were left alone", m.Name, m.Trouble)
	}
	return do("PutBack", (*reconcileContext).putBack, opsv1alpha1.ReasonMemberNotBack, "member %s does not come back (%s): giving it its former values again", m.Name,
		cmp.Or(m.Trouble, "it runs with other values"))
}

func back(s Observed) Decision {
	return do("Forget", (*reconcileContext).forget, opsv1alpha1.ReasonChangingMember, "member %s is back; %s", s.underWay().Name, s.state())
}

func mendNext(s Observed) Decision {
	return do("Forget", (*reconcileContext).forget, opsv1alpha1.ReasonChangingMember, "member %s was restarted, and has no quorum while %s crashes: that one is next", s.underWay().Name, s.next().Name)
}

func evict(s Observed) Decision {
	return quiet(do("Evict", (*reconcileContext).evict, opsv1alpha1.ReasonChangingMember, "restarting member %s", s.underWay().Name))
}

func again(s Observed) Decision {
	return quiet(do("Again", (*reconcileContext).again, opsv1alpha1.ReasonChangingMember, "the new Pod of member %s was made from former values: restarting it again", s.underWay().Name))
}

// Times between two looks: what a member says of itself has no watch.
const (
	recheckMember = 500 * time.Millisecond
	recheckOthers = 2 * time.Second
	// recheckLeaving is for a Job that nobody watches here.
	recheckLeaving = 5 * time.Second
)

// usualRestart is how long the passing states of a new Pod are kept out of the status. After that, its trouble is worth reporting.
const usualRestart = 30 * time.Second

func awaitMember(s Observed) Decision {
	m := s.underWay()
	d := wait(recheckMember, opsv1alpha1.ReasonWaitingForMember, "waiting for member %s: %s", m.Name, m.Trouble)
	if !m.replaced() {
		d.Message = fmt.Sprintf("waiting until the former Pod of member %s is gone%s", m.Name, s.trouble(m.Name))
	}
	if s.Blocked != nil {
		return awaitUnblocked(s)
	}
	d.KeepMessage = !m.replaced() || s.Now.Sub(m.UnderWay.At) < usualRestart
	return d
}

func stopped(s Observed) Decision {
	return end(opsv1alpha1.Failed, opsv1alpha1.ReasonStopped, "the request was deleted: %s%s", s.state(), s.amiss())
}

func successful(s Observed) Decision {
	return Decision{Verb: statemachine.Succeed, RequeueAfter: statemachine.Immediately, Reason: opsv1alpha1.ReasonAllMembersCurrent, Message: s.state() + s.alarms()}
}

func awaitInPlace(s Observed) Decision {
	return wait(recheckOthers, opsv1alpha1.ReasonWaitingForMember, "waiting for %s; %s", s.awaits(), s.state())
}

func notInTime(s Observed) Decision { return stuck(s, s.awaits()) }

func stuck(s Observed, why string) Decision {
	return end(opsv1alpha1.Failed, opsv1alpha1.ReasonNotInTime, "nothing has gone on for %s: %s. %s, and the others were left alone%s", s.Timeout, why, s.state(), s.amiss())
}

// amiss is the last sentence of a request that stops halfway.
func (s Observed) amiss() string {
	if s.HalfDone == "" {
		return ""
	}
	return ". " + s.HalfDone
}

func othersNotHealthy(s Observed) Decision {
	if s.next() == nil {
		return end(opsv1alpha1.Failed, opsv1alpha1.ReasonOthersNotHealthy, "%s, but not all became healthy within %s%s%s",
			s.state(), s.Timeout, s.trouble(""), s.remedy())
	}
	return end(opsv1alpha1.Failed, opsv1alpha1.ReasonOthersNotHealthy,
		"no member could be restarted for %s without a risk to the quorum%s. %s, and the others were left alone%s",
		s.Timeout, s.trouble(""), s.state(), s.remedy())
}

func awaitQuorum(s Observed) Decision {
	return wait(recheckOthers, opsv1alpha1.ReasonWaitingForQuorum, "%s; waiting for healthy members%s", s.state(), s.trouble(""))
}

func moveLeader(s Observed) Decision {
	return do("MoveLeader", (*reconcileContext).moveLeader, opsv1alpha1.ReasonChangingMember, "member %s leads: handing that over first", s.turn().Name)
}

func inPlace(s Observed) Decision {
	return do("InPlace", (*reconcileContext).inPlace, opsv1alpha1.ReasonChangingMember, "at work on member %s; %s", s.next().Name, s.state())
}

func wide(s Observed) Decision {
	return do("Wide", (*reconcileContext).wide, opsv1alpha1.ReasonChangingMember, "%s", s.Wide)
}

func overruled(s Observed) Decision {
	return end(opsv1alpha1.Failed, opsv1alpha1.ReasonOverruled, "%s. %s", s.Overruled, s.state())
}

func change(s Observed) Decision {
	return do("Change", (*reconcileContext).change, opsv1alpha1.ReasonChangingMember, "restarting member %s; %s", s.next().Name, s.state())
}

func handOver(s Observed) Decision {
	return do("Unlock", (*reconcileContext).unlock, opsv1alpha1.ReasonWaitingForRestore, "RestoreJob %q does the rest: giving it the lock of the application", s.Restore.Name)
}

func awaitRestore(s Observed) Decision {
	return wait(recheckOthers, opsv1alpha1.ReasonWaitingForRestore, "RestoreJob %q does the rest: %s", s.Restore.Name, s.Restore.Message)
}

func madeAnew(s Observed) Decision {
	return Decision{Verb: statemachine.Succeed, RequeueAfter: statemachine.Immediately, Reason: opsv1alpha1.ReasonRestored, Message: fmt.Sprintf("RestoreJob %q has made the etcd anew: %s", s.Restore.Name, s.Restore.Message)}
}

func notMadeAnew(s Observed) Decision {
	next := "The data are in the Backup of the same name" + s.sleepsOn()
	if s.Kept {
		next = "To try again, create another EtcdOpsRequest rather than a RestoreJob: that Backup lacks what is written from now on"
	}
	return end(opsv1alpha1.Failed, opsv1alpha1.ReasonRestoreFailed, "RestoreJob %q has not made the etcd anew: %s. %s", s.Restore.Name, s.Restore.Message, next)
}

// sleepsOn tells that control planes do not wake with the end of the request.
func (s Observed) sleepsOn() string {
	if !s.Asleep || s.Kept {
		return ""
	}
	return ". The control planes sleep until a restore has succeeded"
}

func leaveAlone(s Observed) Decision {
	return end(opsv1alpha1.Failed, opsv1alpha1.ReasonStopped, "the request was deleted, and RestoreJob %q goes on by itself", s.Restore.Name)
}

package selection

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// Field numbers of generated.proto in k8s.io/api/core/v1.
const (
	podStatus = 3

	podStatusPhase                       = 1
	podStatusConditions                  = 2
	podStatusStartTime                   = 7
	podStatusQOSClass                    = 9
	podStatusResourceClaimStatuses       = 15
	podStatusExtendedResourceClaimStatus = 18

	podConditionType = 1
)

// IsPod reports whether a key is that of a Pod. The key is relative to its control plane's prefix.
func IsPod(key []byte) bool { return refOf(key).Resource == pods }

// RestartedPod returns the value to write for a snapshot's Pod, given the live value of its key, which is nil if there is none.
//
// A kubelet that finds no container for a status of Running reports that the container has failed, and with restartPolicy Never so has the
// Pod. An unfinished Pod that its kubelet does not run therefore gets the status of a new one. That includes a live Pod that no kubelet has
// started, because an interrupted restore may have recreated it. Every other value is returned unchanged, as is one that is not protobuf.
func RestartedPod(then, live []byte) []byte {
	pod := bodyOf(then)
	if !isUnfinished(pod) {
		return then
	}
	stillRuns := keyspace.UIDOf(live) == keyspace.UIDOf(then) && wasStarted(bodyOf(live))
	if stillRuns {
		return then
	}
	return withBody(then, pod.with(podStatus, pendingStatus(pod.child(podStatus))))
}

const warnJobPods = "these Pods had not finished, so their Jobs start new ones"

// leaveToItsJob withholds the deleted, unfinished Pod of a Job, and reports whether the change is one. A kubelet can keep the stopped
// containers of a deleted Pod for a minute, and would take their exit codes for the result of a Pod with the same UID. The Job controller
// counts a missing Pod neither as failed nor as succeeded, and creates another.
func (in *inspection) leaveToItsJob(c *change, depth int) bool {
	pod := c.on[after]
	recreated := c.on[before] == nil && pod != nil
	if !recreated || !pod.unfinishedPod || !pod.controlledBy("Job") {
		return false
	}
	in.decide(in.byUID[pod.controller], depth+1)
	if in.withheld[pod.controller] {
		return false // The Pod is left out with its Job.
	}
	in.withheld[pod.uid] = true
	c.written = false
	c.restored = false
	c.on[after] = nil
	in.found.Left[c.key] = true
	if in.graph.endsFinished(pod.controller) {
		in.note(warnLeft, c)
	} else {
		in.note(warnJobPods, c)
	}
	return true
}

// isUnfinished reports whether a kubelet has started a Pod, and has not reported its end.
func isUnfinished(pod message) bool {
	phase := pod.child(podStatus).text(podStatusPhase)
	return wasStarted(pod) && phase != "Succeeded" && phase != "Failed"
}

func wasStarted(pod message) bool {
	status := pod.child(podStatus)
	return status.child(podStatusStartTime) != nil || status.text(podStatusPhase) == "Running"
}

// pendingStatus keeps the parts of a status that the API server, the scheduler and the controller of resource claims have set.
func pendingStatus(status message) message {
	pending := appendChild(nil, podStatusPhase, []byte("Pending"))
	for _, condition := range status.children(podStatusConditions) {
		if condition.text(podConditionType) == "PodScheduled" {
			pending = appendChild(pending, podStatusConditions, condition)
		}
	}
	for _, number := range []protowire.Number{podStatusQOSClass, podStatusResourceClaimStatuses, podStatusExtendedResourceClaimStatus} {
		for _, value := range status.children(number) {
			pending = appendChild(pending, number, value)
		}
	}
	return pending
}

func appendChild(m message, number protowire.Number, value []byte) message {
	return protowire.AppendBytes(protowire.AppendTag(m, number, protowire.BytesType), value)
}

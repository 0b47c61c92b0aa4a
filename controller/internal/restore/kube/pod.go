package kube

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// IsPod reports whether a key is that of a Pod. The key is relative to its control plane's prefix.
func IsPod(key []byte) bool {
	return RefOf(key).Resource == Pods
}

// RestartedPod returns the value to write for a snapshot's Pod. The live value is nil if the key does not exist.
//
// If a Pod's status says Running and the kubelet finds no container, the kubelet reports that the container has failed.
// With restartPolicy Never, the Pod then fails too. So an unfinished Pod gets the status of a new Pod, unless its
// kubelet still runs it. The same applies if the Pod exists but no kubelet has started it, because an interrupted
// restore may have recreated it. Every other value is returned unchanged, including a value that is not protobuf.
func RestartedPod(snapshotValue, liveValue []byte) []byte {
	pod := bodyOf(snapshotValue)
	if !isUnfinishedPod(pod) {
		return snapshotValue
	}

	samePod := keyspace.UIDOf(liveValue) == keyspace.UIDOf(snapshotValue)
	if samePod && wasStarted(bodyOf(liveValue)) {
		return snapshotValue
	}

	status := pendingStatus(pod.child(objectStatus))
	return withBody(snapshotValue, pod.with(objectStatus, status))
}

// isUnfinishedPod reports whether a kubelet has started a Pod, and has not reported its end.
func isUnfinishedPod(pod message) bool {
	phase := pod.child(objectStatus).text(podStatusPhase)
	ended := phase == "Succeeded" || phase == "Failed"
	return wasStarted(pod) && !ended
}

// wasStarted reports whether a kubelet has started a Pod.
func wasStarted(pod message) bool {
	status := pod.child(objectStatus)
	return status.child(podStatusStartTime) != nil || status.text(podStatusPhase) == "Running"
}

// pendingStatus returns the status of a Pod that no kubelet has started yet. From the given status, it keeps the parts
// that the API server, the scheduler and the controller of resource claims have set.
func pendingStatus(status message) message {
	pending := appendChild(nil, podStatusPhase, []byte("Pending"))

	for _, condition := range status.children(podStatusConditions) {
		if condition.text(podConditionType) == "PodScheduled" {
			pending = appendChild(pending, podStatusConditions, condition)
		}
	}

	keptFields := []protowire.Number{
		podStatusQOSClass,
		podStatusResourceClaimStatuses,
		podStatusExtendedResourceClaimStatus,
	}
	for _, number := range keptFields {
		for _, value := range status.children(number) {
			pending = appendChild(pending, number, value)
		}
	}
	return pending
}

package selection

// leaveToItsJob withholds a key if it would recreate the unfinished Pod of a Job. It reports whether it has done so.
//
// A kubelet can keep the stopped containers of a deleted Pod for a minute, and would take their exit codes for the
// result of a Pod with the same UID. The Job controller counts a missing Pod neither as failed nor as succeeded, and
// creates another Pod.
func (insp *inspection) leaveToItsJob(c *comparedKey, depth int) bool {
	pod := c.on[after]
	recreated := c.on[before] == nil && pod != nil
	isUnfinishedJobPod := recreated && pod.UnfinishedPod && pod.ControlledBy("Job")
	if !isUnfinishedJobPod {
		return false
	}

	jobUID := pod.ControllerUID
	insp.decide(insp.pendingByUID[jobUID], depth+1)
	if insp.staysAbsent[jobUID] {
		// The caller withholds the Pod together with its Job.
		return false
	}

	insp.withhold(c)
	if insp.graph.isFinishedAfterRestore(jobUID) {
		insp.warn(warnLeft, c)
	} else {
		insp.warn(warnJobPods, c)
	}
	return true
}

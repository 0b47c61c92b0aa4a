package selection

import (
	"bytes"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// Field numbers of generated.proto in k8s.io/api/batch/v1.
const (
	jobSpec   = 2
	jobStatus = 3

	jobSpecActiveDeadlineSeconds   = 3
	jobSpecTTLSecondsAfterFinished = 8

	jobStatusStartTime = 2
)

// restartDeadline returns the value to write for a snapshot's Job, given the live value of its key. Either is nil if there is none.
//
// Kubernetes counts activeDeadlineSeconds from status.startTime, so a recreated Job would fail at once. Without that field, the Job
// controller sets it to the current time. A Job that an interrupted restore has written gets the same value, so that it does not differ.
func (in *inspection) restartDeadline(key, then, live []byte) []byte {
	job := bodyOf(then)
	status := job.child(jobStatus)
	deadlineRuns := job.child(jobSpec).hasInteger(jobSpecActiveDeadlineSeconds) && status.child(jobStatusStartTime) != nil
	if in.replaces || !deadlineRuns || decode(jobs, then).finished {
		return then
	}
	restarted := withBody(then, job.with(jobStatus, status.without(jobStatusStartTime)))
	stillExists := keyspace.UIDOf(live) == keyspace.UIDOf(then) && !bytes.Equal(live, restarted)
	if stillExists {
		return then
	}
	in.found.Values[string(key)] = restarted
	in.memory += entryBytes + len(key) + len(restarted)
	return restarted
}

package restorejob

import (
	"maps"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

const safetyRevision = 50

// readyToWrite returns a live restore whose control plane is scaled to zero, and that only has to write.
func readyToWrite() state.Observed {
	s := captured()
	s.Checkpoint.ControlPlane = "a/kube"
	s.Checkpoint.Prefix = "/a_kube/"
	s.Checkpoint.Staged = nil
	delete(s.Checkpoint.Steps, checkpoint.StepSuspend)
	s.Checkpoint.SetIntent(checkpoint.StepScaleDown, now)
	s.Release = &observed.Release{Name: "etcd"}
	s.Lock.Fence = false
	s.Lock.Fenced = false
	s.Gates.Fenced = false
	s.Working = true
	s.Live = state.Live{
		Loaded: true, Rechecked: true, ControlPlanes: []observed.ControlPlane{
			{Name: "a/kube", Owner: "KamajiControlPlane a/kube", OwnerSuspended: true, OwnerSuspendedByJob: true, ScaledDownByJob: true},
		},
	}
	s.Live.ControlPlanes[0].Paused = true
	s.Live.ControlPlanes[0].OwnPause = true
	s.Safety = state.Safety{Decided: true, Exists: true, Complete: true, Stored: true, Verified: true}
	s.Checkpoint.Safety = &checkpoint.SafetySnapshot{
		ClusterUID: "old", Verified: &snapshotinfo.Verified{Revision: safetyRevision}, CompletedAt: metav1.NewTime(now),
	}
	return s
}

// verifyingLive returns a live restore that has resolved its target, and has done nothing else.
func verifyingLive() state.Observed {
	s := readyToWrite()
	delete(s.Checkpoint.Steps, checkpoint.StepScaleDown)
	s.Working = false
	s.Live = state.Live{}
	s.Gates = state.Gates{Staged: true}
	s.Safety = state.Safety{}
	s.Checkpoint.Safety = nil
	s.Quorum = quorum.Verdict{Voters: 3, ReadyVoters: 3, Needed: 2}
	return s
}

// refusedLive returns a live restore that was refused after it had requested its safety snapshot.
func refusedLive() state.Observed {
	s := verifyingLive()
	s.Safety = state.Safety{Decided: true, Exists: true}
	s.Checkpoint.Safety = &checkpoint.SafetySnapshot{ClusterUID: "old"}
	s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: backupsv1alpha1.ReasonQuotaTooSmall, Message: "refused"}
	return s
}

func writing() state.Observed {
	s := readyToWrite()
	s.Checkpoint.SetIntent(checkpoint.StepWrite, now.Add(-time.Second))
	s.Live.Writing = true
	return s
}

func writeFinished() state.Observed {
	s := writing()
	s.Working = false
	s.Live.Loaded = false
	s.Live.Writing = false
	s.Checkpoint.Written = &checkpoint.WriteResult{Keys: 7}
	s.Checkpoint.Outcome = clone(&goodOutcome)
	s.Checkpoint.Outcome.At.Time = now.Add(-time.Second)
	s.Cluster.RestoreListed = true
	return s
}

func liveCases() []decideCase {
	running := func(s *state.Observed) {
		s.Live.ControlPlanes = []observed.ControlPlane{{Name: "a/kube", WantsServers: true, Servers: 1, Ready: 1}}
	}
	released := func(s *state.Observed) {
		s.Live.ControlPlanes[0].OwnerSuspended = false
		s.Live.ControlPlanes[0].OwnerSuspendedByJob = false
	}
	halfInBackup := func(s *state.Observed) { s.Live.HalfInBackup = []string{"a/kube"} }
	writtenAgo := func(d time.Duration) func(*state.Observed) {
		return func(s *state.Observed) {
			s.Working = false
			s.Checkpoint.PlannedWrites = &checkpoint.PlannedWrites{}
			s.Checkpoint.Written = &checkpoint.WriteResult{Keys: 7, At: metav1.NewTime(now.Add(-d))}
		}
	}
	late := now.Add(2 * time.Hour)
	return []decideCase{
		{
			name: "no cluster to write to",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Live = true
				s.Cluster = nil
			}),
			rule: "RefuseNotRunning", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonNotRunning,
		},
		{
			name: "an unsafe release does not matter",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Live = true
				s.Release.Unsafe = "force"
				s.Request.Version = "3.5.1"
			}),
			rule: "Start", verb: statemachine.Persist, action: "Start",
		},
		{
			name:     "the cluster was deleted",
			observed: with(readyToWrite(), func(s *state.Observed) { s.Cluster = nil }),
			rule:     "AbortNotRunning", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonNotRunning,
		},
		{
			name:     "deleted before the first write",
			observed: with(readyToWrite(), func(s *state.Observed) { s.Job.Deleting = true }),
			rule:     "Abort", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name: "no quorum to write to",
			observed: with(readyToWrite(), func(s *state.Observed) {
				s.Gates.SafetyCopied = false
				s.Safety = state.Safety{}
				s.Quorum.Needed = 2
				s.Now = now.Add(time.Minute)
			}),
			rule: "SkipSafety", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonNotRunning,
		},
		{
			name: "the keys are not loaded",
			observed: with(readyToWrite(), func(s *state.Observed) {
				s.Live.Loaded = false
				s.Working = false
			}),
			rule: "LoadKeys", verb: statemachine.Do, action: actionLoadKeys,
		},
		{
			name: "the keys are not loaded after a crash",
			observed: with(writing(), func(s *state.Observed) {
				s.Live = state.Live{ControlPlanes: s.Live.ControlPlanes}
				s.Working = false
			}),
			rule: "LoadKeys", verb: statemachine.Do, action: actionLoadKeys,
		},
		{
			name:     "the keys are loading",
			observed: with(readyToWrite(), func(s *state.Observed) { s.Live.Loaded = false }),
			rule:     "AwaitKeys", verb: statemachine.Wait,
		},
		{
			name: "all slow steps are done",
			observed: with(readyToWrite(), func(s *state.Observed) {
				delete(s.Checkpoint.Steps, checkpoint.StepScaleDown)
				running(s)
			}),
			rule: "BeginScaleDown", verb: statemachine.Persist, action: actionBeginScaleDown,
			reason: backupsv1alpha1.ReasonSleeping,
		},
		{
			name: "the control plane keeps running",
			observed: with(readyToWrite(), func(s *state.Observed) {
				s.Checkpoint.KeepRunning = true
				delete(s.Checkpoint.Steps, checkpoint.StepScaleDown)
				s.Live.ControlPlanes = nil
			}),
			rule: "BeginWrite", verb: statemachine.Persist, action: actionBeginWrite,
		},
		{
			name: "an API server does not stop",
			observed: with(readyToWrite(), func(s *state.Observed) {
				s.Live.ControlPlanes[0].Servers = 1
				s.Now = now.Add(live.ScaleTimeout)
			}),
			rule: "ScaleDownTimedOut", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonSleepRefused,
		},
		{
			name: "no timeout once the write has begun",
			observed: with(writing(), func(s *state.Observed) {
				s.Live.ControlPlanes[0].Servers = 1
				s.Now = now.Add(live.ScaleTimeout)
			}),
			rule: "AwaitScaleDown", verb: statemachine.Wait,
		},
		{
			name:     "its owner would scale it back up",
			observed: with(readyToWrite(), func(s *state.Observed) { s.Live.ControlPlanes[0].OwnerSuspended = false }),
			rule:     "PauseOwner", verb: statemachine.Do, action: actionPauseOwner,
		},
		{
			name:     "the control plane is running",
			observed: with(readyToWrite(), running),
			rule:     "Pause", verb: statemachine.Do, action: actionPause,
		},
		{
			name:     "scaled up by another client",
			observed: with(writing(), func(s *state.Observed) { s.Live.ControlPlanes[0].Deployed = 2 }),
			rule:     "ScaleDown", verb: statemachine.Do, action: actionScaleDown,
		},
		{
			name:     "an API server is still running",
			observed: with(readyToWrite(), func(s *state.Observed) { s.Live.ControlPlanes[0].Servers = 1 }),
			rule:     "AwaitScaleDown", verb: statemachine.Wait,
		},
		{
			name:     "scaled to zero",
			observed: readyToWrite(),
			rule:     "BeginWrite", verb: statemachine.Persist, action: actionBeginWrite,
			reason: backupsv1alpha1.ReasonWriting,
		},
		{
			name:     "the control plane has stopped",
			observed: with(readyToWrite(), func(s *state.Observed) { s.Live.Rechecked = false }),
			rule:     "Recheck", verb: statemachine.Do, action: actionRecheck,
		},
		{
			name: "the last check is running",
			observed: with(readyToWrite(), func(s *state.Observed) {
				s.Live.Rechecked = false
				s.Live.Rechecking = true
			}),
			rule: "AwaitRecheck", verb: statemachine.Wait,
		},
		{
			name: "the last check has passed",
			observed: with(readyToWrite(), func(s *state.Observed) {
				s.Checkpoint.AddOnly = true
				s.Live.Rechecking = true
				s.Live.Rechecked = true
			}),
			rule: "BeginWrite", verb: statemachine.Persist, action: actionBeginWrite,
		},
		{
			name:     "nothing is checked after the intent",
			observed: with(writing(), func(s *state.Observed) { s.Live.Rechecked = false }),
			rule:     "AwaitWrite", verb: statemachine.Wait,
		},
		{
			name: "the intent is recorded",
			observed: with(writing(), func(s *state.Observed) {
				s.Live.Writing = false
			}),
			rule: "Write", verb: statemachine.Do, action: actionWrite,
		},
		{
			name: "deleting the job no longer aborts",
			observed: with(writing(), func(s *state.Observed) {
				s.Live.Writing = false
				s.Job.Deleting = true
			}),
			rule: "Write", verb: statemachine.Do, action: actionWrite,
		},
		{
			name:     "in progress",
			observed: writing(),
			rule:     "AwaitWrite", verb: statemachine.Wait,
		},
		{
			name:     "just written",
			observed: with(writing(), writtenAgo(time.Second)),
			rule:     "AwaitControllers", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonReadingBack,
		},
		{
			name:     "in progress",
			observed: with(with(writing(), writtenAgo(time.Minute)), func(s *state.Observed) { s.Working = true }),
			rule:     "AwaitReadBack", verb: statemachine.Wait,
		},
		{
			name:     "the delay is over",
			observed: with(writing(), writtenAgo(time.Minute)),
			rule:     "ReadBack", verb: statemachine.Do, action: actionReadBack,
		},
		{
			name:     "the previous leader's clock was ahead",
			observed: with(writing(), writtenAgo(-time.Hour)),
			rule:     "ReadBack", verb: statemachine.Do, action: actionReadBack,
		},
		{
			name: "read back",
			observed: with(with(writing(), writtenAgo(time.Minute)), func(s *state.Observed) {
				s.Checkpoint.ReadBack = &checkpoint.ReadBack{Unread: 1}
			}),
			rule: "Written", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonSucceeded,
		},
		{
			name:     "done",
			observed: with(writing(), func(s *state.Observed) { s.Checkpoint.Written = &checkpoint.WriteResult{Keys: 7} }),
			rule:     "Written", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonSucceeded,
		},
		{
			name: "no controller was running",
			observed: with(writing(), func(s *state.Observed) {
				s.Now = late
				s.ActiveSince = late
			}),
			rule: "ExtendWriting", verb: statemachine.Persist, action: actionExtendDeadline,
		},
		{
			name:     "deadline exceeded",
			observed: with(writing(), func(s *state.Observed) { s.Now = late }),
			rule:     "Unfinished", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonWriteUnfinished,
		},
		{
			name:     "the cluster is gone",
			observed: with(writing(), func(s *state.Observed) { s.Cluster = nil }),
			rule:     "Unfinished", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonWriteUnfinished,
		},
		{
			name:     "the owner is resumed first",
			observed: writeFinished(),
			rule:     "ResumeOwner", verb: statemachine.Do, action: actionResumeOwner,
			reason: backupsv1alpha1.ReasonWaking,
		},
		{
			name:     "after the write",
			observed: with(writeFinished(), released),
			rule:     "ScaleUp", verb: statemachine.Do, action: actionScaleUp, reason: backupsv1alpha1.ReasonWaking,
		},
		{
			name: "after a failure before the first write",
			observed: with(writeFinished(), func(s *state.Observed) {
				released(s)
				s.Checkpoint.Outcome = &failedOutcome
				delete(s.Checkpoint.Steps, checkpoint.StepWrite)
				s.Checkpoint.Written = nil
			}),
			rule: "ScaleUp", verb: statemachine.Do, action: actionScaleUp,
		},
		{
			name: "a half restored control plane stays scaled to zero",
			observed: with(writeFinished(), func(s *state.Observed) {
				s.Checkpoint.Outcome = &failedOutcome
				s.Checkpoint.Written = nil
				s.Live.ControlPlanes[0].HalfRestored = true
			}),
			rule: "Failed", verb: statemachine.Fail,
		},
		{
			name: "the write is unfinished",
			observed: with(writeFinished(), func(s *state.Observed) {
				s.Checkpoint.Outcome = &failedOutcome
				s.Checkpoint.Written = nil
			}),
			rule: "MarkHalfRestored", verb: statemachine.Do, action: actionMarkHalfRestored,
		},
		{
			name:     "the Backup was half restored",
			observed: with(writeFinished(), halfInBackup),
			rule:     "MarkHalfRestored", verb: statemachine.Do, action: actionMarkHalfRestored,
		},
		{
			name: "before a Replace",
			observed: with(captured(), func(s *state.Observed) {
				running(s)
				halfInBackup(s)
			}),
			rule: "StopHalfRestored", verb: statemachine.Do, action: actionStopHalfRestored,
		},
		{
			name: "its Pod is terminating",
			observed: with(captured(), func(s *state.Observed) {
				s.Live.ControlPlanes = []observed.ControlPlane{{Name: "a/kube", Paused: true, Servers: 1}}
			}),
			rule: "AwaitHalfRestored", verb: statemachine.Wait,
		},
		{
			name: "the pause was lifted",
			observed: with(readyToWrite(), func(s *state.Observed) {
				s.Live.ControlPlanes[0].Paused = false
				s.Live.ControlPlanes[0].OwnPause = false
			}),
			rule: "Pause", verb: statemachine.Do, action: actionPause,
		},
		{
			name: "replicas do not matter under the pause",
			observed: with(writing(), func(s *state.Observed) {
				s.Live.ControlPlanes[0].WantsServers = true
			}),
			rule: "AwaitWrite", verb: statemachine.Wait,
		},
		{
			name: "the final snapshot hangs",
			observed: with(readyToWrite(), func(s *state.Observed) {
				s.Gates.SafetyCopied = false
				s.Now = now.Add(live.MaxDowntime)
			}),
			rule: "DowntimeExceeded", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name: "a Replace scales up what an unfinished restore left stopped",
			observed: with(withOutcome(goodOutcome), func(s *state.Observed) {
				s.Live.ControlPlanes = []observed.ControlPlane{
					{Name: "a/kube", WantsServers: true, Ready: 1}, {Name: "b/kube", ScaledDownByJob: true},
				}
			}),
			rule: "ScaleUp", verb: statemachine.Do, action: actionScaleUp,
		},
		{
			name: "its API servers may start",
			observed: with(writeFinished(), func(s *state.Observed) {
				running(s)
				s.Live.ControlPlanes[0].Ready = 0
				s.Checkpoint.StoppedAt.Time = now.Add(-time.Second)
			}),
			rule: "RecordStoppedTime", verb: statemachine.Persist, action: actionRecordStoppedTime,
			reason: backupsv1alpha1.ReasonWaking,
		},
		{
			name: "the stopped time is recorded",
			observed: with(writeFinished(), func(s *state.Observed) {
				running(s)
				s.Live.ControlPlanes[0].Ready = 0
				s.Checkpoint.StoppedAt.Time = now.Add(-time.Second)
				s.Checkpoint.StoppedMilliseconds = 1000
			}),
			rule: "AwaitScaleUp", verb: statemachine.Wait,
		},
		{
			name: "one of two is not ready",
			observed: with(writeFinished(), func(s *state.Observed) {
				running(s)
				s.Live.ControlPlanes = append(s.Live.ControlPlanes, observed.ControlPlane{Name: "b/kube", WantsServers: true})
			}),
			rule: "AwaitScaleUp", verb: statemachine.Wait,
		},
		{
			name: "its API servers may serve before they are ready",
			observed: with(writeFinished(), func(s *state.Observed) {
				s.Live.ControlPlanes = []observed.ControlPlane{{Name: "a/kube", WantsServers: true, Routable: true, RoutedEarly: true}}
			}),
			rule: "AwaitScaleUp", verb: statemachine.Wait, action: "RouteEarly",
		},
		{
			name: "the kubelet has caught up",
			observed: with(writeFinished(), func(s *state.Observed) {
				running(s)
				s.Live.ControlPlanes[0].RoutedEarly = true
			}),
			rule: "EndEarlyRoute", verb: statemachine.Do, action: "EndEarlyRoute",
		},
		{
			name: "the kubelet never finds one ready",
			observed: with(writeFinished(), func(s *state.Observed) {
				s.Live.ControlPlanes = []observed.ControlPlane{{Name: "a/kube", WantsServers: true, RoutedEarly: true}}
				s.Now = late
			}),
			rule: "EndEarlyRoute", verb: statemachine.Do, action: "EndEarlyRoute",
		},
		{
			name: "none is ready",
			observed: with(writeFinished(), func(s *state.Observed) {
				running(s)
				s.Live.ControlPlanes[0].Ready = 0
			}),
			rule: "AwaitScaleUp", verb: statemachine.Wait,
		},
		{
			name:     "an API server is ready",
			observed: with(writeFinished(), running),
			rule:     "RecordDowntime", verb: statemachine.Persist, action: actionRecordDowntime,
		},
		{
			name: "the restore is not in the history yet",
			observed: with(writeFinished(), func(s *state.Observed) {
				running(s)
				s.Checkpoint.DowntimeSeconds = 9
				s.Cluster.RestoreListed = false
			}),
			rule: "RecordHistory", verb: statemachine.Do, action: "RecordHistory",
		},
		{
			name: "the restored state is not the newest good one yet",
			observed: with(writeFinished(), func(s *state.Observed) {
				running(s)
				s.Checkpoint.DowntimeSeconds = 9
				s.Checkpoint.NewestStatePending = true
			}),
			rule: "RecordNewestState", verb: statemachine.Do, action: "RecordNewestState",
		},
		{
			name: "the safety Backup does not show the success yet",
			observed: with(writeFinished(), func(s *state.Observed) {
				running(s)
				s.Checkpoint.DowntimeSeconds = 9
			}),
			rule: "StampSafety", verb: statemachine.Do, action: "StampSafety",
		},
		{
			name: "everything is done",
			observed: with(writeFinished(), func(s *state.Observed) {
				running(s)
				s.Checkpoint.DowntimeSeconds = 9
				s.Checkpoint.Safety.Stamped = true
			}),
			rule: "Succeeded", verb: statemachine.Succeed, action: actionReportResult, reason: backupsv1alpha1.ReasonSucceeded,
		},
		{
			name: "the wait for API servers times out",
			observed: with(writeFinished(), func(s *state.Observed) {
				running(s)
				s.Live.ControlPlanes[0].Ready = 0
				s.Now = now.Add(time.Hour)
			}),
			rule: "ControlPlaneNotReady", verb: statemachine.Fail, action: actionReportResult,
			reason: backupsv1alpha1.ReasonControlPlaneNotReady,
		},
		{
			name: "no controller ran for an hour",
			observed: with(writeFinished(), func(s *state.Observed) {
				running(s)
				s.Live.ControlPlanes[0].Ready = 0
				s.Now = now.Add(time.Hour)
				s.ActiveSince = now.Add(time.Hour)
			}),
			rule: "AwaitScaleUp", verb: statemachine.Wait,
		},
	}
}

func liveSafetyCases() []decideCase {
	tooLate := now.Add(steps.MaxSafetyAge + time.Second)
	delayed := with(readyToWrite(), func(s *state.Observed) {
		delete(s.Checkpoint.Steps, checkpoint.StepScaleDown)
		s.Now = tooLate
	})
	newVolume := with(readyToWrite(), func(s *state.Observed) { s.Live.CriticalRevision = safetyRevision + 1 })
	startedAgain := with(readyToWrite(), func(s *state.Observed) { s.Live.ControlPlanes[0].Deployed = 1 })

	cases := []decideCase{
		{
			name:     "before the verification",
			observed: verifyingLive(),
			rule:     "PlanSafetyEarly", verb: statemachine.Persist, action: actionPlanSafety,
		},
		{
			name:     "it is planned",
			observed: with(verifyingLive(), func(s *state.Observed) { s.Safety.Decided = true }),
			rule:     "RequestSafetyEarly", verb: statemachine.Do, action: actionRequestSafety,
		},
		{
			name:     "the operator takes the safety snapshot",
			observed: with(verifyingLive(), func(s *state.Observed) { s.Safety = state.Safety{Decided: true, Exists: true} }),
			rule:     "VerifySnapshot", verb: statemachine.Do, action: actionVerifySnapshot,
		},
		{
			name:     "a dry run takes no safety snapshot",
			observed: with(verifyingLive(), func(s *state.Observed) { s.Checkpoint.DryRun = true }),
			rule:     "VerifySnapshot", verb: statemachine.Do, action: actionVerifySnapshot,
		},
		{
			name:     "no early safety snapshot without a quorum",
			observed: with(verifyingLive(), func(s *state.Observed) { s.Quorum.ReadyVoters = 1 }),
			rule:     "VerifySnapshot", verb: statemachine.Do, action: actionVerifySnapshot,
		},
		{
			name:     "the job was delayed",
			observed: delayed,
			rule:     "RetakeSafety", verb: statemachine.Persist, action: "RetakeSafety",
		},
		{
			name:     "one retake at most",
			observed: with(delayed, func(s *state.Observed) { s.Checkpoint.Safety.Retakes = 1 }),
			rule:     "BeginScaleDown", verb: statemachine.Persist, action: actionBeginScaleDown,
		},
		{
			name:     "no retake during the downtime",
			observed: with(readyToWrite(), func(s *state.Observed) { s.Now = tooLate }),
			rule:     "BeginWrite", verb: statemachine.Persist, action: actionBeginWrite,
		},
		{
			name:     "a volume is newer than the safety snapshot",
			observed: newVolume,
			rule:     "PlanFinalSafety", verb: statemachine.Persist, action: "PlanFinalSafety",
		},
		{
			name:     "the safety snapshot has the newest volume",
			observed: with(newVolume, func(s *state.Observed) { s.Live.CriticalRevision = safetyRevision }),
			rule:     "BeginWrite", verb: statemachine.Persist, action: actionBeginWrite,
		},
		{
			name:     "the final snapshot is stored",
			observed: with(newVolume, func(s *state.Observed) { s.Checkpoint.Safety.Final = true }),
			rule:     "BeginWrite", verb: statemachine.Persist, action: actionBeginWrite,
		},
		{
			name:     "a new volume without safety snapshots",
			observed: with(newVolume, func(s *state.Observed) { s.Checkpoint.Safety = nil }),
			rule:     "BeginWrite", verb: statemachine.Persist, action: actionBeginWrite,
		},
		{
			name:     "after the last check began",
			observed: with(startedAgain, func(s *state.Observed) { s.Live.Rechecking = true }),
			rule:     "StartedAgain", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name:     "after the final snapshot",
			observed: with(startedAgain, func(s *state.Observed) { s.Checkpoint.Safety.Final = true }),
			rule:     "StartedAgain", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name:     "the job was refused",
			observed: refusedLive(),
			rule:     "DiscardSafety", verb: statemachine.Do, action: "DiscardSafety",
		},
		{
			name: "a discarded snapshot is complete",
			observed: with(finishedJob(phaseFailed, state.Outcome{}), func(s *state.Observed) {
				s.Safety = state.Safety{Exists: true, Complete: true, Orphaned: true}
				s.Checkpoint.Safety = &checkpoint.SafetySnapshot{Discarded: true}
			}),
			rule: "CancelSafety", verb: statemachine.Do, action: actionCancelSafety,
		},
	}

	keepers := map[string]func(*state.Observed){
		"it was discarded before":        func(s *state.Observed) { s.Checkpoint.Safety.Discarded = true },
		"the cluster is gone":            func(s *state.Observed) { s.Cluster = nil },
		"the cluster was replaced":       func(s *state.Observed) { s.Cluster.UID = "new" },
		"the cluster has no quorum":      func(s *state.Observed) { s.Quorum.ReadyVoters = 1 },
		"the namespace is being deleted": func(s *state.Observed) { s.Namespace.Terminating = true },
		"a control plane was stopped":    func(s *state.Observed) { s.Checkpoint.SetIntent(checkpoint.StepScaleDown, now) },
		"a key may be written":           func(s *state.Observed) { s.Checkpoint.SetIntent(checkpoint.StepWrite, now) },
		"the members do not answer": func(s *state.Observed) {
			s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: backupsv1alpha1.ReasonNotRunning, Message: "no quorum"}
		},
	}
	for _, name := range slices.Sorted(maps.Keys(keepers)) {
		cases = append(cases, decideCase{
			name:     "no safety snapshot is discarded if " + name,
			observed: with(refusedLive(), keepers[name]),
			rule:     "Failed", verb: statemachine.Fail,
		})
	}
	return cases
}

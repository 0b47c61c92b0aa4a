package restorejob

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// readyToWrite returns a live restore whose control plane is scaled to zero, and that only has to write.
func readyToWrite() state.Observed {
	s := captured()
	s.Checkpoint.Options = checkpoint.Options{ControlPlane: "a/kube", Prefix: "/a_kube/"}
	s.Checkpoint.StagedKey = ""
	s.Checkpoint.SuspendIntended = false
	s.Checkpoint.ScaleDownIntended = true
	s.Release = &observed.Release{Name: "etcd"}
	s.Lock.Fence = false
	s.Lock.Fenced = false
	s.Gates.Fenced = false
	s.Checkpoint.ScaleDownAt = now
	s.Working = true
	s.Live = state.Live{
		Loaded: true, Rechecked: true, ControlPlanes: []observed.ControlPlane{
			{Name: "a/kube", Owner: "KamajiControlPlane a/kube", OwnerSuspended: true, OwnerSuspendedByJob: true, ScaledDownByJob: true},
		},
	}
	s.Live.ControlPlanes[0].Paused = true
	s.Live.ControlPlanes[0].OwnPause = true
	s.Live.FinalSafety = true
	return s
}

func writing() state.Observed {
	s := readyToWrite()
	s.Checkpoint.WriteIntended = true
	s.Checkpoint.WriteAt = now.Add(-time.Second)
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
	at := func(rule, name string, verb statemachine.Verb, action, reason string, from state.Observed,
		change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(from, func(s *state.Observed) {
			s.Live.ControlPlanes = slices.Clone(s.Live.ControlPlanes)
			change(s)
		}), verb, action, reason}
	}
	running := func(s *state.Observed) {
		s.Live.ControlPlanes = []observed.ControlPlane{{Name: "a/kube", WantsServers: true, Servers: 1, Ready: 1}}
		s.Live.FinalSafety = false
	}
	released := func(s *state.Observed) {
		s.Live.ControlPlanes[0].OwnerSuspended = false
		s.Live.ControlPlanes[0].OwnerSuspendedByJob = false
	}
	halfInBackup := func(s *state.Observed) { s.Live.HalfInBackup = []string{"a/kube"} }
	writtenAgo := func(d time.Duration) func(*state.Observed) {
		return func(s *state.Observed) {
			s.Working = false
			s.Checkpoint.WritesPlanned = true
			s.Checkpoint.Written = &checkpoint.WriteResult{Keys: 7, At: metav1.NewTime(now.Add(-d))}
		}
	}
	late := now.Add(2 * time.Hour)
	return []decideCase{
		at("RefuseNotRunning", "no cluster to write to", statemachine.Fail, "", backupsv1alpha1.ReasonNotRunning, validRequest(),
			func(s *state.Observed) {
				s.Request.Live = true
				s.Cluster = nil
			}),
		at("Start", "an unsafe release does not matter", statemachine.Persist, "Start", "", validRequest(), func(s *state.Observed) {
			s.Request.Live = true
			s.Release.Unsafe = "force"
			s.Request.Version = "3.5.1"
		}),
		at("AbortNotRunning", "the cluster was deleted", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonNotRunning,
			readyToWrite(), func(s *state.Observed) { s.Cluster = nil }),
		at("Abort", "deleted before the first write", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonAborted,
			readyToWrite(), func(s *state.Observed) { s.Job.Deleting = true }),
		at("SkipSafety", "no quorum to write to", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonNotRunning,
			readyToWrite(), func(s *state.Observed) {
				s.Gates.SafetyCopied = false
				s.Quorum.Needed = 2
				s.Now = now.Add(time.Minute)
			}),
		at("LoadKeys", "the keys are not loaded", statemachine.Do, actionLoadKeys, "", readyToWrite(), func(s *state.Observed) {
			s.Live.Loaded = false
			s.Working = false
		}),
		at("LoadKeys", "the keys are not loaded after a crash", statemachine.Do, actionLoadKeys, "", writing(), func(s *state.Observed) {
			s.Live = state.Live{ControlPlanes: s.Live.ControlPlanes}
			s.Working = false
		}),
		at("AwaitKeys", "the keys are loading", statemachine.Wait, "", "", readyToWrite(), func(s *state.Observed) { s.Live.Loaded = false }),
		at("BeginScaleDown", "all slow steps are done", statemachine.Persist, actionBeginScaleDown, backupsv1alpha1.ReasonSleeping,
			readyToWrite(), func(s *state.Observed) {
				s.Checkpoint.ScaleDownIntended = false
				running(s)
			}),
		at("BeginWrite", "the control plane keeps running", statemachine.Persist, actionBeginWrite, "", readyToWrite(),
			func(s *state.Observed) {
				s.Checkpoint.KeepRunning = true
				s.Checkpoint.ScaleDownIntended = false
				s.Live.ControlPlanes = nil
			}),
		at("ScaleDownTimedOut", "an API server does not stop", statemachine.Persist, actionRecordOutcome,
			backupsv1alpha1.ReasonSleepRefused, readyToWrite(), func(s *state.Observed) {
				s.Live.ControlPlanes[0].Servers = 1
				s.Now = now.Add(live.ScaleTimeout)
			}),
		at("AwaitScaleDown", "no timeout once the write has begun", statemachine.Wait, "", "", writing(), func(s *state.Observed) {
			s.Live.ControlPlanes[0].Servers = 1
			s.Now = now.Add(live.ScaleTimeout)
		}),
		at("PauseOwner", "its owner would scale it back up", statemachine.Do, actionPauseOwner, "", readyToWrite(),
			func(s *state.Observed) { s.Live.ControlPlanes[0].OwnerSuspended = false }),
		at("ScaleDown", "the control plane is running", statemachine.Do, actionScaleDown, "", readyToWrite(), running),
		at("ScaleDown", "scaled up by another client", statemachine.Do, actionScaleDown, "", writing(), running),
		at("AwaitScaleDown", "an API server is still running", statemachine.Wait, "", "", readyToWrite(), func(s *state.Observed) {
			s.Live.ControlPlanes[0].Servers = 1
			s.Live.FinalSafety = false
		}),
		at("BeginWrite", "scaled to zero", statemachine.Persist, actionBeginWrite, backupsv1alpha1.ReasonWriting, readyToWrite(),
			func(*state.Observed) {}),
		at("Recheck", "the control plane has stopped", statemachine.Do, actionRecheck, "", readyToWrite(),
			func(s *state.Observed) { s.Live.Rechecked = false }),
		at("AwaitRecheck", "the last check is running", statemachine.Wait, "", "", readyToWrite(),
			func(s *state.Observed) {
				s.Live.Rechecked = false
				s.Live.Rechecking = true
			}),
		at("BeginWrite", "the last check has passed", statemachine.Persist, actionBeginWrite, "", readyToWrite(),
			func(s *state.Observed) {
				s.Checkpoint.AddOnly = true
				s.Live.Rechecking = true
				s.Live.Rechecked = true
			}),
		at("AwaitWrite", "nothing is checked after the intent", statemachine.Wait, "", "", writing(),
			func(s *state.Observed) { s.Live.Rechecked = false }),
		at("Write", "the intent is recorded", statemachine.Do, actionWrite, "", writing(), func(s *state.Observed) {
			s.Live.Writing = false
		}),
		at("Write", "deleting the job no longer aborts", statemachine.Do, actionWrite, "", writing(), func(s *state.Observed) {
			s.Live.Writing = false
			s.Job.Deleting = true
		}),
		at("AwaitWrite", "in progress", statemachine.Wait, "", "", writing(), func(*state.Observed) {}),
		at("AwaitControllers", "just written", statemachine.Wait, "", backupsv1alpha1.ReasonReadingBack, writing(), writtenAgo(time.Second)),
		at("AwaitReadBack", "in progress", statemachine.Wait, "", "", with(writing(), writtenAgo(time.Minute)),
			func(s *state.Observed) { s.Working = true }),
		at("ReadBack", "the delay is over", statemachine.Do, actionReadBack, "", writing(), writtenAgo(time.Minute)),
		at("ReadBack", "the previous leader's clock was ahead", statemachine.Do, actionReadBack, "", writing(), writtenAgo(-time.Hour)),
		at("Written", "read back", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonSucceeded,
			with(writing(), writtenAgo(time.Minute)), func(s *state.Observed) { s.Checkpoint.ReadBack = &checkpoint.ReadBack{Unread: 1} }),
		at("Written", "done", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonSucceeded, writing(),
			func(s *state.Observed) { s.Checkpoint.Written = &checkpoint.WriteResult{Keys: 7} }),
		at("ExtendWriting", "no controller was running", statemachine.Persist, actionExtendDeadline, "", writing(),
			func(s *state.Observed) {
				s.Now = late
				s.ActiveSince = late
			}),
		at("Unfinished", "deadline exceeded", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonWriteUnfinished, writing(),
			func(s *state.Observed) { s.Now = late }),
		at("Unfinished", "the cluster is gone", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonWriteUnfinished,
			writing(), func(s *state.Observed) { s.Cluster = nil }),
		at("ResumeOwner", "the owner is resumed first", statemachine.Do, actionResumeOwner, backupsv1alpha1.ReasonWaking, writeFinished(),
			func(*state.Observed) {}),
		at("ScaleUp", "after the write", statemachine.Do, actionScaleUp, backupsv1alpha1.ReasonWaking, writeFinished(), released),
		at("ScaleUp", "after a failure before the first write", statemachine.Do, actionScaleUp, "", writeFinished(),
			func(s *state.Observed) {
				released(s)
				s.Checkpoint.Outcome = &failedOutcome
				s.Checkpoint.WriteIntended = false
				s.Checkpoint.Written = nil
			}),
		at("Failed", "a half restored control plane stays scaled to zero", statemachine.Fail, "", "", writeFinished(), func(s *state.Observed) {
			s.Checkpoint.Outcome = &failedOutcome
			s.Checkpoint.Written = nil
			s.Live.ControlPlanes[0].HalfRestored = true
		}),
		at("MarkHalfRestored", "the write is unfinished", statemachine.Do, actionMarkHalfRestored, "", writeFinished(),
			func(s *state.Observed) {
				s.Checkpoint.Outcome = &failedOutcome
				s.Checkpoint.Written = nil
			}),
		at("MarkHalfRestored", "the Backup was half restored", statemachine.Do, actionMarkHalfRestored, "", writeFinished(), halfInBackup),
		at("StopHalfRestored", "before a Replace", statemachine.Do, actionStopHalfRestored, "", captured(), func(s *state.Observed) {
			running(s)
			halfInBackup(s)
		}),
		at("AwaitHalfRestored", "its Pod is terminating", statemachine.Wait, "", "", captured(), func(s *state.Observed) {
			s.Live.ControlPlanes = []observed.ControlPlane{{Name: "a/kube", Paused: true, Servers: 1}}
		}),
		at("Pause", "the Deployment is at zero", statemachine.Do, actionPause, "", readyToWrite(), func(s *state.Observed) {
			s.Live.ControlPlanes[0].Paused = false
			s.Live.ControlPlanes[0].OwnPause = false
		}),
		at("AwaitWrite", "replicas do not matter under the pause", statemachine.Wait, "", "", writing(), func(s *state.Observed) {
			s.Live.ControlPlanes[0].WantsServers = true
		}),
		at("PlanFinalSafety", "the control plane has stopped", statemachine.Persist, "PlanFinalSafety", "", readyToWrite(),
			func(s *state.Observed) {
				s.Live.FinalSafety = false
				s.Safety.Off = false
			}),
		at("StartedAgain", "after the final snapshot", statemachine.Persist, actionRecordOutcome, "", readyToWrite(),
			func(s *state.Observed) {
				s.Live.ControlPlanes[0].Deployed = 1
			}),
		at("DowntimeExceeded", "the final snapshot hangs", statemachine.Persist, actionRecordOutcome, "", readyToWrite(),
			func(s *state.Observed) {
				s.Gates.SafetyCopied = false
				s.Now = now.Add(live.MaxDowntime)
			}),
		at("ScaleUp", "a Replace scales up what an unfinished restore left stopped", statemachine.Do, actionScaleUp, "",
			withOutcome(goodOutcome), func(s *state.Observed) {
				s.Live.ControlPlanes = []observed.ControlPlane{
					{Name: "a/kube", WantsServers: true, Ready: 1}, {Name: "b/kube", ScaledDownByJob: true},
				}
			}),
		at("RecordStoppedTime", "its API servers may start", statemachine.Persist, actionRecordStoppedTime, backupsv1alpha1.ReasonWaking,
			writeFinished(), func(s *state.Observed) {
				running(s)
				s.Live.ControlPlanes[0].Ready = 0
				s.Checkpoint.StoppedAt = now.Add(-time.Second)
			}),
		at("AwaitScaleUp", "the stopped time is recorded", statemachine.Wait, "", "", writeFinished(), func(s *state.Observed) {
			running(s)
			s.Live.ControlPlanes[0].Ready = 0
			s.Checkpoint.StoppedAt = now.Add(-time.Second)
			s.Checkpoint.StoppedFor = time.Second
		}),
		at("AwaitScaleUp", "one of two is not ready", statemachine.Wait, "", "", writeFinished(), func(s *state.Observed) {
			running(s)
			s.Live.ControlPlanes = append(s.Live.ControlPlanes, observed.ControlPlane{Name: "b/kube", WantsServers: true})
		}),
		at("AwaitScaleUp", "none is ready", statemachine.Wait, "", "", writeFinished(), func(s *state.Observed) {
			running(s)
			s.Live.ControlPlanes[0].Ready = 0
		}),
		at("RecordDowntime", "an API server is ready", statemachine.Persist, actionRecordDowntime, "", writeFinished(), running),
		at("RecordHistory", "the restore is not in the history yet", statemachine.Do, "RecordHistory", "", writeFinished(),
			func(s *state.Observed) {
				running(s)
				s.Checkpoint.DowntimeSeconds = 9
				s.Cluster.RestoreListed = false
			}),
		at("Succeeded", "everything is done", statemachine.Succeed, "", backupsv1alpha1.ReasonSucceeded, writeFinished(),
			func(s *state.Observed) {
				running(s)
				s.Checkpoint.DowntimeSeconds = 9
			}),
		at("ControlPlaneNotReady", "the wait for API servers times out", statemachine.Fail, "", backupsv1alpha1.ReasonControlPlaneNotReady,
			writeFinished(), func(s *state.Observed) {
				running(s)
				s.Live.ControlPlanes[0].Ready = 0
				s.Now = now.Add(time.Hour)
			}),
		at("AwaitScaleUp", "no controller ran for an hour", statemachine.Wait, "", "", writeFinished(), func(s *state.Observed) {
			running(s)
			s.Live.ControlPlanes[0].Ready = 0
			s.Now = now.Add(time.Hour)
			s.ActiveSince = now.Add(time.Hour)
		}),
	}
}

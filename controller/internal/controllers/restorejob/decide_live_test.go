package restorejob

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// writable is a restore of one control plane that sleeps, with nothing left to do but to write.
func writable() state.Observed {
	s := captured()
	s.Checkpoint.Options = checkpoint.Options{ControlPlane: "a/kube", Prefix: "/a_kube/"}
	s.Checkpoint.StagedKey, s.Checkpoint.SuspendIntended, s.Checkpoint.ScaleDownIntended = "", false, true
	s.Release = &observed.Release{Name: "etcd"}
	s.Lock.Fence, s.Lock.Fenced, s.Gates.Fenced = false, false, false
	s.Checkpoint.ScaleDownAt = now
	s.Working, s.Live = true, state.Live{Loaded: true, ControlPlanes: []observed.ControlPlane{{Name: "a/kube", Owner: "KamajiControlPlane a/kube", OwnerSuspended: true, OwnerSuspendedByJob: true, ScaledDownByJob: true}}}
	s.Live.ControlPlanes[0].Paused, s.Live.ControlPlanes[0].OwnPause, s.Live.FinalSafety = true, true, true
	return s
}

func writing() state.Observed {
	s := writable()
	s.Checkpoint.WriteIntended, s.Checkpoint.WriteAt, s.Live.Writing = true, now.Add(-time.Second), true
	return s
}

func afterwards() state.Observed {
	s := writing()
	s.Working, s.Live.Loaded, s.Live.Writing = false, false, false
	s.Checkpoint.Written = &checkpoint.WriteResult{Keys: 7}
	s.Checkpoint.Outcome, s.Checkpoint.DecidedAt = &good, now.Add(-time.Second)
	s.Cluster.RestoreListed = true
	return s
}

func liveCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action, reason string, from state.Observed, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(from, func(s *state.Observed) { s.Live.ControlPlanes = slices.Clone(s.Live.ControlPlanes); change(s) }), verb, action, reason}
	}
	awake := func(s *state.Observed) {
		s.Live.ControlPlanes, s.Live.FinalSafety = []observed.ControlPlane{{Name: "a/kube", WantsServers: true, Servers: 1, Ready: 1}}, false
	}
	released := func(s *state.Observed) {
		s.Live.ControlPlanes[0].OwnerSuspended, s.Live.ControlPlanes[0].OwnerSuspendedByJob = false, false
	}
	halfInBackup := func(s *state.Observed) { s.Live.HalfInBackup = []string{"a/kube"} }
	late := now.Add(2 * time.Hour)
	return []decideCase{
		at("RefuseNotRunning", "there is nothing to write to", statemachine.Fail, "", backupsv1alpha1.ReasonNotRunning, sound(), func(s *state.Observed) { s.Request.Live, s.Cluster = true, nil }),
		at("Start", "a release that would undo a deletion does not matter", statemachine.Persist, "Start", "", sound(), func(s *state.Observed) { s.Request.Live, s.Release.Unsafe, s.Request.Version = true, "force", "3.5.1" }),
		at("AbortNotRunning", "the cluster went meanwhile", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonNotRunning, writable(), func(s *state.Observed) { s.Cluster = nil }),
		at("Abort", "deleted before the first write", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonAborted, writable(), func(s *state.Observed) { s.Job.Deleting = true }),
		at("SkipSafety", "without a quorum there is nothing to write to", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonNotRunning, writable(), func(s *state.Observed) {
			s.Gates.SafetyCopied, s.Quorum.Needed, s.Now = false, 2, now.Add(time.Minute)
		}),
		at("LoadKeys", "the keys are not at hand", statemachine.Do, actionLoadKeys.Name, "", writable(), func(s *state.Observed) { s.Live.Loaded, s.Working = false, false }),
		at("LoadKeys", "nor are they after a crash", statemachine.Do, actionLoadKeys.Name, "", writing(), func(s *state.Observed) { s.Live = state.Live{ControlPlanes: s.Live.ControlPlanes}; s.Working = false }),
		at("AwaitKeys", "they are being fetched", statemachine.Wait, "", "", writable(), func(s *state.Observed) { s.Live.Loaded = false }),
		at("BeginScaleDown", "all that takes long is done", statemachine.Persist, actionBeginScaleDown.Name, backupsv1alpha1.ReasonSleeping, writable(), func(s *state.Observed) { s.Checkpoint.ScaleDownIntended = false; awake(s) }),
		at("BeginWrite", "one that stays awake", statemachine.Persist, actionBeginWrite.Name, "", writable(), func(s *state.Observed) {
			s.Checkpoint.KeepRunning, s.Checkpoint.ScaleDownIntended, s.Live.ControlPlanes = true, false, nil
		}),
		at("ScaleDownTimedOut", "an API server does not stop", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonSleepRefused, writable(), func(s *state.Observed) {
			s.Live.ControlPlanes[0].Servers, s.Now = 1, now.Add(scaleTimeout)
		}),
		at("AwaitScaleDown", "once there are writes, it is waited for", statemachine.Wait, "", "", writing(), func(s *state.Observed) {
			s.Live.ControlPlanes[0].Servers, s.Now = 1, now.Add(scaleTimeout)
		}),
		at("PauseOwner", "its owner would wake it", statemachine.Do, actionPauseOwner.Name, "", writable(), func(s *state.Observed) { s.Live.ControlPlanes[0].OwnerSuspended = false }),
		at("ScaleDown", "it is awake", statemachine.Do, actionScaleDown.Name, "", writable(), awake),
		at("ScaleDown", "somebody woke it", statemachine.Do, actionScaleDown.Name, "", writing(), awake),
		at("AwaitScaleDown", "an API server is still there", statemachine.Wait, "", "", writable(), func(s *state.Observed) {
			s.Live.ControlPlanes[0].Servers, s.Live.FinalSafety = 1, false
		}),
		at("BeginWrite", "it sleeps", statemachine.Persist, actionBeginWrite.Name, backupsv1alpha1.ReasonWriting, writable(), func(*state.Observed) {}),
		at("Write", "and that is recorded", statemachine.Do, actionWrite.Name, "", writing(), func(s *state.Observed) { s.Live.Writing = false }),
		at("Write", "deleting the job changes nothing any more", statemachine.Do, actionWrite.Name, "", writing(), func(s *state.Observed) { s.Live.Writing, s.Job.Deleting = false, true }),
		at("AwaitWrite", "under way", statemachine.Wait, "", "", writing(), func(*state.Observed) {}),
		at("Written", "done", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonSucceeded, writing(), func(s *state.Observed) { s.Checkpoint.Written = &checkpoint.WriteResult{Keys: 7} }),
		at("ExtendWriting", "nobody was there", statemachine.Persist, actionExtendDeadline.Name, "", writing(), func(s *state.Observed) { s.Now, s.ActiveSince = late, late }),
		at("Unfinished", "too late", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonWriteUnfinished, writing(), func(s *state.Observed) { s.Now = late }),
		at("Unfinished", "the cluster is gone", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonWriteUnfinished, writing(), func(s *state.Observed) { s.Cluster = nil }),
		at("ResumeOwner", "what sets its replicas goes on", statemachine.Do, actionResumeOwner.Name, backupsv1alpha1.ReasonWaking, afterwards(), func(*state.Observed) {}),
		at("ScaleUp", "it gets its API servers back", statemachine.Do, actionScaleUp.Name, backupsv1alpha1.ReasonWaking, afterwards(), released),
		at("ScaleUp", "after a failure before the first write, too", statemachine.Do, actionScaleUp.Name, "", afterwards(), func(s *state.Observed) {
			released(s)
			s.Checkpoint.Outcome, s.Checkpoint.WriteIntended, s.Checkpoint.Written = &broken, false, nil
		}),
		at("Failed", "half restored, it sleeps on", statemachine.Fail, "", "", afterwards(), func(s *state.Observed) {
			s.Checkpoint.Outcome, s.Checkpoint.Written, s.Live.ControlPlanes[0].HalfRestored = &broken, nil, true
		}),
		at("MarkHalfRestored", "the write is unfinished", statemachine.Do, actionMarkHalfRestored.Name, "", afterwards(), func(s *state.Observed) {
			s.Checkpoint.Outcome, s.Checkpoint.Written = &broken, nil
		}),
		at("MarkHalfRestored", "the Backup was half restored", statemachine.Do, actionMarkHalfRestored.Name, "", afterwards(), halfInBackup),
		at("StopHalfRestored", "before a Replace", statemachine.Do, actionStopHalfRestored.Name, "", captured(), func(s *state.Observed) {
			awake(s)
			halfInBackup(s)
		}),
		at("AwaitHalfRestored", "its Pod is terminating", statemachine.Wait, "", "", captured(), func(s *state.Observed) {
			s.Live.ControlPlanes = []observed.ControlPlane{{Name: "a/kube", Paused: true, Servers: 1}}
		}),
		at("Pause", "the Deployment is at zero", statemachine.Do, actionPause.Name, "", writable(), func(s *state.Observed) {
			s.Live.ControlPlanes[0].Paused, s.Live.ControlPlanes[0].OwnPause = false, false
		}),
		at("AwaitWrite", "replicas do not matter under the pause", statemachine.Wait, "", "", writing(), func(s *state.Observed) {
			s.Live.ControlPlanes[0].WantsServers = true
		}),
		at("PlanFinalSafety", "it has stopped", statemachine.Persist, "PlanFinalSafety", "", writable(), func(s *state.Observed) {
			s.Live.FinalSafety, s.Safety.Off = false, false
		}),
		at("StartedAgain", "after the final snapshot", statemachine.Persist, actionRecordOutcome.Name, "", writable(), func(s *state.Observed) {
			s.Live.ControlPlanes[0].Deployed = 1
		}),
		at("DowntimeExceeded", "the final snapshot hangs", statemachine.Persist, actionRecordOutcome.Name, "", writable(), func(s *state.Observed) {
			s.Gates.SafetyCopied, s.Now = false, now.Add(maxDowntime)
		}),
		at("ScaleUp", "one of many that an unfinished restore has left asleep, as the etcd was made anew", statemachine.Do, actionScaleUp.Name, "", ended3(good), func(s *state.Observed) {
			s.Live.ControlPlanes = []observed.ControlPlane{{Name: "a/kube", WantsServers: true, Ready: 1}, {Name: "b/kube", ScaledDownByJob: true}}
		}),
		at("RecordStoppedTime", "its API servers may start", statemachine.Persist, actionRecordStoppedTime.Name, backupsv1alpha1.ReasonWaking, afterwards(), func(s *state.Observed) {
			awake(s)
			s.Live.ControlPlanes[0].Ready, s.Checkpoint.StoppedAt = 0, now.Add(-time.Second)
		}),
		at("AwaitScaleUp", "that is noted", statemachine.Wait, "", "", afterwards(), func(s *state.Observed) {
			awake(s)
			s.Live.ControlPlanes[0].Ready, s.Checkpoint.StoppedAt, s.Checkpoint.StoppedFor = 0, now.Add(-time.Second), time.Second
		}),
		at("AwaitScaleUp", "one of two does not serve yet", statemachine.Wait, "", "", afterwards(), func(s *state.Observed) {
			awake(s)
			s.Live.ControlPlanes = append(s.Live.ControlPlanes, observed.ControlPlane{Name: "b/kube", WantsServers: true})
		}),
		at("AwaitScaleUp", "none serves yet", statemachine.Wait, "", "", afterwards(), func(s *state.Observed) { awake(s); s.Live.ControlPlanes[0].Ready = 0 }),
		at("RecordDowntime", "one does", statemachine.Persist, actionRecordDowntime.Name, "", afterwards(), awake),
		at("RecordHistory", "the cluster knows what was restored", statemachine.Do, "RecordHistory", "", afterwards(), func(s *state.Observed) { awake(s); s.Checkpoint.DowntimeSeconds, s.Cluster.RestoreListed = 9, false }),
		at("Succeeded", "at last", statemachine.Succeed, "", backupsv1alpha1.ReasonSucceeded, afterwards(), func(s *state.Observed) { awake(s); s.Checkpoint.DowntimeSeconds = 9 }),
		at("Succeeded", "one that never wakes is not waited for without end", statemachine.Succeed, "", "", afterwards(), func(s *state.Observed) { awake(s); s.Live.ControlPlanes[0].Ready, s.Now = 0, now.Add(time.Hour) }),
	}
}

// shakePlane changes facts of one that is restored alone.
func shakePlane(rng *rand.Rand, s *state.Observed) {
	if len(s.Live.ControlPlanes) == 0 {
		return
	}
	s.Live.ControlPlanes = slices.Clone(s.Live.ControlPlanes)
	plane := &s.Live.ControlPlanes[rng.IntN(len(s.Live.ControlPlanes))]
	flip(rng, &plane.WantsServers, &plane.Paused, &plane.ScaledDownByJob, &plane.OwnerSuspended, &plane.OwnerSuspendedByJob)
	if s.Checkpoint.Live() {
		flip(rng, &s.Live.Loaded, &s.Live.Writing, &s.Live.FinalSafety, &s.Checkpoint.WriteIntended, &s.Checkpoint.ScaleDownIntended)
	}
	plane.Servers = rng.IntN(2)
	if rng.IntN(4) == 0 {
		s.Checkpoint.Written = nil
	}
}

// brokenLiveRule names the rule about one control plane that a decision breaks.
func brokenLiveRule(s state.Observed, d decision) string {
	switch d.Action.Name {
	case actionBeginWrite.Name:
		if !allStopped(s) || (!s.Checkpoint.ScaleDownIntended && s.Checkpoint.ScalesDown()) || !s.Gates.Verified || !s.Gates.SafetyCopied || !s.Reported || s.Refusal != nil || s.Checkpoint.DryRun || s.Job.Deleting || s.Expired() || !s.Lock.Mine {
			return "nothing is written before all is ready"
		}
		if s.Checkpoint.ScalesDown() && !s.Safety.Off && !s.Live.FinalSafety {
			return "nothing is written before the final safety snapshot"
		}
	case actionWrite.Name:
		if !allStopped(s) || !s.Checkpoint.WriteIntended || !s.Bootstrapped() {
			return "nothing is written while the control plane is awake"
		}
	case actionScaleUp.Name, actionResumeOwner.Name:
		if endsHalfRestored(s) {
			return "one that is half restored sleeps on"
		}
	}
	if live := s.Checkpoint != nil && s.Checkpoint.Live(); live && (d.Verb == statemachine.Succeed || d.Verb == statemachine.Fail) && !state.Terminal(s) && anyControlPlane(func(p observed.ControlPlane) bool { return p.ScaledDownByJob })(s) && !endsHalfRestored(s) {
		return "no other restore ends while its control plane sleeps"
	}
	return ""
}

func TestOptionsOfOneControlPlane(t *testing.T) {
	parse := func(raw string) (checkpoint.Options, *observed.Problem) {
		return state.ParseOptions(&runtime.RawExtension{Raw: []byte(raw)}, "")
	}
	for in, want := range map[string]checkpoint.Options{
		`{"method":"Replace"}`:                                {},
		`{"controlPlane":"a/kube"}`:                           {ControlPlane: "a/kube"},
		`{"method":"live","controlPlane":" a/kube "}`:         {ControlPlane: "a/kube"},
		`{"controlPlane":"kube"}`:                             {ControlPlane: "kube"},
		`{"controlPlane":"/a/kube/"}`:                         {ControlPlane: "a/kube"},
		`{"controlPlane":"a/kube","pauseControlPlane":false}`: {ControlPlane: "a/kube", KeepRunning: true},
		`{"prefix":"/a_kube/"}`:                               {Prefix: "/a_kube/"},
		`{"prefix":"a_kube","safetySnapshot":false}`:          {Prefix: "/a_kube/", SkipSafetySnapshot: true},
		`{"prefix":"apps//config"}`:                           {Prefix: "/apps/config/"},
		`{"prefix":"tenant.a_kube"}`:                          {Prefix: "/tenant.a_kube/"},
		`{"prefix":"/a/../b"}`:                                {Prefix: "/a/../b/"}, // keys are no paths
		`{"prefix":"."}`:                                      {Prefix: "/./"},
		`{"prefix":"/apps/config/"}`:                          {Prefix: "/apps/config/"},
		`{"method":"Live"}`:                                   {Prefix: "/"},
		`{"prefix":"/","pauseControlPlane":true}`:             {Prefix: "/"},
	} {
		o, problem := parse(in)
		require.Nil(t, problem, in)
		o.TimeoutSeconds = 0
		require.Equal(t, want, o, in)
		require.Equal(t, want.ControlPlane+want.Prefix != "", o.Live(), in)
	}
	for in, prefix := range map[string]string{``: "/", `{"dryRun":true}`: "/", `{"method":"Replace"}`: "", `{"prefix":"x"}`: "/x/"} {
		o, problem := state.ParseOptions(&runtime.RawExtension{Raw: []byte(in)}, "live")
		require.Nil(t, problem)
		require.Equal(t, prefix, o.Prefix, "a platform's own default, and %s", in)
	}
	_, problem := state.ParseOptions(nil, "Lvie")
	require.Contains(t, problem.Message, `that of the BackupClass is "Lvie": give Replace or Live`)
	for in, say := range map[string]string{
		`{"method":"Live","pauseControlPlane":false}`:        "all control planes are restored: name one in spec.options.controlPlane",
		`{"method":"Both"}`:                                  `is "Both": give Replace or Live`,
		`{"method":null}`:                                    "spec.options.method is null",
		`{"controlPlane":"a/b/c"}`:                           "give namespace/name",
		`{"controlPlane":""}`:                                "give a string",
		`{"controlPlane":"a/kube","prefix":"/a/"}`:           "give one of them",
		`{"method":"Replace","controlPlane":"a/kube"}`:       "leave it out to restore only one of them",
		`{"controlPlane":"a/kube","keepOldVolumes":"1h"}`:    "spec.options.keepOldVolumes applies only to a cluster that is replaced",
		`{"controlPlane":"a/kube","restartConsumers":true}`:  "spec.options.restartConsumers applies only to a cluster that is replaced",
		`{"controlPlane":"a/kube","pauseControlPlane":"na"}`: `is "na": give true or false`,
		`{"pauseControlPlane":false}`:                        "spec.options.pauseControlPlane applies only to a single control plane",
	} {
		_, problem := parse(in)
		require.NotNil(t, problem, in)
		require.Equal(t, backupsv1alpha1.ReasonOptionsInvalid, problem.Reason)
		require.Contains(t, problem.Message, say)
	}
}

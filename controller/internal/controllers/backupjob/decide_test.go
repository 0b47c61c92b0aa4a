package backupjob

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// ready is a started job that nothing hinders: the next step creates the snapshot.
func ready() Observed {
	return Observed{
		Now:         noon,
		Limits:      Limits{Deadline: 45 * time.Minute, Bootstrap: 30 * time.Minute, QuorumGrace: 2 * time.Minute, Quiet: 30 * time.Second, MaxRunning: 2, Queue: 24 * time.Hour},
		Job:         JobFacts{Phase: backupsv1alpha1.BackupJobRunning, CreatedAt: noon.Add(-time.Hour), StartedAt: noon.Add(-time.Minute), Blocker: "WaitingForSlot: full"},
		Resolution:  ResolutionFacts{State: Resolved, Class: "daily", Strategy: "s3"},
		Application: ApplicationFacts{Name: "etcd", Supported: true},
		Cluster:     ClusterFacts{Found: true, Replicas: 3, Quorum: quorum.Verdict{ReadyVoters: 2, Voters: 3, Needed: 2}},
		Credentials: CredentialsFacts{State: CredentialsUsable, Name: "creds"},
		Snapshot:    SnapshotFacts{Name: "nightly-0a1b2c3d"},
		Backup:      BackupFacts{Name: "nightly"},
	}
}

// following is a job whose snapshot is with the operator.
func following() Observed {
	s := ready()
	s.Snapshot.Requested, s.Snapshot.Exists, s.Snapshot.Ours = true, true, true
	s.Snapshot.CreatedAt, s.Snapshot.Phase = noon.Add(-time.Second), etcdv1alpha2.SnapshotStarted
	return s
}

// stored is a job whose snapshot is complete.
func stored() Observed {
	s := following()
	s.Snapshot.Phase, s.Snapshot.FinishedAt = etcdv1alpha2.SnapshotComplete, noon
	return s
}

type example struct {
	name   string
	seen   func() Observed
	row    string
	verb   statemachine.Verb
	deed   string
	reason string
	says   string
}

func with(base func() Observed, edits ...func(*Observed)) func() Observed {
	return func() Observed {
		s := base()
		for _, edit := range edits {
			edit(&s)
		}
		return s
	}
}

func late(s *Observed)                   { s.Job.StartedAt = noon.Add(-45 * time.Minute) }
func bootstrap(s *Observed)              { s.Job.StartedAt = noon.Add(-30 * time.Minute) }
func noStart(s *Observed)                { s.Job.StartedAt, s.Job.Phase = time.Time{}, "" }
func waitsForLock(s *Observed)           { s.Queue.Ahead = `RestoreJob "r" holds the lock` }
func noQuorum(s *Observed)               { s.Cluster.Quorum.ReadyVoters = 1 }
func state(r Resolution) func(*Observed) { return func(s *Observed) { s.Resolution.State = r } }
func impossible(s *Observed)             { s.Resolution.Impossible = true }

var examples = []example{
	{"a job of another kind", with(ready, noStart, func(s *Observed) { s.Application.Supported = false }), "OtherKind", statemachine.Idle, "", "", ""},
	{"a job that is being deleted is left alone", with(ready, func(s *Observed) { s.Job.Deleting = true }), "Deleting", statemachine.Idle, "", "", ""},
	{"C17f a failed job takes its unfinished snapshot away", with(following, func(s *Observed) { s.Job.Phase = backupsv1alpha1.BackupJobFailed }), "CleanUp", statemachine.Do, "DeleteSnapshot", "", ""},
	{"a snapshot on its way out is not deleted again", with(following, func(s *Observed) { s.Job.Phase = backupsv1alpha1.BackupJobFailed; s.Snapshot.Deleting = true }), "Finished", statemachine.Idle, "", "", ""},
	{"a failed job leaves somebody else's snapshot", with(following, func(s *Observed) { s.Job.Phase = backupsv1alpha1.BackupJobFailed; s.Snapshot.Ours = false }), "Finished", statemachine.Idle, "", "", ""},
	{"C17f a late success does not flip", with(stored, func(s *Observed) { s.Job.Phase = backupsv1alpha1.BackupJobFailed }), "Finished", statemachine.Idle, "", "", ""},
	{"a job that succeeded stays so", with(ready, func(s *Observed) { s.Job.Phase = backupsv1alpha1.BackupJobSucceeded }), "Finished", statemachine.Idle, "", "", ""},
	{"an unfinished snapshot is taken away before", with(following, func(s *Observed) { s.Job.Phase, s.Queue.Mine = backupsv1alpha1.BackupJobFailed, true }), "CleanUp", statemachine.Do, "DeleteSnapshot", "", ""},
	{"C33 a run that waits for the lock has not started", with(ready, noStart, waitsForLock), "Queue", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForLock, `RestoreJob "r"`},
	{"C33 it waits for a day", with(ready, noStart, waitsForLock, func(s *Observed) { s.Job.CreatedAt = noon.Add(-24 * time.Hour) }), "QueueLimit", statemachine.Fail, "", backupsv1alpha1.ReasonQueueLimitExceeded, `24h0m0s: RestoreJob "r"`},
	{"however old, it starts when the lock is free", with(ready, noStart, func(s *Observed) { s.Job.CreatedAt = noon.Add(-25 * time.Hour) }), "Start", statemachine.Persist, "", backupsv1alpha1.ReasonProgressing, ""},
	{"C46 the runs of Plans are spread", with(ready, noStart, waitsForLock, func(s *Observed) { s.Job.Turn = noon.Add(time.Minute) }), "Window", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForWindow, "12:01"},
	{"C46 its turn has come", with(ready, noStart, func(s *Observed) { s.Job.Turn = noon }), "Start", statemachine.Persist, "", backupsv1alpha1.ReasonProgressing, ""},
	{"C61 startedAt comes before all else", with(ready, noStart), "Start", statemachine.Persist, "", backupsv1alpha1.ReasonProgressing, ""},
	{"the clock starts although the class is missing", with(ready, noStart, state(ClassMissing)), "Start", statemachine.Persist, "", backupsv1alpha1.ReasonProgressing, ""},
	{"stored", with(stored, func(s *Observed) { s.Backup.Exists, s.Backup.Ours, s.Backup.Ready = true, true, true }), "Succeeded", statemachine.Succeed, "", backupsv1alpha1.ReasonSucceeded, "nightly"},
	{"C62 a Ready Backup is a success however late it is noticed", with(stored, late, func(s *Observed) {
		s.Snapshot.FinishedAt = noon
		s.Backup.Exists, s.Backup.Ours, s.Backup.Ready = true, true, true
	}), "Succeeded", statemachine.Succeed, "", backupsv1alpha1.ReasonSucceeded, ""},
	{"C17f the deadline ends the wait for the operator", with(following, late), "Deadline", statemachine.Fail, "", backupsv1alpha1.ReasonDeadlineExceeded, "45m"},
	{"C17a the deadline names the blocker", with(ready, late, func(s *Observed) { s.Credentials.State = CredentialsMissing }), "Deadline", statemachine.Fail, "", backupsv1alpha1.ReasonDeadlineExceeded, "WaitingForSlot: full"},
	{"a snapshot that was complete after the deadline is late", with(stored, late, func(s *Observed) { s.Snapshot.FinishedAt = noon.Add(time.Second) }), "Deadline", statemachine.Fail, "", backupsv1alpha1.ReasonDeadlineExceeded, ""},
	{"a startedAt of the future, from a wrong clock, keeps no run for ever", with(following, func(s *Observed) {
		s.Job.CreatedAt, s.Job.StartedAt = noon.Add(-24*time.Hour-45*time.Minute), noon.AddDate(1, 0, 0)
	}), "Deadline", statemachine.Fail, "", backupsv1alpha1.ReasonDeadlineExceeded, ""},
	{"a startedAt from before the creation, from a wrong clock, ends no run at once", with(ready, func(s *Observed) {
		s.Job.StartedAt = noon.AddDate(-1, 0, 0)
		s.Job.CreatedAt = noon.Add(-44 * time.Minute)
	}), "CreateSnapshot", statemachine.Do, "CreateSnapshot", backupsv1alpha1.ReasonSnapshotRunning, ""},
	{"a creation of the future, from a wrong clock of the API server, keeps no run for ever", with(following, late, func(s *Observed) {
		s.Job.CreatedAt = noon.AddDate(1, 0, 0)
	}), "Deadline", statemachine.Fail, "", backupsv1alpha1.ReasonDeadlineExceeded, ""},
	{"C62 a snapshot that was complete in time is kept", with(stored, late, func(s *Observed) { s.Snapshot.FinishedAt = noon.Add(-time.Second) }), "StoreBackup", statemachine.Succeed, deedKeep, backupsv1alpha1.ReasonSucceeded, "nightly"},

	{"C61 a snapshot of somebody else is not adopted", with(following, func(s *Observed) { s.Snapshot.Ours = false }), "SnapshotForeign", statemachine.Fail, "", backupsv1alpha1.ReasonSnapshotForeign, "nightly-0a1b2c3d"},
	{"C17g the snapshot was deleted by hand", with(following, func(s *Observed) { s.Snapshot = SnapshotFacts{Name: "x", Requested: true} }), "SnapshotGone", statemachine.Fail, "", backupsv1alpha1.ReasonSnapshotGone, ""},
	{"C17g the snapshot is being deleted", with(following, func(s *Observed) { s.Snapshot.Deleting = true }), "SnapshotGone", statemachine.Fail, "", backupsv1alpha1.ReasonSnapshotGone, ""},
	{"a complete snapshot that is being deleted is still stored", with(stored, func(s *Observed) { s.Snapshot.Deleting = true }), "StoreBackup", statemachine.Succeed, deedKeep, backupsv1alpha1.ReasonSucceeded, "nightly"},
	{"the operator failed", with(following, func(s *Observed) {
		s.Snapshot.Phase, s.Snapshot.Detail = etcdv1alpha2.SnapshotFailed, "JobFailed: no luck"
	}), "SnapshotFailed", statemachine.Fail, "", backupsv1alpha1.ReasonSnapshotFailed, "JobFailed: no luck"},
	{"C18 the record proves nothing", with(stored, func(s *Observed) { s.Snapshot.Invalid = "no checksum" }), "ArtifactInvalid", statemachine.Fail, "", backupsv1alpha1.ReasonArtifactInvalid, "no checksum"},
	{"the Backup's name was taken meanwhile", with(stored, func(s *Observed) { s.Backup.Exists = true }), "BackupTaken", statemachine.Fail, "", backupsv1alpha1.ReasonBackupExists, "nightly"},
	{"complete", stored, "StoreBackup", statemachine.Succeed, deedKeep, backupsv1alpha1.ReasonSucceeded, "nightly"},
	{"a Backup without status", with(stored, func(s *Observed) { s.Backup.Exists, s.Backup.Ours = true, true }), "StoreBackup", statemachine.Succeed, deedKeep, backupsv1alpha1.ReasonSucceeded, "nightly"},
	{"C17f a slow snapshot repeats the operator's words", with(following, func(s *Observed) {
		s.Snapshot.CreatedAt, s.Snapshot.Detail = noon.Add(-30*time.Second), "JobRunning: still at it"
	}), "SnapshotSlow", statemachine.Wait, "", backupsv1alpha1.ReasonSnapshotRunning, "JobRunning: still at it"},
	{"C17f a snapshot that nobody looks at", with(following, func(s *Observed) {
		s.Snapshot.CreatedAt, s.Snapshot.Phase = noon.Add(-time.Hour), ""
	}), "SnapshotSlow", statemachine.Wait, "", backupsv1alpha1.ReasonSnapshotPending, "does it run?"},
	{"with the operator", following, "SnapshotRunning", statemachine.Wait, "", backupsv1alpha1.ReasonSnapshotRunning, "nightly-0a1b2c3d"},
	{"C62 created, but the status was not written", with(following, func(s *Observed) { s.Snapshot.Requested = false }), "SnapshotRunning", statemachine.Wait, "", backupsv1alpha1.ReasonSnapshotRunning, ""},
	{"C17d a class that changes after the start changes nothing", with(following, state(UnsupportedStrategy)), "SnapshotRunning", statemachine.Wait, "", backupsv1alpha1.ReasonSnapshotRunning, ""},

	{"a Backup of that name is there before the start", with(ready, func(s *Observed) { s.Backup.Exists = true }), "BackupExists", statemachine.Fail, "", backupsv1alpha1.ReasonBackupExists, ""},
	{"C17b the class is awaited", with(ready, state(ClassMissing)), "ClassAwaited", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForBackupClass, "daily"},
	{"C17b the class does not come", with(ready, bootstrap, state(ClassMissing)), "ClassNotFound", statemachine.Fail, "", backupsv1alpha1.ReasonBackupClassNotFound, "daily"},
	{"C17c no row", with(ready, state(NoRow), func(s *Observed) { s.Resolution.Message = "no row for Etcd" }), "NoMatch", statemachine.Fail, "", backupsv1alpha1.ReasonNoMatchingStrategy, "no row for Etcd"},
	{"a run that another driver has begun", with(ready, late, state(UnsupportedStrategy)), "AnothersRun", statemachine.Idle, "", "", ""},
	{"a strategy that nobody here runs", with(ready, func(s *Observed) { s.Job.Ours = true }, state(UnsupportedStrategy)), "UnsupportedStrategy", statemachine.Fail, "", backupsv1alpha1.ReasonStrategyKindUnsupported, "apiGroup strategy.backups.cozystack.io"},
	{"C17b no class can have the name", with(ready, state(ClassMissing), impossible), "ClassNotFound", statemachine.Fail, "", backupsv1alpha1.ReasonBackupClassNotFound, "spec.backupClassName"},
	{"no strategy can have the name", with(ready, state(StrategyMissing), impossible), "StrategyNotFound", statemachine.Fail, "", backupsv1alpha1.ReasonStrategyNotFound, "strategyRef.name"},
	{"the strategy is awaited", with(ready, state(StrategyMissing)), "StrategyAwaited", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForStrategy, "s3"},
	{"the strategy does not come", with(ready, bootstrap, state(StrategyMissing)), "StrategyNotFound", statemachine.Fail, "", backupsv1alpha1.ReasonStrategyNotFound, "s3"},
	{"C60 the application is gone", with(ready, func(s *Observed) { s.Application.Gone = true }), "ApplicationGone", statemachine.Fail, "", backupsv1alpha1.ReasonApplicationNotFound, "etcd"},
	{"C23 bad template", with(ready, func(s *Observed) { s.Destination = &Problem{backupsv1alpha1.ReasonTemplateInvalid, "no key x"} }), "DestinationInvalid", statemachine.Fail, "", backupsv1alpha1.ReasonTemplateInvalid, "no key x"},
	{"C37 bad destination", with(ready, func(s *Observed) { s.Destination = &Problem{backupsv1alpha1.ReasonDestinationInvalid, "no scheme"} }), "DestinationInvalid", statemachine.Fail, "", backupsv1alpha1.ReasonDestinationInvalid, "no scheme"},

	{"the cluster is awaited", with(ready, func(s *Observed) { s.Cluster = ClusterFacts{} }), "ClusterAwaited", statemachine.Wait, "", backupsv1alpha1.ReasonClusterNotFound, ""},
	{"the cluster is going", with(ready, func(s *Observed) { s.Cluster.Deleting = true }), "ClusterDeleting", statemachine.Fail, "", backupsv1alpha1.ReasonClusterDeleting, ""},
	{"C17e the cluster is parked", with(ready, func(s *Observed) { s.Cluster.Replicas = 0 }), "ClusterParked", statemachine.Fail, "", backupsv1alpha1.ReasonClusterParked, "replicas 0"},
	{"C71 a Plan's run of a parked cluster", with(ready, func(s *Observed) { s.Cluster.Replicas, s.Job.Planned = 0, true }), "ParkedPlan", statemachine.Succeed, "", backupsv1alpha1.ReasonClusterParked, "skipped"},
	{"a corrupt member", with(ready, noQuorum, func(s *Observed) { s.Cluster.Corrupt, s.Cluster.CorruptMember = true, "etcd-1" }),
		"CorruptAlarm", statemachine.Fail, "", backupsv1alpha1.ReasonCorruptAlarm, "spec.member: etcd-1"},
	{"an alarm during the snapshot", with(following, noQuorum, func(s *Observed) { s.Cluster.Full = true }),
		"SnapshotUnreachable", statemachine.Fail, "", backupsv1alpha1.ReasonQuorumLost, "NOSPACE"},
	{"a short outage during the snapshot", with(following, noQuorum, func(s *Observed) { s.Snapshot.CreatedAt = noon.Add(-time.Minute) }),
		"SnapshotSlow", statemachine.Wait, "", backupsv1alpha1.ReasonSnapshotRunning, "cannot serve"},
	{"C20 the loss is evident after a while", with(ready, noQuorum, func(s *Observed) {
		s.Cluster.Lost, s.Cluster.LostSince = etcdv1alpha2.ReasonQuorumLost, noon.Add(-2*time.Minute)
	}), "QuorumLost", statemachine.Fail, "", backupsv1alpha1.ReasonQuorumLost, "1 of 3 voters are ready, 2 are needed"},
	{"C20 a cluster that never came up is lost at once", with(ready, noQuorum, func(s *Observed) {
		s.Cluster.Lost, s.Cluster.LostSince = etcdv1alpha2.ReasonBootstrapFailed, noon
	}), "QuorumLost", statemachine.Fail, "", backupsv1alpha1.ReasonQuorumLost, ""},
	{"C20 a fresh loss may pass", with(ready, noQuorum, func(s *Observed) {
		s.Cluster.Lost, s.Cluster.LostSince = etcdv1alpha2.ReasonQuorumLost, noon.Add(-time.Minute)
	}), "QuorumAwaited", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForQuorum, "1 of 3 voters are ready, 2 are needed"},
	{"C20 no quorum, no complaint", with(ready, noQuorum), "QuorumAwaited", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForQuorum, ""},
	{"C20 a quorum decides, whatever the operator says", with(ready, func(s *Observed) {
		s.Cluster.Lost, s.Cluster.LostSince = etcdv1alpha2.ReasonQuorumLost, noon.Add(-time.Hour)
	}), "CreateSnapshot", statemachine.Do, "CreateSnapshot", backupsv1alpha1.ReasonSnapshotRunning, ""},
	{"C17a credentials are awaited", with(ready, func(s *Observed) { s.Credentials.State = CredentialsMissing }), "CredentialsAwaited", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForCredentials, "creds"},
	{"credentials without a key", with(ready, func(s *Observed) {
		s.Credentials.State, s.Credentials.Message = CredentialsInvalid, "key AWS_ACCESS_KEY_ID"
	}), "CredentialsInvalid", statemachine.Fail, "", backupsv1alpha1.ReasonCredentialsSecretInvalid, "AWS_ACCESS_KEY_ID"},
	{"C46 one at a time for an application", with(ready, waitsForLock), "LockAwaited", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForLock, `RestoreJob "r"`},
	{"C46 the limit over all applications", with(ready, func(s *Observed) { s.Queue.Running = 2 }), "NoSlot", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForSlot, "at most 2"},
	{"C46 the limit of a store", with(ready, func(s *Observed) { s.Limits.AtStore, s.Queue.AtStore, s.Queue.Store = 1, 1, "https://s3.example" }), "StoreBusy", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForSlot, "at most 1 run at once to https://s3.example"},
	{"nothing is in the way", ready, "CreateSnapshot", statemachine.Do, "CreateSnapshot", backupsv1alpha1.ReasonSnapshotRunning, ""},
	{"no fact, no action", with(ready, func(s *Observed) { s.Credentials = CredentialsFacts{} }), "", statemachine.Wait, "", backupsv1alpha1.ReasonInternalError, ""},
}

func TestDecide(t *testing.T) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			d := Table.Decide(e.seen())
			require.Equal(t, e.row, d.Rule)
			require.Equal(t, e.verb, d.Verb)
			require.Equal(t, e.deed, d.Action.Name)
			require.Equal(t, e.reason, d.Reason)
			require.Contains(t, d.Message, e.says)
		})
	}
}

func TestEveryRowHasAnExample(t *testing.T) {
	for _, row := range Table.Names() {
		require.True(t, slices.ContainsFunc(examples, func(e example) bool { return e.row == row }), row)
	}
}

// Whatever is seen, in whatever combination: a run that is over or not ours is left alone, nothing is created without every fact at hand, and no
// combination that observe can produce falls through the table.
func TestDecideIsTotal(t *testing.T) {
	for s := range combinations {
		d := Table.Decide(s)
		if s.Job.Deleting || s.Job.Phase == backupsv1alpha1.BackupJobSucceeded {
			require.Equal(t, statemachine.Idle, d.Verb)
		}
		if s.Job.Phase == backupsv1alpha1.BackupJobFailed {
			require.Contains(t, []string{"", "DeleteSnapshot"}, d.Action.Name)
			require.Contains(t, []statemachine.Verb{statemachine.Idle, statemachine.Do}, d.Verb)
		}
		if d.Action.Name == "CreateSnapshot" {
			require.True(t, s.started() && !s.Snapshot.Exists && !s.Snapshot.Requested && (!s.Backup.Exists || s.Backup.Ours), "%+v", s)
			require.True(t, s.Resolution.State == Resolved && s.Cluster.Quorum.CanServe() && s.Now.Before(s.deadline()), "%+v", s)
		}
		if d.Verb == statemachine.Succeed && d.Action.Name == "" {
			require.True(t, s.Backup.Ours && s.Backup.Ready)
		}
		if d.Action.Name == deedKeep {
			require.True(t, s.complete() && s.Snapshot.Invalid == "")
		}
		require.NotEqual(t, "", d.Rule, "%+v", s)
	}
}

// combinations yields the product of small domains of the facts.
func combinations(yield func(Observed) bool) {
	phases := []backupsv1alpha1.BackupJobPhase{"", backupsv1alpha1.BackupJobRunning, backupsv1alpha1.BackupJobSucceeded, backupsv1alpha1.BackupJobFailed}
	starts := []time.Time{{}, noon.Add(-time.Minute), noon.Add(-31 * time.Minute), noon.Add(-time.Hour)}
	states := []Resolution{ClassMissing, NoRow, UnsupportedStrategy, StrategyMissing, Resolved}
	snapshots := []SnapshotFacts{{}, {Requested: true}}
	for _, phase := range []etcdv1alpha2.EtcdSnapshotPhase{"", etcdv1alpha2.SnapshotPending, etcdv1alpha2.SnapshotStarted, etcdv1alpha2.SnapshotComplete, etcdv1alpha2.SnapshotFailed, "Unheard-of"} {
		for bits := range 8 {
			s := SnapshotFacts{Exists: true, Phase: phase, Requested: bits&1 != 0, Ours: bits&2 != 0, Deleting: bits&4 != 0, CreatedAt: noon, FinishedAt: noon.Add(-2 * time.Hour)}
			snapshots = append(snapshots, s)
		}
	}
	for _, phase := range phases {
		for _, start := range starts {
			for _, state := range states {
				for _, snapshot := range snapshots {
					for bits := range 32 {
						s := ready()
						s.Job.Phase, s.Job.StartedAt, s.Resolution.State, s.Snapshot = phase, start, state, snapshot
						s.Job.Deleting = bits == 31
						s.Backup.Exists, s.Backup.Ours, s.Backup.Ready = bits&1 != 0, bits&2 != 0, bits&4 != 0
						if bits&8 != 0 {
							s.Cluster.Quorum.ReadyVoters = 0
						}
						if bits&16 != 0 {
							s.Snapshot.Invalid = "bad"
						}
						if !yield(s) {
							return
						}
					}
				}
			}
		}
	}
}

// The page lists the rows of the table, in its order.
func TestStatesPage(t *testing.T) {
	page := tabletest.Page(t, Table)
	for _, e := range examples {
		if e.row != "" {
			require.Contains(t, page, e.reason)
		}
	}
}

package verification

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

// fresh is a Backup that was just created.
func fresh(edits ...func(*Observed)) Observed {
	s := Observed{
		Now:          now,
		CreatedAt:    now.Add(-time.Second),
		EtcdStrategy: true,
		Ready:        true,
		Level:        backupsv1alpha1.VerificationPending,
	}
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

// due is a Backup that was dequeued for its first verification.
func due(edits ...func(*Observed)) Observed {
	s := fresh()
	s.Level = backupsv1alpha1.VerificationStored
	s.Dequeued = true
	s.VerifyEnabled = true
	s.TestRestoreEnabled = true
	s.Sampled = true
	s.Newest = true
	s.TestRestoreDue = true
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		name     string
		observed Observed
		rule     string
		action   string
	}{
		{
			name:     "other strategy",
			observed: fresh(func(s *Observed) { s.EtcdStrategy = false }),
			rule:     "OtherStrategy",
		},
		{
			name:     "deleting",
			observed: due(func(s *Observed) { s.Deleting = true }),
			rule:     "Deleting",
		},
		{
			name:     "incomplete",
			observed: fresh(func(s *Observed) { s.Ready = false }),
			rule:     "Incomplete",
		},
		{
			name: "location unknown",
			observed: fresh(func(s *Observed) {
				s.LocationProblem = &observed.Problem{Reason: "DestinationMismatch", Message: "x"}
			}),
			rule:   "LocationUnknown",
			action: "ReportLocation",
		},
		{
			name: "location unknown, damaged",
			observed: due(func(s *Observed) {
				s.LocationProblem = &observed.Problem{Reason: "DestinationMismatch", Message: "x"}
				s.Level = backupsv1alpha1.VerificationFailed
			}),
			rule: "LocationUnknown",
		},
		{
			name:     "new",
			observed: fresh(),
			rule:     "CheckStored",
			action:   "CheckStored",
		},
		{
			name: "probed",
			observed: fresh(func(s *Observed) {
				s.Level = backupsv1alpha1.VerificationStored
				s.Probed = true
			}),
			rule:   "RecordProbe",
			action: "RecordProbe",
		},
		{
			name:     "up to date",
			observed: fresh(func(s *Observed) { s.Level = backupsv1alpha1.VerificationStored }),
			rule:     "UpToDate",
		},
		{
			name:     "the newest",
			observed: due(),
			rule:     "TestRestore",
			action:   "TestRestore",
		},
		{
			name:     "interrupted once",
			observed: due(func(s *Observed) { s.Interrupted = 1 }),
			rule:     "TestRestore",
			action:   "TestRestore",
		},
		{
			name:     "interrupted twice",
			observed: due(func(s *Observed) { s.Interrupted = 2 }),
			rule:     "Abandon",
			action:   "Abandon",
		},
		{
			name:     "recent test restore",
			observed: due(func(s *Observed) { s.TestRestoreDue = false }),
			rule:     "Verify",
			action:   "Verify",
		},
		{
			name:     "not the newest",
			observed: due(func(s *Observed) { s.Newest = false }),
			rule:     "Verify",
			action:   "Verify",
		},
		{
			name:     "no test restores",
			observed: due(func(s *Observed) { s.TestRestoreEnabled = false }),
			rule:     "Verify",
			action:   "Verify",
		},
		{
			name: "verification off",
			observed: due(func(s *Observed) {
				s.TestRestoreEnabled = false
				s.VerifyEnabled = false
			}),
			rule:   "Unschedule",
			action: "Unschedule",
		},
		{
			name: "not in the sample",
			observed: due(func(s *Observed) {
				s.Newest = false
				s.Sampled = false
			}),
			rule:   "Unschedule",
			action: "Unschedule",
		},
		{
			name: "verified once",
			observed: due(func(s *Observed) {
				s.Newest = false
				s.Level = backupsv1alpha1.VerificationVerified
			}),
			rule:   "Unschedule",
			action: "Unschedule",
		},
		{
			name: "verified again",
			observed: due(func(s *Observed) {
				s.Newest = false
				s.Level = backupsv1alpha1.VerificationVerified
				s.VerifyEvery = time.Hour
			}),
			rule:   "Verify",
			action: "Verify",
		},
		{
			name: "requested",
			observed: due(func(s *Observed) {
				s.Newest = false
				s.Level = backupsv1alpha1.VerificationVerified
				s.Requested = true
			}),
			rule:   "TestRestore",
			action: "TestRestore",
		},
		{
			name: "repaired and requested",
			observed: due(func(s *Observed) {
				s.Ready = false
				s.Newest = false
				s.Level = backupsv1alpha1.VerificationFailed
				s.Requested = true
			}),
			rule:   "TestRestore",
			action: "TestRestore",
		},
		{
			name: "verification off, but mirrored",
			observed: due(func(s *Observed) {
				s.TestRestoreEnabled = false
				s.VerifyEnabled = false
				s.Sampled = false
				s.AwaitsCopy = true
			}),
			rule:   "Verify",
			action: "Verify",
		},
		{
			name: "requested with verification off",
			observed: due(func(s *Observed) {
				s.TestRestoreEnabled = false
				s.VerifyEnabled = false
				s.Requested = true
			}),
			rule:   "Verify",
			action: "Verify",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := Table.Decide(c.observed)
			require.Equal(t, c.rule, d.Rule)
			require.Equal(t, c.action, d.Action.Name)
		})
	}
}

func TestStatesPageListsEveryRule(t *testing.T) { tabletest.Page(t, Table) }

// An old Backup whose object store is unavailable costs one request per hour.
func TestRetryIntervalGrowsWithAge(t *testing.T) {
	for age, want := range map[time.Duration]time.Duration{
		-time.Hour: minRetry, time.Second: minRetry, time.Minute: 15 * time.Second, 24 * time.Hour: maxRetry,
	} {
		s := fresh()
		s.CreatedAt = s.Now.Add(-age)
		require.Equal(t, want, s.retryInterval(), age)
	}
}

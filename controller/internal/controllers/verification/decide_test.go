package verification

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

// fresh is a Backup that was just made, due one whose turn it is for its first proof.
func fresh() Observed {
	return Observed{Now: now, CreatedAt: now.Add(-time.Second), Etcd: true, Ready: true, Proof: backupsv1alpha1.ProofPending}
}

func due() Observed {
	s := fresh()
	s.Proof, s.Turn, s.Verifies, s.Drills, s.Sampled, s.Newest, s.DrillDue = backupsv1alpha1.ProofStored, true, true, true, true, true, true
	return s
}

func TestDecide(t *testing.T) {
	for name, c := range map[string]struct {
		row, deed string
		seen      Observed
		edit      func(*Observed)
	}{
		"foreign":    {"Foreign", "", fresh(), func(s *Observed) { s.Etcd = false }},
		"leaving":    {"Leaving", "", due(), func(s *Observed) { s.Leaving = true }},
		"unfinished": {"Unfinished", "", fresh(), func(s *Observed) { s.Ready = false }},
		"misplaced":  {"Misplaced", "TellPlace", fresh(), func(s *Observed) { s.Place = &Problem{"DestinationMismatch", "x"} }},
		"misplaced, damaged": {"Misplaced", "", due(), func(s *Observed) {
			s.Place, s.Proof = &Problem{"DestinationMismatch", "x"}, backupsv1alpha1.ProofFailed
		}},
		"new":               {"Store", "Store", fresh(), func(*Observed) {}},
		"known":             {"Known", "", fresh(), func(s *Observed) { s.Proof = backupsv1alpha1.ProofStored }},
		"the newest":        {"Drill", "Drill", due(), func(*Observed) {}},
		"interrupted once":  {"Drill", "Drill", due(), func(s *Observed) { s.Interrupted = 1 }},
		"interrupted twice": {"Abandon", "Abandon", due(), func(s *Observed) { s.Interrupted = 2 }},
		"started lately":    {"Verify", "Verify", due(), func(s *Observed) { s.DrillDue = false }},
		"not the newest":    {"Verify", "Verify", due(), func(s *Observed) { s.Newest = false }},
		"no drills":         {"Verify", "Verify", due(), func(s *Observed) { s.Drills = false }},
		"nothing is read":   {"Enough", "Enough", due(), func(s *Observed) { s.Drills, s.Verifies = false, false }},
		"not in the sample": {"Enough", "Enough", due(), func(s *Observed) { s.Newest, s.Sampled = false, false }},
		"verified once":     {"Enough", "Enough", due(), func(s *Observed) { s.Newest, s.Proof = false, backupsv1alpha1.ProofVerified }},
		"verified again":    {"Verify", "Verify", due(), func(s *Observed) { s.Newest, s.Proof, s.VerifyEvery = false, backupsv1alpha1.ProofVerified, time.Hour }},
		"asked for":         {"Drill", "Drill", due(), func(s *Observed) { s.Newest, s.Proof, s.Asked = false, backupsv1alpha1.ProofVerified, true }},
		"mended, and asked": {"Drill", "Drill", due(), func(s *Observed) {
			s.Ready, s.Newest, s.Proof, s.Asked = false, false, backupsv1alpha1.ProofFailed, true
		}},
		"asked, without room": {"Verify", "Verify", due(), func(s *Observed) { s.Drills, s.Verifies, s.Asked = false, false, true }},
	} {
		t.Run(name, func(t *testing.T) {
			s := c.seen
			c.edit(&s)
			d := Table.Decide(s)
			require.Equal(t, c.row, d.Rule)
			require.Equal(t, c.deed, d.Action.Name)
		})
	}
}

func TestPageOfTheTable(t *testing.T) { tabletest.Page(t, Table) }

// An old Backup whose store is away costs a question an hour.
func TestAgain(t *testing.T) {
	for age, want := range map[time.Duration]time.Duration{-time.Hour: shortest, time.Second: shortest, time.Minute: 15 * time.Second, 24 * time.Hour: longest} {
		s := fresh()
		s.CreatedAt = s.Now.Add(-age)
		require.Equal(t, want, s.again(), age)
	}
}

package verification

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Observed is everything that a decision rests on: facts about one Backup at one moment.
type Observed struct {
	Now       time.Time
	CreatedAt time.Time
	Etcd      bool   // made by the strategy that is ours
	Leaving   bool   // it is being deleted, or is to go
	Ready     bool   // its record is complete
	Proof     string // the label
	// Place says why nobody can tell where its object lies by the administrator's word; nil where that is known.
	Place *Problem

	// Turn tells that the pass may read the whole object. What follows is known only then.
	Turn  bool
	Asked bool // a person wants it proven now
	// Verifies and Drills tell that its class wants that at all, and Sampled that it is among those that are verified.
	Verifies, Drills, Sampled bool
	// VerifyEvery is when it is verified again; 0 means never.
	VerifyEvery time.Duration
	// Newest tells that no later Backup of the application is good, and DrillDue that none of them was started lately.
	Newest, DrillDue bool
	// Interrupted counts the attempts in a row during which the controller was killed.
	Interrupted int
}

// Problem is a reason with its message.
type Problem struct{ Reason, Message string }

// age is how long there has been a Backup.
func (s Observed) age() time.Duration { return s.Now.Sub(s.CreatedAt) }

// again is when to try again what could not be done: soon for a new Backup, and seldom for an old one.
func (s Observed) again() time.Duration { return min(max(s.age()/4, shortest), longest) }

func (s Observed) pending() bool { return s.Proof == backupsv1alpha1.ProofPending }

// usable tells that the Backup has a record to hold its object against. One that was found damaged may have been mended.
func (s Observed) usable() bool { return s.Ready || s.Proof == backupsv1alpha1.ProofFailed }

func (s Observed) toDrill() bool { return s.Drills && (s.Asked || s.Newest && s.DrillDue) }

func (s Observed) toVerify() bool {
	return s.Asked || s.Verifies && s.Sampled && (s.Proof == backupsv1alpha1.ProofStored || s.VerifyEvery > 0)
}

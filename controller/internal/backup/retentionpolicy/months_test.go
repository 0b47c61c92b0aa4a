package retentionpolicy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

const (
	simulatedStep  = 8 * time.Hour
	simulatedSteps = int(180 * day / simulatedStep)
	simulatedSeeds = 8
)

// goodState is a good Backup or copy. The simulation remembers it after its deletion.
type goodState struct {
	name    string
	takenAt time.Time
	deleted bool
}

// simulation is an etcd with several Plans and a mirror, each of which has only maxAge.
type simulation struct {
	*rand.Rand
	Forecast
	seed           uint64
	mirrorMaxAge   time.Duration
	etcdDownUntil  time.Time
	storeDownUntil time.Time
	backups        []backupsv1alpha1.Backup
	copies         []mirror.Entry

	// The lists are sorted oldest first.
	runsByPlan      map[string][]goodState
	copiesByLineage map[string][]goodState
}

func TestEveryMomentWithinMaxAgeKeepsItsBackup(t *testing.T) {
	simulateMonths(t, func(s *simulation) {
		for plan, runs := range s.runsByPlan {
			s.requireEveryMoment(t, runs, s.Policies[plan].MaxAge)
		}
	})
}

func TestEveryMomentWithinMaxAgeKeepsItsCopy(t *testing.T) {
	simulateMonths(t, func(s *simulation) {
		for _, copies := range s.copiesByLineage {
			s.requireEveryMoment(t, copies, s.mirrorMaxAge)
		}
	})
}

// requireEveryMoment checks the promise: for every moment within maxAge, the newest state by then still exists.
func (s *simulation) requireEveryMoment(t *testing.T, states []goodState, maxAge time.Duration) {
	var newest goodState
	for moment := s.Now.Add(-maxAge); !moment.After(s.Now); moment = moment.Add(time.Hour) {
		for len(states) > 0 && !states[0].takenAt.After(moment) {
			newest = states[0]
			states = states[1:]
		}
		if newest.deleted {
			t.Fatalf("seed %d, at %s: %s is gone, and was the newest at %s", s.seed, s.Now, newest.name, moment)
		}
	}
}

func simulateMonths(t *testing.T, check func(*simulation)) {
	var deletedBackups, deletedCopies int
	for seed := range uint64(simulatedSeeds) {
		s := newSimulation(seed)
		for step := range simulatedSteps {
			s.Now = s.Now.Add(simulatedStep)
			s.disturb()
			if s.Now.After(s.storeDownUntil) {
				if s.Now.After(s.etcdDownUntil) {
					s.backUp(step)
				}
				deletedBackups += s.deleteBackups()
			}
			deletedCopies += s.deleteCopies()
			check(s)
		}
	}
	require.Greater(t, deletedBackups, 50*simulatedSeeds, "keeping everything would keep the promise too")
	require.Greater(t, deletedCopies, 50*simulatedSeeds)
}

func newSimulation(seed uint64) *simulation {
	s := &simulation{
		Rand: rand.New(rand.NewPCG(seed, 0)),
		Now:  now, Policies: map[string]backupstrategy.Retention{},
		seed:            seed,
		runsByPlan:      map[string][]goodState{},
		copiesByLineage: map[string][]goodState{},
	}
	s.mirrorMaxAge = s.someDays()
	s.Cluster = etcdv1alpha2.WholeCluster()
	s.Cluster.SetUID("lineage-0")
	for _, name := range []string{"daily", "weekly", "monthly"} {
		s.Policies[name] = backupstrategy.Retention{MaxAge: s.someDays()}
		s.Plans = append(s.Plans, reportingPlan(name, s.Policies[name], backupsv1alpha1.ReasonNothingToRemove))
	}
	return s
}

func (s *simulation) someDays() time.Duration { return time.Duration(1+s.IntN(20)) * day }

// disturb sometimes starts an outage, changes the lineage, or changes what protects a Backup.
func (s *simulation) disturb() {
	if len(s.backups) == 0 {
		return
	}
	backup := &s.backups[s.IntN(len(s.backups))]
	switch event := s.IntN(200); {
	case event == 0:
		s.etcdDownUntil = s.Now.Add(s.someDays())
	case event == 1:
		s.storeDownUntil = s.Now.Add(s.someDays())
	case event == 2: // The etcd is reinstalled empty, or an earlier lineage is restored.
		s.Cluster.SetUID(types.UID(fmt.Sprint("lineage-", s.IntN(3))))
	case event < 8:
		backup.Annotations = map[string]string{backupsv1alpha1.AnnotationRemove: "false"}
	case event < 14:
		s.Restores = make([]backupsv1alpha1.RestoreJob, 1)
		s.Restores[0].Name = "restore"
		s.Restores[0].Spec.BackupRef.Name = backup.Name
	case event < 50:
		backup.Annotations = nil
		s.Restores = nil
	}
}

// backUp takes at most one Backup.
func (s *simulation) backUp(step int) {
	const stepsPerDay = int(day / simulatedStep)
	minute := fmt.Sprint("-", s.Now.Unix()/60)
	plan := s.Plans[s.IntN(len(s.Plans))].Name
	switch event := s.IntN(30); {
	case step%stepsPerDay == 0:
		s.run("daily"+minute, "daily")
	case step%(7*stepsPerDay) == 1:
		s.run("weekly"+minute, "weekly")
	case step%(30*stepsPerDay) == 2:
		s.run("monthly"+minute, "monthly")
	case event == 0:
		s.run(NextBaseName(plan, "", s.Now), plan)
	case event == 1:
		s.copyToMirror(s.take(SharedRunName(plan, s.Now), plan, ""))
	case event == 2:
		s.copyToMirror(s.take("manual"+minute, plan, ""))
	case event < 8 && len(s.Restores) > 0:
		s.copyToMirror(s.take("safety"+minute, plan, s.Restores[0].Name))
	}
}

// run takes a Backup for a Plan. Some fail their verification.
func (s *simulation) run(name, plan string) {
	backup := s.take(name, plan, "")
	if s.IntN(10) == 0 {
		backup.Status.Phase = backupsv1alpha1.BackupFailed
		return
	}
	s.runsByPlan[plan] = append(s.runsByPlan[plan], goodState{name: name, takenAt: s.Now})
	s.copyToMirror(backup)
}

func (s *simulation) take(name, plan, safetyFor string) *backupsv1alpha1.Backup {
	backup := builder.Backup("a", name).TakenAt(s.Now).Ready().Build()
	backup.Spec.PlanRef = &corev1.LocalObjectReference{Name: plan}
	facts := backupstrategy.Facts{Lineage: string(s.Cluster.GetUID()), SafetyFor: safetyFor}
	backup.Spec.DriverMetadata = facts.Metadata()
	s.backups = append(s.backups, *backup)
	return &s.backups[len(s.backups)-1]
}

// copyToMirror writes a copy. Some uploads are interrupted.
func (s *simulation) copyToMirror(backup *backupsv1alpha1.Backup) {
	lineage := string(s.Cluster.GetUID())
	entry := mirror.Entry{
		Name:     mirror.Name{Lineage: lineage, Time: s.Now, ID: backup.Name},
		Complete: s.IntN(10) > 0,
		Written:  s.Now,
	}
	if backupstrategy.KindOf(backup).IsSafety() {
		entry.Summary = string(goodstate.Safety)
	} else if entry.Complete {
		s.copiesByLineage[lineage] = append(s.copiesByLineage[lineage], goodState{name: backup.Name, takenAt: s.Now})
	}
	s.copies = append(s.copies, entry)
}

func (s *simulation) deleteBackups() (count int) {
	verdicts := s.Verdicts(s.backups)
	s.backups = slices.DeleteFunc(s.backups, func(backup backupsv1alpha1.Backup) bool {
		if !verdicts[backup.Name].expiredBy(s.Now) {
			return false
		}
		noteDeletion(s.runsByPlan[backup.Spec.PlanRef.Name], backup.Name)
		count++
		return true
	})
	return count
}

func (s *simulation) deleteCopies() (count int) {
	expired := mirror.Expired(s.copies, mirror.Retention{MaxAge: s.mirrorMaxAge}, s.Now)
	for _, entry := range expired {
		noteDeletion(s.copiesByLineage[entry.Name.Lineage], entry.Name.ID)
	}
	s.copies = slices.DeleteFunc(s.copies, func(entry mirror.Entry) bool { return slices.Contains(expired, entry) })
	return len(expired)
}

func noteDeletion(states []goodState, name string) {
	if i := slices.IndexFunc(states, func(state goodState) bool { return state.name == name }); i >= 0 {
		states[i].deleted = true
	}
}

package assessment

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Plan describes a Plan.
type Plan struct {
	Name, Class string

	problem  string // why it starts no runs
	schedule cron.Schedule
	runs     dueRuns
	// releasedLineages is the value of AnnotationReleaseLineages.
	releasedLineages string
}

func (l *loader) addPlan(p *backupsv1alpha1.Plan) {
	if !backupstrategy.IsEtcdApplication(p.Spec.ApplicationRef) || !p.DeletionTimestamp.IsZero() {
		return
	}
	plan := Plan{
		Name:             p.Name,
		Class:            p.Spec.BackupClassName,
		runs:             dueRunsOf(p),
		releasedLineages: p.Annotations[backupsv1alpha1.AnnotationReleaseLineages],
	}
	var err error
	if plan.schedule, err = cron.Parse(p.Spec.Schedule); err != nil {
		plan.problem = err.Error()
	} else if c := status.Find(p.Status.Conditions, backupsv1alpha1.ConditionReady); c.Status == metav1.ConditionFalse {
		plan.problem = cmp.Or(c.Message, c.Reason)
	}
	e := l.etcd(p.Namespace, p.Spec.ApplicationRef.Name)
	e.Plans = append(e.Plans, plan)
	e.addChangeLogOf(p)
}

// concludeProtection needs the health. listed means that both the Backups and the Plans could be listed.
func (e *Etcd) concludeProtection(listed bool) {
	e.protectionHidden = !listed
	overdue, running := false, e.Health != protectionv1alpha1.ScaledToZero // otherwise its data cannot change
	for _, p := range e.Plans {
		if p.problem != "" || !running {
			continue
		}
		if next := p.schedule.After(e.now); !e.passed(next) && (e.NextRun == nil || next.Before(e.NextRun.Time.Time)) {
			e.NextRun = &protectionv1alpha1.Run{Plan: p.Name, Time: metav1.NewTime(next)}
		}
		overdue = overdue || e.NewestBackup != nil && e.missedRun(p)
	}
	e.concludeChangeLog()
	switch {
	case e.protectionHidden:
		e.Protection = protectionv1alpha1.ProtectionUnknown
	case e.NewestBackup == nil:
		e.Protection = protectionv1alpha1.NoBackup
	case len(e.versionProblems()) > 0:
		e.Protection = protectionv1alpha1.NotRestorable
	case len(e.Plans) == 0 && running:
		e.Protection = protectionv1alpha1.NoPlan
	case e.NextRun == nil && running:
		e.Protection = protectionv1alpha1.PlanNotReady
	case overdue:
		e.Protection = protectionv1alpha1.Overdue
	case e.Mirror != nil && !e.Mirror.LaggingSince.IsZero() && e.passed(e.Mirror.LaggingSince.Add(offsite.MaxLag)):
		e.Protection = protectionv1alpha1.MirrorBehind
	case e.ChangeLog != nil && e.ChangeLog.Behind:
		e.Protection = protectionv1alpha1.ChangeLogBehind
	case len(e.storeProblems()) > 0, e.evidence.ControllerDown:
		e.Protection = protectionv1alpha1.ProtectionUnknown
	default:
		e.Protection = protectionv1alpha1.Protected
	}
}

// backupProblems explains the protection. It adds a missing or broken Plan also if the protection has another value.
func (e *Etcd) backupProblems() (found []problem) {
	if e.protectionHidden {
		return []problem{newProblem(e.Protection, "Its protection is unknown, because you may not list Backups and Plans.")}
	}
	switch e.Protection {
	case protectionv1alpha1.NoBackup:
		found = []problem{newProblem(e.Protection, "No usable Backup has its data.", e.Select("backup", "--wait")...)}
		found[0].Warning = len(e.Plans) > 0 // as before a new Plan's first run
	case protectionv1alpha1.Overdue:
		found = []problem{newProblem(e.Protection, "A scheduled run left no usable Backup.", "why", "plan/"+e.NextRun.Plan)}
	case protectionv1alpha1.MirrorBehind:
		// If only the change log waits, no Backup is pending.
		backup := cmp.Or(e.newestPending, e.NewestBackup.Name)
		found = []problem{newProblem(e.Protection, "Its newest Backups have no off-site copy.", "why", "backup/"+backup)}
	}
	if e.Protection == protectionv1alpha1.ProtectionUnknown && e.evidence.ControllerDown {
		found = append(found, newProblem(e.Protection, "Its protection is unknown, because "+e.evidence.WhyNotStored+".", "check"))
	}
	running := e.Health != protectionv1alpha1.ScaledToZero
	if running && len(e.Plans) == 0 {
		found = append(found, newProblem(protectionv1alpha1.NoPlan, "No Plan backs it up. Create one, as in examples/backup/plan.yaml."))
	}
	for _, p := range e.Plans {
		if running && p.problem != "" {
			found = append(found, newProblem(protectionv1alpha1.PlanNotReady, "Plan "+p.Name+" starts no runs: "+p.problem))
		}
	}
	return slices.Concat(e.lineageProblems(), e.versionProblems(), found, e.storeProblems())
}

// ProtectionHidden reports whether the protection is unknown because the user may not read what it follows from.
func (e *Etcd) ProtectionHidden() bool { return e.protectionHidden }

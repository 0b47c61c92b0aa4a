package assessment

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Plan is the summary of a Plan that backs up an etcd.
type Plan struct {
	Name string
	// NameToEdit is the Plan that advice names, because the user may not edit one that the controller derives.
	NameToEdit string
	Class      string

	// problem says why the Plan starts no runs. It is empty if the Plan works.
	problem  string
	schedule cron.Schedule
	runs     dueRuns
	// releasedLineages is the value of AnnotationReleaseLineages. It names the earlier etcds whose Backups a user no
	// longer needs.
	releasedLineages string
	// logHeld says which base keeps the change log past the Plan's retention. It is empty if none does.
	logHeld string
}

func (l *loader) addPlan(plan *backupsv1alpha1.Plan) {
	if !backupstrategy.IsEtcdApplication(plan.Spec.ApplicationRef) || !plan.DeletionTimestamp.IsZero() {
		return
	}
	e := l.ensureEtcd(plan.Namespace, plan.Spec.ApplicationRef.Name)
	e.Plans = append(e.Plans, summarizePlan(plan))
	e.addChangeLogOf(plan)
}

func summarizePlan(plan *backupsv1alpha1.Plan) Plan {
	summary := Plan{
		Name:             plan.Name,
		NameToEdit:       plan.NameToEdit(),
		Class:            plan.Spec.BackupClassName,
		runs:             dueRunsOf(plan),
		releasedLineages: plan.Annotations[backupsv1alpha1.AnnotationReleaseLineages],
		logHeld:          status.Find(plan.Status.Conditions, backupsv1alpha1.ConditionChangeLogHeld).Message,
	}

	var err error
	summary.schedule, err = cron.Parse(plan.Spec.Schedule)
	if err != nil {
		summary.problem = err.Error()
		return summary
	}

	ready := status.Find(plan.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready.Status == metav1.ConditionFalse {
		summary.problem = cmp.Or(ready.Message, ready.Reason)
	}
	return summary
}

// needsScheduledBackups reports whether Plans should back up the etcd. The data of an etcd that is scaled to zero
// cannot change.
func (e *Etcd) needsScheduledBackups() bool {
	return e.Health != protectionv1alpha1.ScaledToZero
}

// concludeProtection sets the protection, and must run after concludeHealth and concludeFailedBackup. listed means that
// both the Backups and the Plans could be listed. It also sets the next run and the state of the change log. The cases
// of the switch are ordered by priority.
func (e *Etcd) concludeProtection(listed bool) {
	e.protectionHidden = !listed
	e.concludeNextRun()
	overdue := e.isOverdue()
	e.concludeChangeLog()

	switch {
	case e.protectionHidden:
		e.Protection = protectionv1alpha1.ProtectionUnknown
	case e.NewestBackup == nil:
		e.Protection = protectionv1alpha1.NoBackup
	case e.needsScheduledBackups() && len(e.Plans) == 0:
		e.Protection = protectionv1alpha1.NoPlan
	case e.needsScheduledBackups() && e.NextRun == nil:
		e.Protection = protectionv1alpha1.PlanNotReady
	case e.credentialsProblem != "":
		e.Protection = protectionv1alpha1.PlanNotReady
	case overdue:
		e.Protection = protectionv1alpha1.Overdue
	case e.mirrorReadOnly || e.mirrorIsBehind():
		e.Protection = protectionv1alpha1.MirrorBehind
	case e.ChangeLog != nil && e.ChangeLog.Behind:
		e.Protection = protectionv1alpha1.ChangeLogBehind
	case len(e.storeProblems()) > 0 || e.evidence.ControllerDown:
		e.Protection = protectionv1alpha1.ProtectionUnknown
	case len(e.fitProblems()) > 0 || e.denials().write != "":
		// This comes last, because the user can still get past the refusal at the time of the restore.
		e.Protection = protectionv1alpha1.NotRestorable
	case len(e.partProblems()) > 0:
		e.Protection = protectionv1alpha1.NotRestorable
	default:
		e.Protection = protectionv1alpha1.Protected
	}
}

// mirrorIsBehind reports whether a Backup has waited too long for its off-site copy.
func (e *Etcd) mirrorIsBehind() bool {
	if e.Mirror == nil || e.Mirror.LaggingSince.IsZero() {
		return false
	}
	return e.passed(e.Mirror.LaggingSince.Add(mirroring.MaxLag))
}

// backupProblems returns the problems of the area Backups.
func (e *Etcd) backupProblems() []problem {
	if e.protectionHidden {
		const message = "Its protection is unknown, because you may not list Backups and Plans."
		return []problem{newProblem(e.Protection, message)}
	}
	return slices.Concat(
		e.earlierLineageProblems(),
		e.expiryProblems(),
		e.credentialsProblems(),
		e.protectionProblems(),
		e.planProblems(),
		e.snapshotProblems(),
		e.storeProblems(),
		e.fitProblems(),
		e.partProblems(),
	)
}

// protectionProblems explains those values of the protection that no other function explains.
func (e *Etcd) protectionProblems() []problem {
	switch e.Protection {
	case protectionv1alpha1.NoBackup:
		if e.isLeftToCozystack() && e.needsScheduledBackups() {
			return nil // planProblems explains it.
		}
		p := newProblem(e.Protection, "No usable Backup has its data.", e.Select("backup", "--wait")...)
		if e.Health == protectionv1alpha1.Missing || len(e.earlierLineages()) > 0 {
			// The etcd needs a restore first, which another problem advises.
			p.Command = nil
		} else {
			p.Message += " If its Backups were deleted, 'import' recreates them. Otherwise take one."
		}
		// With a Plan, this is normal until the Plan's first run.
		p.Warning = len(e.Plans) > 0
		return []problem{p}
	case protectionv1alpha1.Overdue:
		const message = "A scheduled run left no usable Backup."
		return []problem{newProblem(e.Protection, message, "why", "plan/"+e.NextRun.Plan)}
	case protectionv1alpha1.MirrorBehind:
		if e.mirrorReadOnly {
			const message = "Its BackupMirror is read-only, so its new Backups have no off-site copy. " +
				"An administrator can remove spec.readOnly, if no other cluster writes to that mirror."
			return []problem{newProblem(protectionv1alpha1.ProblemMirrorReadOnly, message)}
		}
		// newestAwaitingCopy is empty if only the change log waits for its copy.
		backup := cmp.Or(e.newestAwaitingCopy, e.NewestBackup.Name)
		const message = "Its newest Backups have no off-site copy."
		return []problem{newProblem(e.Protection, message, "why", "backup/"+backup)}
	case protectionv1alpha1.ProtectionUnknown:
		if e.evidence.ControllerDown {
			message := "Its protection is unknown, because " + e.evidence.WhyNotStored + "."
			return []problem{newProblem(e.Protection, message, "check")}
		}
	}
	return nil
}

// planProblems reports a missing or broken Plan, even if another problem has determined the protection.
func (e *Etcd) planProblems() []problem {
	if !e.needsScheduledBackups() {
		return nil
	}
	if e.isLeftToCozystack() {
		return []problem{e.leftToCozystackProblem()}
	}
	if len(e.Plans) == 0 {
		example := manual.ExamplePlan
		if e.SpecOwner.Application != "" {
			example = manual.ExampleKubernetesPlan
		}
		return []problem{newProblem(protectionv1alpha1.NoPlan, "No Plan backs it up. Create one, as in "+example+".")}
	}

	var found []problem
	for _, plan := range e.Plans {
		if plan.problem != "" {
			message := "Plan " + plan.NameToEdit + " starts no runs: " + plan.problem
			found = append(found, newProblem(protectionv1alpha1.PlanNotReady, message))
		}
	}
	return found
}

// ProtectionHidden reports whether the protection is unknown because the user may not list Backups or Plans.
func (e *Etcd) ProtectionHidden() bool { return e.protectionHidden }

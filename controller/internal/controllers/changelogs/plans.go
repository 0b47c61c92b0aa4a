package changelogs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

// renderInterval is how long a rendered destination is reused. The template may read the application, which is neither
// watched nor cached, so the destination has to be rendered again from time to time.
const renderInterval = 10 * time.Minute

// planSettings are the change log settings of one Plan.
type planSettings struct {
	backupstrategy.ChangeLog
	plan        *backupsv1alpha1.Plan
	destination backupstrategy.Destination
	// problem says what is invalid about the settings. An invalid Plan can still have Enabled set: it then keeps the
	// settings of the running log.
	problem string
	// dryRun and rulesInvalid describe the Plan's retention rules. In both cases the rules delete no Backup, and the
	// whole log is kept too.
	dryRun       bool
	rulesInvalid bool
}

func (p planSettings) invalid() bool { return p.problem != "" }

// renderedDestination is the destination that a BackupClass gives an application.
type renderedDestination struct {
	destination backupstrategy.Destination
	// version identifies the versions of the class and of its strategy that were rendered.
	version    string
	renderedAt time.Time
}

// observePlans reads the settings of the application's Plans into e.plans. Invalid settings are not an error: they are
// noted as the Plan's problem.
func (r *Reconciler) observePlans(ctx context.Context, e *observedEtcd) error {
	var plans backupsv1alpha1.PlanList
	if err := r.List(ctx, &plans, client.InNamespace(e.key.Namespace)); err != nil {
		return err
	}

	for i := range plans.Items {
		plan := &plans.Items[i]
		if applicationOf(plan) != e.key || !plan.DeletionTimestamp.IsZero() {
			continue
		}

		settings, err := r.settingsOf(ctx, e, plan)
		if fault.ClassOf(err) == fault.Terminal {
			settings = planSettings{plan: plan, problem: err.Error()}
		} else if err != nil {
			return err
		}
		e.plans = append(e.plans, settings)
	}

	agreeOnOneLog(e.plans, e.state)
	return nil
}

// applicationOf returns the etcd that a Plan backs up, or the zero value for a Plan of another kind of application.
func applicationOf(plan *backupsv1alpha1.Plan) client.ObjectKey {
	if !backupstrategy.IsEtcdApplication(plan.Spec.ApplicationRef) {
		return client.ObjectKey{}
	}
	return client.ObjectKey{Namespace: plan.Namespace, Name: plan.Spec.ApplicationRef.Name}
}

// settingsOf returns the settings that a Plan and its BackupClass give the log. The error is terminal if they are
// invalid.
func (r *Reconciler) settingsOf(
	ctx context.Context, e *observedEtcd, plan *backupsv1alpha1.Plan,
) (planSettings, error) {
	class := &backupsv1alpha1.BackupClass{}
	if err := r.getIfExists(ctx, plan.Spec.BackupClassName, class); err != nil {
		return planSettings{}, err
	}

	entry, err := backupstrategy.Resolve(class, plan.Spec.ApplicationRef)
	if err != nil {
		// The class or its entry for etcd is missing. That must not switch a log off. So a Plan that has enabled the
		// log so far still counts as enabled, and gets an error below.
		wasEnabled := slices.Contains(e.state.Ledger.Plans, plan.Name)
		entry.Parameters = map[string]string{"changeLog.enabled": strconv.FormatBool(wasEnabled)}
	}

	changeLog, err := backupstrategy.ParseChangeLog(entry.Parameters, plan.Annotations)
	if err != nil {
		return planSettings{}, fault.Terminalf(backupsv1alpha1.ReasonChangeLogInvalid, "%w", err)
	}
	settings := planSettings{ChangeLog: changeLog, plan: plan}
	if !settings.Enabled {
		return settings, nil
	}

	rules, rulesErr := backupstrategy.ParseRetention(entry.Parameters, plan.Annotations)
	settings.rulesInvalid = rulesErr != nil
	settings.dryRun = rules.DryRun

	classExists := class.Name != ""
	if !classExists {
		return planSettings{}, fault.Terminalf(backupsv1alpha1.ReasonChangeLogInvalid,
			"BackupClass %q not found", plan.Spec.BackupClassName)
	}
	settings.destination, err = r.destinationOf(ctx, e, plan, class, entry.StrategyRef.Name)
	return settings, err
}

// destinationOf renders the destination of a Plan's Backups, or reuses a recent result.
func (r *Reconciler) destinationOf(
	ctx context.Context, e *observedEtcd, plan *backupsv1alpha1.Plan, class *backupsv1alpha1.BackupClass,
	strategyName string,
) (backupstrategy.Destination, error) {
	strategy := &strategyv1alpha1.Etcd{}
	if err := r.getIfExists(ctx, strategyName, strategy); err != nil {
		return backupstrategy.Destination{}, err
	}

	version := class.ResourceVersion + "/" + strategy.ResourceVersion
	if backupstrategy.IsPrivate(strategy) && e.cluster != nil {
		// Another cluster may be in a later namespace of this name, which has another folder.
		version += "/" + string(e.cluster.GetUID())
	}
	previous := e.memory.destinations[class.Name]
	sameVersion := previous.version == version
	if sameVersion && e.now.Sub(previous.renderedAt) < renderInterval {
		return previous.destination, nil
	}

	request, err := r.Sources.BackupRequest(ctx, class.Name, plan.Namespace, plan.Spec.ApplicationRef)
	destination := request.Destination
	if err != nil {
		// While the application cannot be read, the previous result is kept, so that the log is still reported and
		// gets its bases.
		canKeepPrevious := sameVersion && fault.ClassOf(err) != fault.Terminal
		if !canKeepPrevious {
			return backupstrategy.Destination{}, err
		}
		destination = previous.destination
	}

	e.memory.destinations[class.Name] = renderedDestination{
		destination: destination,
		version:     version,
		renderedAt:  e.now,
	}
	return destination, nil
}

// getIfExists reads a cluster-scoped object. If the object does not exist, into stays empty.
func (r *Reconciler) getIfExists(ctx context.Context, name string, into client.Object) error {
	if !backupsv1alpha1.PossibleName(name) {
		return nil
	}
	return client.IgnoreNotFound(r.Get(ctx, client.ObjectKey{Name: name}, into))
}

// agreeOnOneLog edits the settings of an etcd's Plans so that they describe one log, and sorts the Plan that decides
// the log's destination to the front.
//
// A mistake never ends a log: an invalid Plan keeps the running settings, and a new Plan cannot move the destination.
func agreeOnOneLog(plans []planSettings, state changelogstate.State) {
	for i := range plans {
		if plans[i].invalid() {
			plans[i].keepRunningSettings(state)
		}
	}

	slices.SortFunc(plans, func(a, b planSettings) int {
		return cmp.Or(
			cmp.Compare(a.rank(state.Assignment), b.rank(state.Assignment)),
			a.plan.CreationTimestamp.Compare(b.plan.CreationTimestamp.Time),
			cmp.Compare(a.plan.Name, b.plan.Name),
		)
	})

	for i := range plans {
		p := &plans[i]
		if p.Enabled && !p.destination.EqualButForSecret(plans[0].destination) {
			p.Enabled = false
			p.problem = fmt.Sprintf("an etcd has one change log, and Plan %q stores it in another destination: "+
				"use the same BackupClass, or enable the log on only one of the two Plans", plans[0].plan.NameToEdit())
		}
	}
}

// keepRunningSettings gives an invalid Plan the settings of the running log, if the Plan has enabled that log so far.
func (p *planSettings) keepRunningSettings(state changelogstate.State) {
	running := state.Assignment
	if running == nil || !slices.Contains(state.Ledger.Plans, p.plan.Name) {
		return
	}
	p.Enabled = true
	p.FlushInterval = running.FlushInterval.Duration
	p.Retention = state.Ledger.Retention.Duration
	p.destination = running.Destination
}

// The ranks sort the Plans. The Plan with the lowest rank decides the log's destination. Within a rank, the oldest Plan
// wins.
const (
	rankRunningDestination = iota
	rankNewDestination
	rankDisabled
)

func (p planSettings) rank(running *changelogstate.Assignment) int {
	switch {
	case !p.Enabled:
		return rankDisabled
	case running != nil && p.destination.EqualButForSecret(running.Destination):
		return rankRunningDestination
	default:
		return rankNewDestination
	}
}

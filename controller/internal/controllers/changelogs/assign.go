package changelogs

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
)

const (
	// renderInterval is how long a destination is reused. Its template may read the application, which is neither watched nor cached.
	renderInterval = 10 * time.Minute
	// refreshInterval limits how often the S3 credentials of a log that is not advancing are copied again.
	refreshInterval = 5 * time.Minute
	// keyInterval is how often the signing key is read, and recreated if it was deleted.
	keyInterval = time.Minute
)

// planSettings are the change log settings of one Plan.
type planSettings struct {
	backupstrategy.ChangeLog
	plan        *backupsv1alpha1.Plan
	destination backupstrategy.Destination
	// problem says what is invalid. If the Plan is enabled nevertheless, its settings are those of the running log.
	problem string
	// keepsAll means that the Plan's retention rules are a dry run or invalid, so that nothing may be deleted.
	keepsAll bool
}

func (p planSettings) concerned() bool { return p.Enabled || p.problem != "" }

// rendered is the destination of a class, for one version of the class and its strategy.
type rendered struct {
	destination backupstrategy.Destination
	version     string
	at          time.Time
}

func (r *Reconciler) observePlans(ctx context.Context, e *etcd) error {
	var plans backupsv1alpha1.PlanList
	if err := r.List(ctx, &plans, client.InNamespace(e.key.Namespace)); err != nil {
		return err
	}
	for i := range plans.Items {
		plan := &plans.Items[i]
		if applicationOf(plan) != e.key || !plan.DeletionTimestamp.IsZero() {
			continue
		}
		p, err := r.settingsOf(ctx, e, plan)
		if fault.ClassOf(err) == fault.Terminal {
			p = planSettings{plan: plan, problem: err.Error()}
		} else if err != nil {
			return err
		}
		e.plans = append(e.plans, p)
	}
	combine(e.plans, e.state)
	return nil
}

// applicationOf returns the zero value for a Plan of another kind of application.
func applicationOf(plan *backupsv1alpha1.Plan) client.ObjectKey {
	if !backupstrategy.IsEtcdApplication(plan.Spec.ApplicationRef) {
		return client.ObjectKey{}
	}
	return client.ObjectKey{Namespace: plan.Namespace, Name: plan.Spec.ApplicationRef.Name}
}

// settingsOf returns a terminal error for invalid settings.
func (r *Reconciler) settingsOf(ctx context.Context, e *etcd, plan *backupsv1alpha1.Plan) (p planSettings, err error) {
	class := &backupsv1alpha1.BackupClass{}
	if err := r.getIfExists(ctx, plan.Spec.BackupClassName, class); err != nil {
		return p, err
	}
	entry, unresolved := backupstrategy.Resolve(class, plan.Spec.ApplicationRef)
	if unresolved != nil { // a class that has gone missing does not switch a log off
		entry.Parameters = map[string]string{"changeLog.enabled": strconv.FormatBool(slices.Contains(e.state.Ledger.Plans, plan.Name))}
	}
	p.plan = plan
	if p.ChangeLog, err = backupstrategy.ParseChangeLog(entry.Parameters, plan.Annotations); err != nil {
		return p, fault.Terminalf(backupsv1alpha1.ReasonChangeLogInvalid, "%w", err)
	}
	if !p.Enabled {
		return p, nil
	}
	rules, invalid := backupstrategy.ParseRetention(entry.Parameters, plan.Annotations)
	p.keepsAll = rules.DryRun || invalid != nil
	if class.Name == "" {
		return p, fault.Terminalf(backupsv1alpha1.ReasonChangeLogInvalid, "BackupClass %q not found", plan.Spec.BackupClassName)
	}
	p.destination, err = r.destinationOf(ctx, e, plan, class, entry.StrategyRef.Name)
	return p, err
}

// destinationOf keeps the previous result while the application cannot be read, so that the log is still reported and gets its bases.
func (r *Reconciler) destinationOf(
	ctx context.Context, e *etcd, plan *backupsv1alpha1.Plan, class *backupsv1alpha1.BackupClass, strategyName string,
) (backupstrategy.Destination, error) {
	strategy := &strategyv1alpha1.Etcd{}
	if err := r.getIfExists(ctx, strategyName, strategy); err != nil {
		return backupstrategy.Destination{}, err
	}
	known, version := e.memory.destinations[class.Name], class.ResourceVersion+"/"+strategy.ResourceVersion
	if known.version == version && e.now.Sub(known.at) < renderInterval {
		return known.destination, nil
	}
	request, err := r.Sources.BackupRequest(ctx, class.Name, plan.Namespace, plan.Spec.ApplicationRef)
	if err == nil {
		known.destination = request.Destination
	} else if known.version != version || fault.ClassOf(err) == fault.Terminal {
		return backupstrategy.Destination{}, err
	}
	e.memory.destinations[class.Name] = rendered{known.destination, version, e.now}
	return known.destination, nil
}

// getIfExists reads a cluster-scoped object, and leaves it empty if there is none.
func (r *Reconciler) getIfExists(ctx context.Context, name string, into client.Object) error {
	if !backupsv1alpha1.PossibleName(name) {
		return nil
	}
	return client.IgnoreNotFound(r.Get(ctx, client.ObjectKey{Name: name}, into))
}

// combine makes the Plans agree on one log, and sorts the one that decides its destination to the front. A mistake never ends a log: an
// invalid Plan keeps the running settings, and a new Plan cannot move the destination.
func combine(plans []planSettings, s logstate.State) {
	running := s.Assignment
	for i := range plans {
		if p := &plans[i]; p.problem != "" && running != nil && slices.Contains(s.Ledger.Plans, p.plan.Name) {
			p.Enabled, p.FlushInterval, p.destination = true, running.FlushInterval.Duration, running.Destination
			p.Retention = s.Ledger.Retention.Duration
		}
	}
	rank := func(p planSettings) int {
		switch {
		case !p.Enabled:
			return 2
		case running == nil || p.destination != running.Destination:
			return 1
		}
		return 0
	}
	slices.SortFunc(plans, func(a, b planSettings) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), a.plan.CreationTimestamp.Compare(b.plan.CreationTimestamp.Time),
			cmp.Compare(a.plan.Name, b.plan.Name))
	})
	for i := range plans {
		if p := &plans[i]; p.Enabled && p.destination != plans[0].destination {
			p.Enabled = false
			p.problem = fmt.Sprintf("an etcd has one change log, and Plan %q stores it in another destination: "+
				"use the same BackupClass, or enable the log on only one of the two Plans", plans[0].plan.Name)
		}
	}
}

// desired returns the state with the assignment and the Plans that the settings ask for.
func (e *etcd) desired() logstate.State {
	s := e.state
	s.Assignment, s.Ledger.Plans, s.Ledger.Retention.Duration = nil, nil, 0
	var flush []time.Duration
	for _, p := range e.plans {
		if p.Enabled {
			s.Ledger.Plans, flush = append(s.Ledger.Plans, p.plan.Name), append(flush, p.FlushInterval)
			s.Ledger.Retention.Duration = max(s.Ledger.Retention.Duration, p.Retention)
		}
	}
	if len(flush) > 0 && e.cluster != nil {
		s.Assignment = &logstate.Assignment{
			ClusterUID: string(e.cluster.GetUID()), Lineage: lineage.OfCluster(e.cluster), Destination: e.plans[0].destination,
			FlushInterval: metav1.Duration{Duration: slices.Min(flush)},
		}
	}
	return s
}

// assign saves the assignment, after the key and the credentials that the writer needs for it.
func (r *Reconciler) assign(ctx context.Context, e *etcd) error {
	s := e.desired()
	moved := !reflect.DeepEqual(s.Assignment, e.state.Assignment)
	if s.Assignment != nil {
		if _, err := r.signer(ctx); err != nil {
			return err
		}
		stuck := e.openLog() == nil || e.lagging() || s.Logs.Problem != ""
		if moved || stuck && e.now.Sub(e.memory.refreshed) >= refreshInterval {
			if err := r.Credentials.Refresh(ctx, e.key.Namespace, s.Assignment.Destination); err != nil {
				return err
			}
			e.memory.refreshed = e.now
		}
	}
	// A Plan without an etcd creates nothing in the controller's namespace.
	if !moved && (!e.stored || slices.Equal(s.Ledger.Plans, e.state.Ledger.Plans) && s.Ledger.Retention == e.state.Ledger.Retention) {
		return nil
	}
	return r.save(ctx, e, s)
}

func (r *Reconciler) save(ctx context.Context, e *etcd, s logstate.State) error {
	s, err := logstate.Save(ctx, r.Client, s)
	if err == nil {
		e.state = s
	}
	return err
}

// signingKey is shared by all etcds.
type signingKey struct {
	sync.Mutex
	signer  *changelog.Signer
	trusted changelog.Keys // read after the signer, so they include its key
	read    time.Time
}

func (r *Reconciler) signer(ctx context.Context) (*changelog.Signer, error) {
	r.key.Lock()
	defer r.key.Unlock()
	if now := r.Now(); now.Sub(r.key.read) >= keyInterval {
		signer, err := logstate.EnsureSigner(ctx, r.Client, r.Reader, r.Namespace)
		if err != nil {
			return nil, err
		}
		trusted, err := logstate.TrustedKeys(ctx, r.Reader, r.Namespace)
		if err != nil {
			return nil, err
		}
		r.key.signer = signer
		r.key.trusted = trusted
		r.key.read = now
	}
	return r.key.signer, nil
}

// trusts reports whether the controller has the public key with an ID.
func (r *Reconciler) trusts(ctx context.Context, keyID string) (bool, error) {
	if _, err := r.signer(ctx); err != nil {
		return false, err
	}
	r.key.Lock()
	defer r.key.Unlock()
	return r.key.trusted[keyID] != nil, nil
}

package planning

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// ErrUndecided keeps an etcd unchanged until the user has answered the questions about it or its control planes.
var ErrUndecided = errors.New("it needs a decision")

// Omission is a control plane that the run does not try to bring back.
type Omission struct {
	Name client.ObjectKey
	Etcd client.ObjectKey
	// State is the time of the state that it could get, or zero.
	State time.Time
	// Open means that the user has not accepted the omission.
	Open bool
	// Why is empty if the reason is that its etcd is not recovered.
	Why string

	deleted    bool
	hasOptions bool
}

// applyVerdicts divides the records into the control planes that return, and the omissions.
func (o *Options) applyVerdicts(t *EtcdPlan) error {
	for _, record := range t.Records {
		verdict := t.VerdictOf(record)
		// The records of an etcd go back as far as its snapshots do.
		longGone := verdict == state.LeftOut && record.Deleted != nil && record.Deleted.Intended
		switch {
		case longGone && !t.existsForItsControlPlanes():
		case verdict.Returns():
			index := slices.IndexFunc(t.candidates, func(cp *ControlPlane) bool { return cp.record == record })
			t.ControlPlanes = append(t.ControlPlanes, t.candidates[index])
		case verdict == state.Undecided && record.Unnamed && t.usersErr != nil:
			return t.usersErr
		case verdict == state.Undecided && t.clusterAnswers(record):
		default:
			t.omit(record, o.wishes())
		}
	}

	if t.existsForItsControlPlanes() && len(t.ControlPlanes) == 0 {
		return ErrUndecided
	}
	return nil
}

// existsForItsControlPlanes reports whether the plan has nothing to do unless a control plane returns.
func (t *EtcdPlan) existsForItsControlPlanes() bool {
	return t.Action == KeepRunning || t.ownRecord != nil
}

// clusterAnswers reports whether the cluster answers the question about a control plane. One that seems deleted may run
// on another etcd, and the user may have created one that only the change log has.
func (t *EtcdPlan) clusterAnswers(record *state.Record) bool {
	if !record.Unnamed {
		return slices.Contains(t.runElsewhere, record)
	}
	// A child's etcd keeps its data, so a control plane that runs there has lost nothing.
	hasData := record.Deleted == nil || t.Action == KeepRunning
	return hasData && slices.ContainsFunc(t.users, func(user kamajiv1alpha1.TenantControlPlane) bool {
		return kamaji.SchemaOf(&user) == record.Listed.DataStoreSchema
	})
}

// omit notes a control plane that does not return, with the answers if the user has to decide.
func (t *EtcdPlan) omit(record *state.Record, wishes state.Wishes) {
	name := record.Name()
	omission := Omission{Name: name, Etcd: t.Name, Why: t.WhyOmitted(record)}
	omission.Open = t.VerdictOf(record) == state.Undecided
	omission.deleted = record.Deleted != nil
	omission.hasOptions = len(record.Options) > 0
	if record.Own != nil {
		omission.State = record.Own.RecoveredTime()
	}
	if !omission.Open {
		canReturn := !record.Unnamed && !wishes.Excludes(name)
		if record.Deleted != nil {
			canReturn = record.Deleted.Restorable
		}
		if canReturn {
			omission.Why += ". To bring it back, use --" + includeControlPlanes + "=" + name.String()
		}
		t.Omitted = append(t.Omitted, omission)
		return
	}

	if record.Own != nil && record.Obstacle == "" {
		t.Answers.addFlag(name, BringBack, includeControlPlanes, name.String())
	}
	t.adviseStates(name, record.Options)
	// The command that leaves out the later data of a moved control plane must not drop its earlier data too.
	// Without the control plane that keeps its own etcd running, the command would replace that etcd.
	reasonOfRun := t.Action == KeepRunning && t.child == ""
	if !slices.Contains(t.Moved, name) && !reasonOfRun {
		t.Answers.addFlag(name, LeaveOut, excludeControlPlanes, name.String())
	}
	// The deletion may be the disaster itself, and the answer can be another state of the whole etcd.
	holdsUpEtcd := record.Deleted != nil || len(record.Options) > 0
	if holdsUpEtcd && t.Action != KeepRunning {
		t.asksAboutDeletion = true
	}
	t.Omitted = append(t.Omitted, omission)
}

// refuseIfUndecided ends the plan of an etcd. A question refuses the etcd only now, so that one run asks all of them.
func (t *EtcdPlan) refuseIfUndecided() {
	undecided := t.asksAboutDeletion || len(t.Questions) > 0
	if undecided && !t.Refused() {
		t.Refusal = ErrUndecided
	}
	switch {
	case !t.Refused():
	case slices.ContainsFunc(t.Omitted, func(o Omission) bool { return o.hasOptions }):
		// The choice of the etcd's state would also answer the question about that control plane, so it comes second.
	case t.asksAboutDeletion && t.Question != nil:
		t.adviseStatesWithDeletions()
	default:
		t.adviseStates(t.Name, t.Options)
	}
}

// adviseStatesWithDeletions advises to accept an older state. The choice of a state also accepts its deletions, so each
// command says what becomes of the deleted control planes.
func (t *EtcdPlan) adviseStatesWithDeletions() {
	var bringBack, leaveOut []flagValue
	for _, omission := range t.Omitted {
		if !omission.Open || !omission.deleted {
			continue
		}
		exclude := flagValue{excludeControlPlanes, omission.Name.String()}
		leaveOut = append(leaveOut, exclude)
		if omission.State.IsZero() {
			bringBack = append(bringBack, exclude)
		} else {
			bringBack = append(bringBack, flagValue{includeControlPlanes, omission.Name.String()})
		}
	}

	advise := func(addition state.Purpose, flags []flagValue) {
		for _, option := range t.Options {
			option.Purpose += addition
			t.adviseStates(t.Name, []state.Option{option}, flags...)
		}
	}
	if !slices.Equal(bringBack, leaveOut) {
		advise(AndBringBack, bringBack)
	}
	advise(AndLeaveOut, leaveOut)
}

// Omissions returns the control planes that the run does not try to bring back, sorted by name. It adds those of the
// source's newest snapshots that no plan accounts for.
func (p *Planner) Omissions(etcds []*EtcdPlan) []Omission {
	omitted := slices.Clone(p.unwanted)
	remaining := maps.Clone(p.recorded)
	for _, omission := range omitted {
		delete(remaining, omission.Name)
	}
	refused := map[client.ObjectKey]bool{}
	for _, t := range etcds {
		refused[t.Name] = t.Refused()
		maps.DeleteFunc(remaining, func(name client.ObjectKey, _ *importer.Item) bool {
			return t.Action == KeepRunning && hasName(t.users, name)
		})
		for _, cp := range t.ControlPlanes {
			delete(remaining, cp.Name)
		}
		for _, omission := range t.Omitted {
			delete(remaining, omission.Name)
			omitted = append(omitted, omission)
		}
	}

	for name, snapshot := range remaining {
		omission := Omission{Name: name, Etcd: etcdOf(snapshot)}
		switch {
		case p.wishes().Excludes(name), namesEtcd(p.Exclude, omission.Etcd):
			omission.Why = "it is excluded"
		case !refused[omission.Etcd]:
			omission.Why = "it has left " + omission.Etcd.String() + ", or is newer than the chosen state"
		}
		omitted = append(omitted, omission)
	}
	slices.SortFunc(omitted, func(a, b Omission) int { return strings.Compare(a.Name.String(), b.Name.String()) })
	return omitted
}

package planning

import (
	"errors"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// decide completes the findings to a plan for each etcd. It depends on nothing but them and the flags.
func (o *Options) decide(found findings) []*EtcdPlan {
	etcds := found.etcds
	newest := found.newestSnapshot
	for _, t := range etcds {
		newest = state.Later(newest, t.RecordEnd)
	}
	for _, t := range etcds {
		o.questionOwnEtcd(t, newest)
		t.decideState()
	}
	o.assignMoved(etcds)
	etcds = dropFormerEtcd(etcds)
	holdBackPossiblyMoved(etcds)
	holdBackMovedInLog(etcds)

	steps := []func(*EtcdPlan) error{
		o.applyVerdicts,
		o.planNamespaces,
		func(t *EtcdPlan) error { return t.readErr },
		(*EtcdPlan).checkLeftovers,
		o.checkExclusions,
		(*EtcdPlan).chooseRebuild,
		o.planControlPlanes,
		o.checkRebuild,
		func(t *EtcdPlan) error { return t.planInstall(found.installs) },
		o.checkCredentials,
		(*EtcdPlan).checkPlanClasses,
		o.checkConfirmed,
	}
	for _, t := range etcds {
		if t.Refused() {
			continue
		}
		for _, run := range steps {
			if !t.Refused() {
				t.Refusal = run(t)
			}
		}
		o.checkStates(t, found)
	}
	o.compareRecordEnds(etcds, newest)
	useNewestTenants(etcds)

	// An ancestor's etcd is of no concern if another etcd had the child's control planes later.
	etcds = slices.DeleteFunc(slices.Clone(etcds), func(t *EtcdPlan) bool {
		return errors.Is(t.Refusal, ErrUndecided) && len(t.Records) == 0
	})
	for _, t := range etcds {
		t.refuseIfUndecided()
	}
	return etcds
}

// decideState draws the consequences of the verdicts, and notes whether the user has to accept the etcd's state.
func (t *EtcdPlan) decideState() {
	if !t.Refused() && t.Action != KeepRunning {
		t.Decide()
	}
	if t.HasQuestion() {
		t.Questions = append(t.Questions, command.Explain(t.Question))
	}
}

// checkConfirmed refuses to replace data if there is no prompt at which the user could confirm that.
func (o *Options) checkConfirmed(t *EtcdPlan) error {
	if o.Yes && t.NeedsConfirmation() {
		return t.Answers.ErrHasData(t)
	}
	return nil
}

package planning

import (
	"errors"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// decide completes the findings to a plan for each etcd. It depends on nothing but them and the flags.
func (o *Options) decide(found findings) []*EtcdPlan {
	tenants := found.tenants
	for _, t := range tenants {
		t.decideState()
	}
	o.assignMoved(tenants)
	tenants = dropFormerEtcd(tenants)
	holdBackPossiblyMoved(tenants)
	holdBackMovedInLog(tenants)

	steps := []func(*EtcdPlan) error{
		o.applyVerdicts,
		o.planNamespaces,
		func(t *EtcdPlan) error { return t.readErr },
		(*EtcdPlan).checkLeftovers,
		o.checkExclusions,
		o.planControlPlanes,
		func(t *EtcdPlan) error { return t.planInstall(found.installs) },
		o.checkCredentials,
		(*EtcdPlan).checkPlanClasses,
		o.checkConfirmed,
	}
	for _, t := range tenants {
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
	o.compareRecordEnds(tenants, found.newestSnapshot)
	useNewestTenants(tenants)

	// An ancestor's etcd is of no concern if another etcd had the child's control planes later.
	tenants = slices.DeleteFunc(slices.Clone(tenants), func(t *EtcdPlan) bool {
		return errors.Is(t.Refusal, ErrUndecided) && len(t.Records) == 0
	})
	for _, t := range tenants {
		t.refuseIfUndecided()
	}
	return tenants
}

// decideState draws the consequences of the verdicts, and notes whether the user has to accept the etcd's state.
func (t *EtcdPlan) decideState() {
	if !t.Refused() && !t.KeepsRunning {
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

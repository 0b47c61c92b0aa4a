package planning

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// setAsideUnwanted removes the etcds that the run leaves alone without failing, and keeps their omissions.
func (p *Planner) setAsideUnwanted(etcds []*EtcdPlan) []*EtcdPlan {
	namesOtherEtcd := slices.ContainsFunc(etcds, p.hasIncluded)
	return slices.DeleteFunc(etcds, func(t *EtcdPlan) bool {
		switch {
		case t.hasNoApplication():
		case namesOtherEtcd && !p.hasIncluded(t) && t.stillServes():
			for _, cp := range t.ControlPlanes {
				t.Omitted = append(t.Omitted, Omission{Name: cp.Name, Etcd: t.Name, Why: "it keeps running"})
			}
			t.Omitted = slices.DeleteFunc(t.Omitted, func(o Omission) bool { return o.Open })
		default:
			return false
		}
		p.unwanted = append(p.unwanted, t.Omitted...)
		return true
	})
}

// hasNoApplication reports whether the control plane of an own etcd is left out, or returns with another etcd.
func (t *EtcdPlan) hasNoApplication() bool {
	if t.ownRecord == nil {
		return false
	}
	returnsElsewhere := len(t.Records) == 0
	return returnsElsewhere || t.VerdictOf(t.ownRecord) == state.LeftOut
}

// hasIncluded reports whether --include-control-planes names one of an etcd's control planes.
func (o *Options) hasIncluded(t *EtcdPlan) bool {
	return slices.ContainsFunc(t.Records, func(record *state.Record) bool { return o.wishes().Includes(record.Name()) })
}

// stillServes reports whether the etcd of the source is still running, and no flag allows replacing its data.
func (t *EtcdPlan) stillServes() bool {
	return t.NeedsConfirmation() && t.Snapshot != nil && t.continues(t.Snapshot, t.users)
}

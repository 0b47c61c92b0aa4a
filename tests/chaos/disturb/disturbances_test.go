package disturb

import (
	"context"
	"time"

	"github.com/stretchr/testify/assert"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
)

// disturbance is what happens to a request. Middle and each are called when a write is carried out, and before the controller hears of that.
type disturbance struct {
	name    string
	applies func(change) bool
	before  func(*run)
	middle  func(*run)
	each    func(r *run, step string)
	// stops are the reasons with which it may end without success.
	stops func(change) []string
	// costsQuorum tells that the disturbance itself may, for a moment.
	costsQuorum bool
}

func eachType(c change) bool { return c.variant == "" }

var disturbances = []disturbance{
	{name: "undisturbed"},
	{name: "controller killed", applies: eachType, each: func(r *run, _ string) { r.killController() }},
	{name: "members killed", applies: eachType, each: killAMember, costsQuorum: true},
	{name: "never back", applies: eachType, before: nobodyComesUp, middle: loseAMember, stops: func(c change) []string {
		if c.anew() {
			return []string{opsv1alpha1.ReasonRestoreFailed}
		}
		return []string{opsv1alpha1.ReasonMemberNotBack, opsv1alpha1.ReasonNotInTime, opsv1alpha1.ReasonOthersNotHealthy}
	}},
	// The other types have their wish in the request, which cannot be edited; and no volume shrinks.
	{name: "wish reverted", applies: func(c change) bool { return eachType(c) && c.revert != "" }, middle: func(r *run) { r.edit(r.change.revert) }, stops: func(change) []string {
		return []string{opsv1alpha1.ReasonOverruled}
	}},
	{name: "request deleted", applies: eachType, middle: func(r *run) {
		assert.NoError(r, platform.Client.Delete(r.Context(), r.request.DeepCopy()))
	}, stops: func(change) []string { return []string{gone} }},
	{name: "two at once", applies: eachType, middle: func(r *run) {
		r.second = r.newRequest("second", opsv1alpha1.Restart)
		assert.NoError(r, platform.Client.Create(r.Context(), r.second))
	}},
}

// killAMember takes one after the other, once a step, and none while another is down.
func killAMember(r *run, step string) {
	if r.steps[step] {
		return
	}
	if now := r.outside.look(); now.whole() && len(now.voters) >= 3 {
		r.steps[step] = true
		r.kill(now.voters[r.killed%len(now.voters)])
	}
}

// nobodyComesUp lets each etcd crash that starts. Of clusters that are made anew, the first is given up, and the way back works.
func nobodyComesUp(r *run) {
	if !r.change.anew() {
		r.request.Spec.Timeout = &metav1.Duration{Duration: 15 * time.Second}
		r.keepDown(func(string) bool { return true })
		return
	}
	former := r.cluster().UID
	fails := func(namespace, _ string) bool {
		now, err := r.tenant.Cluster(context.Background())
		if err != nil || namespace != r.tenant.Namespace || now.UID == former {
			return false
		}
		r.givenUp.CompareAndSwap(nil, now.UID)
		return r.givenUp.Load() == now.UID
	}
	platform.Operator.Faults.Update(func(p *etcdoperator.Plan) { p.FailSeed, p.GiveUp = fails, fails })
}

// loseAMember is for requests that start none themselves.
func loseAMember(r *run) {
	if !r.change.starts && !r.change.anew() {
		r.kill(r.outside.look().voters[0])
	}
}

package disturb

import (
	"context"
	"regexp"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
)

// disturbance is a fault injected into a request. The hooks midway and each run after a write, before the controller gets the response.
type disturbance struct {
	name    string
	applies func(change) bool
	before  func(*run)
	midway  func(*run)
	each    func(r *run, step string)
	// failureReasons returns the reasons with which the request may fail.
	failureReasons func(change) []string
	// costsQuorum is set if the disturbance itself may cause a brief loss of quorum.
	costsQuorum bool
}

func mainVariant(c change) bool { return c.variant == "" }

var disturbances = []disturbance{
	{name: "undisturbed"},
	{name: "controller killed", applies: mainVariant, each: killAfterWrite},
	{name: "members killed", applies: mainVariant, each: killNextMember, costsQuorum: true},
	{name: "member stays down", applies: mainVariant, before: failMemberStarts, midway: loseMember,
		failureReasons: func(c change) []string {
			if c.recreates() {
				return []string{opsv1alpha1.ReasonRestoreFailed}
			}
			return []string{opsv1alpha1.ReasonMemberNotBack, opsv1alpha1.ReasonNotInTime, opsv1alpha1.ReasonOthersNotHealthy}
		}},
	// The other types have their desired state in the request, which is immutable, and volumes cannot shrink.
	{
		name:           "spec reverted",
		applies:        func(c change) bool { return mainVariant(c) && c.revert != "" },
		midway:         func(r *run) { r.edit(r.change.revert) },
		failureReasons: func(change) []string { return []string{opsv1alpha1.ReasonOverruled} },
	},
	{name: "request deleted", applies: mainVariant, midway: func(r *run) {
		assert.NoError(r, platform.Client.Delete(r.Context(), r.request.DeepCopy()))
	}, failureReasons: func(change) []string { return []string{gone} }},
	{name: "second request", applies: mainVariant, midway: func(r *run) {
		r.second = r.newRequest("second", opsv1alpha1.Restart)
		assert.NoError(r, platform.Client.Create(r.Context(), r.second))
	}},
}

// recordsProgress matches the writes with which a restore reports its progress, also in the middle of a step.
var recordsProgress = regexp.MustCompile(` configmaps|/status `)

// killAfterWrite kills the controller after each write. A request that recreates the cluster has steps that start again
// after a kill, and a restore can give up after two kills in one step. So such a request gets one kill for each kind of
// write, and none after a report of progress.
func killAfterWrite(r *run, step string) {
	spared := r.steps[step] || recordsProgress.MatchString(step)
	if r.change.recreates() && spared {
		return
	}
	r.steps[step] = true
	r.killController()
}

// killNextMember kills the members in rotation, once per step, and only while all are healthy.
func killNextMember(r *run, step string) {
	// Another reconciler writes this status. Its kill could fall between the request's last check and its eviction.
	concurrent := strings.HasPrefix(step, "PATCH etcdclusters/etcd/status")
	if r.steps[step] || concurrent {
		return
	}
	if now := r.observer.probe(); now.healthy() && len(now.voters) >= 3 {
		r.steps[step] = true
		member := now.voters[r.memberKills%len(now.voters)]
		r.Logf("killing %s after %s", member, step)
		r.kill(member)
	}
}

// failMemberStarts makes every etcd crash at startup. If the cluster is recreated, only the first new one fails, so the rollback works.
func failMemberStarts(r *run) {
	if !r.change.recreates() {
		r.request.Spec.Timeout = &metav1.Duration{Duration: 15 * time.Second}
		r.keepDown(func(string) bool { return true })
		return
	}
	previous := r.cluster().UID
	fails := func(namespace, _ string) bool {
		now, err := r.tenant.Cluster(context.Background())
		if err != nil || namespace != r.tenant.Namespace || now.UID == previous {
			return false
		}
		r.failingUID.CompareAndSwap(nil, now.UID)
		return r.failingUID.Load() == now.UID
	}
	platform.Operator.Faults.Update(func(p *etcdoperator.Plan) {
		p.FailSeed = fails
		p.GiveUp = fails
	})
}

// loseMember kills a member if the request does not start any itself.
func loseMember(r *run) {
	if !r.change.startsMembers && !r.change.recreates() {
		r.kill(r.observer.probe().voters[0])
	}
}

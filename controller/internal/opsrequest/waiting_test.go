package opsrequest

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

func TestARequestThatWaitsForAMemberLetsItsReplacementPass(t *testing.T) {
	p := moreMemory(t)
	p.away["etcd-01"] = p.now.Add(24 * time.Hour)
	p.operate()
	p.request("second", opsv1alpha1.ReplaceMember)
	p.ends(opsv1alpha1.Successful, opsv1alpha1.Successful)
}

// It would take one of the few places that the etcds of all tenants share.
func TestARequestDoesNotWaitForMembersForEver(t *testing.T) {
	p := moreMemory(t)
	p.away["etcd-01"] = p.now.Add(24 * time.Hour)
	require.Contains(t, p.ends(opsv1alpha1.Denied), "member etcd-01")
}

// It would keep the lock, and there would be no backups.
func TestAStepThatFailsIsNotTriedForEver(t *testing.T) {
	for _, what := range []opsv1alpha1.Type{opsv1alpha1.Defragment, opsv1alpha1.Compact, opsv1alpha1.MoveLeader, opsv1alpha1.Restart} {
		t.Run(string(what), func(t *testing.T) {
			p := play(t, 3)
			p.refuses = errors.New("permission denied")
			p.request("r", what)
			require.Contains(t, p.ends(opsv1alpha1.Failed), "permission denied")
		})
	}
}

func TestReplacementsOfSeveralMembersAreAllMade(t *testing.T) {
	p := play(t, 3)
	before := p.members()
	for _, m := range before {
		p.request(m.Name, opsv1alpha1.ReplaceMember, func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.Member = m.Name })
	}
	p.ends(opsv1alpha1.Successful, opsv1alpha1.Successful, opsv1alpha1.Successful)
	require.Greater(t, p.members()[0].Name, before[2].Name)
}

func TestTheLeaderIsMovedWhileAThirdMemberIsDown(t *testing.T) {
	p := play(t, 3)
	all := p.members()
	p.leader, p.away[all[2].Name] = all[1].Name, p.now.Add(24*time.Hour)
	p.request("r", opsv1alpha1.MoveLeader)
	p.ends(opsv1alpha1.Successful)
	require.Equal(t, all[0].Name, p.leader)
}

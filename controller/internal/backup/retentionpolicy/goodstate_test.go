package retentionpolicy

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestRetentionKeepsTheBackupThatARecoveryNeeds(t *testing.T) {
	const kube = `[{"namespace":"a","name":"kube"}]`
	scope := Scope{Cluster: etcdv1alpha2.WholeCluster()}
	today := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	scope.Cluster.SetUID("first")
	for name, newest := range map[string]backupstrategy.Facts{
		"a safety snapshot":         {ControlPlanes: kube, SafetyFor: "job"},
		"taken during the deletion": {ControlPlanes: `[{"namespace":"a","name":"kube","deleting":true}]`},
		"emptied":                   {ControlPlanes: `[]`},
	} {
		var candidates []Candidate
		for i, facts := range []backupstrategy.Facts{{ControlPlanes: kube}, {ControlPlanes: kube}, newest} {
			facts.Lineage = "first"
			b := builder.Backup("a", fmt.Sprint(i)).TakenAt(today.AddDate(0, 0, i-30)).Ready().Build()
			b.Spec.DriverMetadata = facts.Metadata()
			c, _ := scope.CandidateOf(b, nil)
			candidates = append(candidates, c)
		}
		require.Equal(t, candidates[:1], Evaluate(backupstrategy.Retention{OthersMaxAge: time.Hour}, "plan", candidates, today).Expired, name)
	}
}

func TestTheReasonTellsARecreatedControlPlaneFromADeletedOne(t *testing.T) {
	today := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	reasonWhenNewestHas := func(controlPlanes map[string]string) string {
		both := map[string]string{"a/first": "1", "a/second": "2"}
		candidates := []Candidate{
			{Name: "old", Good: true, TakenAt: today.AddDate(0, 0, -2), ControlPlanes: both},
			{Name: "new", Good: true, TakenAt: today.AddDate(0, 0, -1), ControlPlanes: controlPlanes},
		}
		policy := backupstrategy.Retention{OthersMaxAge: time.Hour}
		return Evaluate(policy, "plan", candidates, today).Verdicts["old"].Reason
	}

	require.Equal(t, "newest good Backup from before control plane a/first was recreated",
		reasonWhenNewestHas(map[string]string{"a/first": "3", "a/second": "2"}))
	require.Equal(t, "newest good Backup of deleted control plane a/second",
		reasonWhenNewestHas(map[string]string{"a/first": "3"}))
}

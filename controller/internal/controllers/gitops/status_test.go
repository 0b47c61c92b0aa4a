package gitops

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// A request of an earlier commit that is denied under a later commit with the same value counts for both. Otherwise the value would be
// written, denied and rolled back endlessly.
func TestDenialIsRecordedForTheCurrentGeneration(t *testing.T) {
	e := &gitopsv1alpha1.Etcd{Generation: 2}
	request := opsv1alpha1.EtcdOpsRequest{Name: "r"}
	all := updateHistory(nil, e, []opsv1alpha1.EtcdOpsRequest{request}, "")
	e.Generation = 3
	request.Status.Phase = opsv1alpha1.Denied
	e.Status.GitOps.Generations = updateHistory(all, e, []opsv1alpha1.EtcdOpsRequest{request}, "")
	require.Len(t, e.Status.GitOps.Generations, 1)
	require.False(t, isRecorded(e, "r"))
	e.Status.GitOps.Generations = updateHistory(e.Status.GitOps.Generations, e, []opsv1alpha1.EtcdOpsRequest{request}, "r")
	require.True(t, isRecorded(e, "r"))
	e.Status.GitOps.Generations = updateHistory(e.Status.GitOps.Generations, e, []opsv1alpha1.EtcdOpsRequest{request}, "r")
	require.Len(t, e.Status.GitOps.Generations, 2)
	e.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: gitopsv1alpha1.ReasonRequestFailed}}
	require.NotNil(t, (&reconcileContext{etcd: e, cluster: &etcdv1alpha2.EtcdCluster{}}).recentDenial("r"), "although the request was deleted")
}

func TestRequestsDroppedFromTheHistoryAreNotAddedAgain(t *testing.T) {
	e := &gitopsv1alpha1.Etcd{}
	var all []gitopsv1alpha1.Generation
	var requests []opsv1alpha1.EtcdOpsRequest
	for range 2 * maxGenerations {
		e.Generation++
		r := opsv1alpha1.EtcdOpsRequest{
			Name: strconv.FormatInt(e.Generation, 10), CreationTimestamp: metav1.Unix(e.Generation, 0)}
		r.Status.Phase = opsv1alpha1.Successful
		requests = append(requests, r)
		all = updateHistory(updateHistory(all, e, requests, ""), e, requests, "")
		require.Equal(t, []gitopsv1alpha1.ChangeRequest{historyEntry(&r)}, all[0].Requests)
	}
	require.Len(t, all, maxGenerations)
}

package opsrequest

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

func TestTheStatusHasTheProposalAndTheRestartingMember(t *testing.T) {
	f := moreMemory(t)
	key := client.ObjectKey{Namespace: tenant, Name: "r"}
	r := &opsv1alpha1.EtcdOpsRequest{}
	read := func() { f.must(f.store.Get(t.Context(), key, r)) }
	read()
	r.Labels = map[string]string{opsv1alpha1.LabelEdited: "etcd"}
	f.must(f.store.Update(t.Context(), r))
	for range 3 {
		_, err := f.controller.Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
		require.NoError(t, err)
	}
	read()
	require.NotNil(t, r.Status.Proposal, r.Status.Message)
	require.Contains(t, r.Status.Proposal.Summary, "would roll out")
	require.Equal(t, r.Status.Proposal.Summary+". Approve with: kubectl -n "+tenant+" annotate etcdops r cozy-etcd.io/approved=true",
		r.Status.Message, "earlier plugins parse the message")

	r.Annotations = map[string]string{opsv1alpha1.AnnotationApproved: "true"}
	f.must(f.store.Update(t.Context(), r))
	var restarted, members []string
	f.afterWrite = func(int) {
		if read(); r.Status.Restarting != "" {
			restarted = append(restarted, r.Status.Restarting)
		}
	}
	f.requirePhases(opsv1alpha1.Successful)
	for _, m := range f.members() {
		members = append(members, m.Name)
	}
	require.ElementsMatch(t, members, slices.Compact(restarted))
	read()
	require.Nil(t, r.Status.Proposal)
	require.Empty(t, r.Status.Restarting)
}

func TestAUsersFailedRolloutRecordsTheGenerationOfTheCluster(t *testing.T) {
	f := moreMemory(t)
	cluster := f.cluster()
	cluster.Generation = 7
	f.must(f.store.Update(f.Context(), cluster))
	f.once(func(_ string, inProgress bool) bool { return inProgress }, func(string) { f.setOperator("False") })

	f.requirePhases(opsv1alpha1.Failed)

	require.NotZero(t, f.cluster().Generation)
	require.Equal(t, f.cluster().Generation, f.await()[0].Status.BlocksGeneration)
}

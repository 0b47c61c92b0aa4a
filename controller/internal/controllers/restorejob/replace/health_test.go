package replace

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
)

func TestAClusterWithoutMembersWaitsForItsServices(t *testing.T) {
	s := state.Observed{Cluster: &observed.Cluster{Name: "etcd", Replicas: 3}}
	require.Empty(t, missingMemberProblem(s, nil), "the operator is not late yet")

	s.Now = s.Cluster.CreatedAt.Add(2 * pods.SlowStart)
	require.Contains(t, missingMemberProblem(s, nil), "Service etcd and Service etcd-client")
}

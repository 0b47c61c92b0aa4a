package actions

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

func TestWhyEtcdMeansTheChartsCluster(t *testing.T) {
	output, code := execute(t, fakeCluster(), nil, "why etcd")
	require.Equal(t, command.ExitNotFound, code, output)
	require.Contains(t, output, "read EtcdCluster etcd in namespace ns")
}

package install

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATopLevelTenantIsEditedInTheRootNamespace(t *testing.T) {
	require.Equal(t, "Set etcd: true in Tenant a of namespace tenant-root", cozystackTenantAdvice("tenant-a"))
}

package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

func TestAMinorThatCannotBeRestoredWaitsForApproval(t *testing.T) {
	p := newPlatform(t)
	p.RestorableMinors = []string{}
	p.patched(opsv1alpha1.ChangesAutomatic, "patch")
	require.False(t, p.requestOf("patch").AwaitsApproval(), "a patch upgrade makes nothing worse")

	p.RestorableMinors = []string{"3.6"}
	p.cluster("minor", opsv1alpha1.ChangesAutomatic, toVersion("3.7.0"))
	p.requireWithheld("minor", opsv1alpha1.ReasonVersionNotRestorable, "cannot restore backups of etcd 3.7 (restorable: [3.6])")
	p.RestorableMinors = []string{"3.6", "3.7"}
	require.False(t, p.requestOf("minor").AwaitsApproval())
}

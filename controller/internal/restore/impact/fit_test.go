package impact

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASuccessorWithAnotherNetworkCannotBlockTheReplaceOfABrokenEtcd(t *testing.T) {
	b := newAfterBackup()
	b.add("a", "here")
	isAccepted := func() bool {
		s := b.survey()
		return s.acceptsOtherNetwork(s.controlPlanes[0])
	}
	require.False(t, isAccepted(), "without consent")

	b.cp.IncludeControlPlanes = []string{"ns/a"}
	require.True(t, isAccepted())

	b.findings.LiveAuth = new(false)
	require.False(t, isAccepted(), "with a quorum, the control plane can be created again")
}

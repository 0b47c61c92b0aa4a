package chart

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestThePlatformCanAssignTheControllersUser(t *testing.T) {
	require.EqualValues(t, 65532, *deployment(t, "").Spec.Template.Spec.SecurityContext.RunAsUser)
	context := deployment(t, "podSecurityContext: {runAsNonRoot: true}").Spec.Template.Spec.SecurityContext
	require.Nil(t, context.RunAsUser)
	require.Nil(t, context.FSGroup)
	require.EqualValues(t, "RuntimeDefault", context.SeccompProfile.Type)
}

package observed

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestKamajiIsSuspectedOnlyOnceAScaleDownIsLate(t *testing.T) {
	scaling := ControlPlane{Name: "a/prod", Deployed: 2, Servers: 2}
	require.NotContains(t, scaling.WhyNotStopped(time.Second), "check that it runs")
	require.Contains(t, scaling.WhyNotStopped(time.Minute), "check that it runs")
}

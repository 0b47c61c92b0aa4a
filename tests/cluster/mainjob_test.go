package cluster

import "testing"

// TestMainJob installs the chart with default values, runs a control plane on its DataStore, and restores it with both methods.
func TestMainJob(t *testing.T) {
	c := connectParallel(t)
	c.needKamaji(t)
	tn := c.install(t, nil)
	controlPlane := tn.startControlPlane()
	for _, options := range []map[string]any{{"method": "Replace"}, {"method": "Live"}} {
		backup := tn.backUpThenChange(controlPlane)
		tn.awaitVerified(backup)
		tn.mustSucceed(tn.restore(backup, options))
		tn.checkData(controlPlane, true)
		tn.awaitHealthy()
	}
}

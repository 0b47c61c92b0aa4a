package cluster

import "testing"

// TestMainJob installs the chart with default values, runs a control plane on its DataStore, and restores it with both methods.
func TestMainJob(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	tn := c.install(t, nil)
	plane := tn.startControlPlane()
	for _, options := range []map[string]any{{"method": "Replace"}, {"method": "Live"}} {
		backup := tn.backUpThenChange(plane)
		tn.awaitVerified(backup)
		tn.mustSucceed(tn.restore(backup, options))
		tn.checkData(plane, true)
		tn.awaitHealthy()
	}
}

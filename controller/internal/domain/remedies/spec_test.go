package remedies

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestNoRemedyForAnOwnEtcdNamesAChartValue(t *testing.T) {
	for _, table := range []Table{Job, Restore, Recovery, Store, Backup, Plan, ChangeLog, Request, Cluster} {
		for reason, remedy := range table {
			assert.NotContains(t, remedy.For(anyOwnEtcd).Text, "chart value", reason)
		}
	}
}

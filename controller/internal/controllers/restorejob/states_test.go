package restorejob

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

func TestStatesPageListsTheTable(t *testing.T) {
	page := tabletest.Page(t, Table)
	for _, c := range decideCases() {
		if d := Decide(c.observed); d.Reason != "" && !strings.HasPrefix(c.rule, "RefuseO") && !strings.HasPrefix(c.rule, "RefuseS") {
			require.Contains(t, page, d.Reason, "STATES.md does not name the reason of rule %s", c.rule)
		}
	}
}

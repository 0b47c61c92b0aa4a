package impact

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

func TestLiveStandsInForAReplaceOnlyIfAllKeysBelongToControlPlanes(t *testing.T) {
	type input struct {
		*afterBackup
		facts database.Facts
		live  report.Live
	}
	cases := map[string]struct {
		change func(*input)
		want   bool
	}{
		"only control planes":       {change: func(*input) {}, want: true},
		"a deleted control plane":   {change: func(i *input) { i.facts.Roots["b"] = 1 }, want: true},
		"another program":           {change: func(i *input) { i.facts.Roots["app"] = 1 }},
		"a key without a root":      {change: func(i *input) { i.facts.RootlessKeys = true }},
		"a newer program":           {change: func(i *input) { i.facts.Difference.Vanish.Prefixes["/app"] = 1 }},
		"a newer control plane":     {change: func(i *input) { i.add("c", "here") }},
		"a recreated control plane": {change: func(i *input) { i.all[0].UID = "new" }},
		"no control plane is left":  {change: func(i *input) { i.all = nil }},
		"etcd is down":              {change: func(i *input) { i.live.Error = "no member responds" }},
		"a live restore":            {change: func(i *input) { i.cp.Prefix = checkpoint.RootPrefix }},
	}
	for name, c := range cases {
		i := input{afterBackup: newAfterBackup()}
		i.add("a", "here").UID = "old"
		i.facts = database.Facts{Roots: map[string]int64{"a": 1}, Kubernetes: []string{"a", "b"}}
		i.facts.Difference = &database.Difference{Vanish: database.Change{Prefixes: map[string]int64{"/a/pods": 1}}}
		c.change(&i)
		i.findings = *report.NewFindings(i.facts, i.live)

		require.Equal(t, c.want, i.survey().LiveCanStandIn(), name)
	}
}

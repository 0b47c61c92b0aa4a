package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestTheReportNamesTheSelectionAndItsNeeds(t *testing.T) {
	cp := &checkpoint.Checkpoint{Findings: &checkpoint.Findings{Scope: &checkpoint.Scope{UnlistedNeeds: 3, Needs: []checkpoint.Need{
		{Type: checkpoint.NeedOwner, Name: "Tenant acme", UID: "7", State: checkpoint.NeedMissing, NeededBy: "configmaps shop/a", Others: 2},
	}}}}
	cp.Selection = checkpoint.Selection{OnlyNamespaces: []string{"shop"}, OnlyResources: []string{"cm"}, AddOnly: true}
	text := Report{Scope: ScopeOf(cp)}.Text()
	require.Contains(t, text, "Selection: cm in namespace shop, only where they are missing\n")
	require.Contains(t, text, "  Missing     Owner Tenant acme (7), for configmaps shop/a and 2 others\n  3 others\n")
}

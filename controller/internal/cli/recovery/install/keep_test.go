package install

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAKeepValueThatTheChartWouldRefuseIsDropped(t *testing.T) {
	for gitOps, want := range map[string]any{
		`{"enabled":true,"deletionPolicy":"Delete"}`:  nil,
		`{"enabled":true,"deletionPolicy":"Keep"}`:    true,
		`{"enabled":false,"deletionPolicy":"Delete"}`: true,
	} {
		values, err := Planner{}.valuesFor(Request{}, []byte(`{"keepOnUninstall":true,"gitops":`+gitOps+`}`))
		require.NoError(t, err)
		require.Equal(t, want, values["keepOnUninstall"], gitOps)
	}
}

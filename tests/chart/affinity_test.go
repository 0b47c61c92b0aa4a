package chart

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARequiredAntiAffinityDoesNotSelectSnapshots(t *testing.T) {
	const key = "etcd-operator.cozystack.io/cluster"
	const narrowed = `(?s)requiredDuringScheduling.*app.kubernetes.io/name: etcd.*topologyKey: rack`
	for selector, wantNarrowed := range map[string]bool{
		"{matchLabels: {" + key + ": etcd}}":                               true,
		"{matchExpressions: [{key: " + key + ", operator: Exists}]}":       true,
		"{matchExpressions: [{key: " + key + ", operator: DoesNotExist}]}": false,
		"{matchLabels: {" + key + ": etcd, team: a}}":                      false,
		"{matchLabels: {app: database}}":                                   false,
		"null":                                                             false,
	} {
		release, err := Render(Request{Values: "affinity: {podAntiAffinity: " +
			"{requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack, labelSelector: " + selector + "}]}}"})
		require.NoError(t, err, selector)
		if wantNarrowed {
			require.Regexp(t, narrowed, release.Manifest, selector)
		} else {
			require.NotRegexp(t, narrowed, release.Manifest, selector)
		}
	}
}

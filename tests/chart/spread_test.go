package chart

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// An invalid constraint from the platform neither blocks a tenant's upgrade nor ends up in a Pod that the API server would reject.
func TestInvalidSpreadConstraintsAreOmitted(t *testing.T) {
	const good = "{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule}"
	const list = "topologySpreadConstraints: "
	for configured, want := range map[string]int{
		"":                                    0,
		"{}":                                  -1,
		list + "[]":                           0,
		list + "[" + good + "]":               1,
		list + "[" + good + ", " + good + "]": -2, // one constraint, and a note about the duplicate
		"x":                                   -1,
		"a: [b":                               -1,
		"[" + good + "]":                      -1,
		list + "soft":                         -1,
		list + "{a: " + good + "}":            -1,
		list + "[a, {maxSkew: 0, topologyKey: zone, whenUnsatisfiable: DoNotSchedule}]":                                      -1,
		list + "[{maxSkew: 1, whenUnsatisfiable: DoNotSchedule}]":                                                            -1,
		list + "[{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: Never}]":                                                 -1,
		list + "[{minDomains: 2, nodeTaintsPolicy: Honor, maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule}]": 1,
		list + "[{minDomains: null, maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway}]":                      1,
		list + "[{minDomains: 2, maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway}]":                         -1,
		list + "[{nodeAffinityPolicy: Maybe, maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule}]":              -1,
	} {
		request := Request{Values: "_cluster: {scheduling: {globalAppTopologySpreadConstraints: '" + configured + "'}}"}
		objects, err := Objects(request)
		require.NoError(t, err, configured)
		got, _, err := unstructured.NestedSlice(find(t, objects, "EtcdCluster", "etcd").Object, "spec", "topologySpreadConstraints")
		require.NoError(t, err)
		require.Len(t, got, max(want, -want-1), configured)
		rendered, err := Render(request)
		require.NoError(t, err)
		require.Equal(t, want < 0, strings.Contains(rendered.Info.Notes, "globalAppTopologySpreadConstraints contains an invalid"), configured)
	}
	for _, values := range []string{
		"_cluster: {scheduling: null}", "_cluster: {scheduling: soft}", "_cluster: {scheduling: {globalAppTopologySpreadConstraints: null}}",
		"_cluster: {scheduling: {globalAppTopologySpreadConstraints: {a: 1}}}",
	} {
		_, err := Render(Request{Values: values})
		require.NoError(t, err, values)
	}
}

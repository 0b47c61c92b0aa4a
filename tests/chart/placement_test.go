package chart

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func TestTheChartSetsEachFieldOfThePlacement(t *testing.T) {
	objects, err := Objects(Request{Values: `
tolerations: [{key: pool, value: etcd}, {operator: Exists, effect: NoExecute, tolerationSeconds: 60}]
imagePullSecrets: [{name: registry}]
_cluster: {scheduling: {globalAppTopologySpreadConstraints:
  'topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule}]'}}
`})
	require.NoError(t, err)
	spec, _, err := unstructured.NestedMap(find(t, objects, "EtcdCluster", "etcd").Object, "spec")
	require.NoError(t, err)

	for field := range reflect.TypeFor[etcdv1alpha2.Placement]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		require.NotEmpty(t, spec[name], "no value sets spec.%s", name)
	}
}

func TestATolerationThatNoPodMayHaveIsRefused(t *testing.T) {
	for _, toleration := range []string{
		"{value: etcd}", "{key: a, operator: Exists, value: b}", "{key: a, effect: Never}", "{key: a, tolerationSeconds: 1}",
	} {
		_, err := Render(Request{Values: "tolerations: [" + toleration + "]"})
		require.ErrorContains(t, err, "/tolerations/0", toleration)
	}
}

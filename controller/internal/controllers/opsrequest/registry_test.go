package opsrequest

import (
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"
)

// The CRD accepts exactly the types that have a handler.
func TestEveryTypeHasAHandler(t *testing.T) {
	raw, err := os.ReadFile("../../../../charts/etcd-controller/files/crds/ops.cozy-etcd.io_etcdopsrequests.yaml")
	require.NoError(t, err)
	crd := &apiextensionsv1.CustomResourceDefinition{}
	require.NoError(t, yaml.Unmarshal(raw, crd))
	var types []string
	for _, v := range crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"].Properties["type"].Enum {
		types = append(types, string(v.Raw[1:len(v.Raw)-1]))
	}
	var registered []string
	for opType := range maps.Keys(handlers) {
		registered = append(registered, string(opType))
	}
	slices.Sort(registered)
	slices.Sort(types)
	require.Equal(t, types, registered)
}

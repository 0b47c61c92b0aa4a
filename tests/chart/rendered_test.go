package chart

import (
	"encoding/json"
	"sort"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Existing clusters depend on these names. The chart adds no PodDisruptionBudget besides the operator's, and no autoscaler.
func TestRenderedSet(t *testing.T) {
	objects, err := Objects(Request{})
	require.NoError(t, err)
	var got []string
	for _, object := range objects {
		got = append(got, object.GetKind()+"/"+object.GetName())
		namespace := "tenant-a"
		if object.GetKind() == "DataStore" || strings.HasPrefix(object.GetKind(), "ValidatingAdmissionPolicy") {
			namespace = ""
		}
		require.Equal(t, namespace, object.GetNamespace(), object.GetName())
	}
	sort.Strings(got)
	require.Equal(t, []string{
		"Certificate/etcd-ca", "Certificate/etcd-client", "Certificate/etcd-peer", "Certificate/etcd-peer-ca", "Certificate/etcd-server",
		"DataStore/tenant-a", "EtcdCluster/etcd",
		"Issuer/etcd-issuer", "Issuer/etcd-peer-issuer", "Issuer/etcd-selfsigning-issuer",
		"Service/etcd-headless", "Service/etcd-voters",
		"ValidatingAdmissionPolicy/etcd-members.tenant-a.cozy-etcd.io", "ValidatingAdmissionPolicyBinding/etcd-members.tenant-a.cozy-etcd.io",
	}, got)
}

// A size reaches a template in different Go types, depending on its source: a values file, --set, a HelmRelease or another program.
func TestSizeInAnyGoType(t *testing.T) {
	const ten = "10737418240 8589934592"
	for _, c := range []struct {
		size any
		want string
	}{
		{float64(10737418240), ten}, {int64(10737418240), ten}, {10737418240, ten}, {uint64(10737418240), ten},
		{json.Number("10737418240"), ten}, {"10737418240", ten},
		{5e9, "5000000000 4005395224"}, {int32(2000000000), "2000000000 1239770224"}, {1610612736.5, "1.6106127365e+09 880803840"},
	} {
		got, err := probe(`{{ include "etcd.quantity.text" .Values.size }} {{ include "etcd.quota.derived" . }}`, map[string]any{"size": c.size})
		require.NoError(t, err)
		require.Equal(t, c.want, got, "%T", c.size)
	}
}

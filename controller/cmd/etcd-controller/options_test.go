package main

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
)

func TestParseNamespacedName(t *testing.T) {
	var got types.NamespacedName
	require.NoError(t, parseNamespacedName(&got)("cozy-etcd-operator/etcd-operator"))
	require.Equal(t, types.NamespacedName{Namespace: "cozy-etcd-operator", Name: "etcd-operator"}, got)
	for _, bad := range []string{"x", "/x", "x/", "a/b/c"} {
		require.ErrorContains(t, parseNamespacedName(&got)(bad), bad)
	}
	require.NoError(t, parseNamespacedName(&got)(""))
	require.Empty(t, got)
}

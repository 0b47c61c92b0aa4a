package selection

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

func TestAnEncryptedHelmReleaseReturnsWithTheCommandThatRepairsIt(t *testing.T) {
	warningsFor := func(deleted Stored) string {
		snapshot := Encode(t, false, Objects{Namespace("shop"), deleted})
		found := run(t, checkpoint.Selection{Undelete: theShop, AddOnly: true}, snapshot, Keys{}, maxMemory)
		return strings.Join(found.Warnings, "\n")
	}

	assert.Regexp(t, "helm rollback .*: secrets shop/sh.helm.release.v1.shop.v1",
		warningsFor(HelmRelease("uninstalling").Encrypted()))
	assert.NotContains(t, warningsFor(HelmRelease("deployed")), "helm")
	assert.NotContains(t, warningsFor(ConfigMap("shop/settings", "").Encrypted()), "helm")
}

func TestAnEncryptedNamespaceReturnsWithAWarning(t *testing.T) {
	warningsFor := func(then Stored, now ...Stored) string {
		snapshot, live := Encode(t, false, Objects{then}), Encode(t, false, now)
		found, err := InspectReplace(Prefix, snapshot.Range(nil, nil), live.Range(nil, nil), func(keyspace.Entry) {})
		assert.NoError(t, err)
		return strings.Join(found.Warnings, "\n")
	}
	shop := Namespace("shop")

	assert.Regexp(t, "may be Terminating in the snapshot.*: namespaces shop",
		warningsFor(shop.Terminating().Encrypted()))
	assert.NotContains(t, warningsFor(shop.Encrypted(), shop.Encrypted()), "Terminating")
	assert.NotContains(t, warningsFor(shop), "Terminating")
}

package selection

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestAnEncryptedHelmReleaseReturnsWithTheCommandThatRepairsIt(t *testing.T) {
	warningsFor := func(deleted stored) string {
		snapshot := encode(t, false, objects{namespace("shop"), deleted})
		found := run(t, checkpoint.Selection{Undelete: theShop, AddOnly: true}, snapshot, keys{}, maxMemory)
		return strings.Join(found.Warnings, "\n")
	}

	assert.Regexp(t, "helm rollback .*: secrets shop/sh.helm.release.v1.shop.v1",
		warningsFor(helmRelease("uninstalling").encrypted()))
	assert.NotContains(t, warningsFor(helmRelease("deployed")), "helm")
	assert.NotContains(t, warningsFor(configMap("shop/settings", "").encrypted()), "helm")
}

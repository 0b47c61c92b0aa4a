package version

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLinkerWinsOverBuildInfo(t *testing.T) {
	module := func(version string) *debug.BuildInfo { return &debug.BuildInfo{Main: debug.Module{Version: version}} }
	assert.Equal(t, "v1.2.3", choose("v1.2.3", module("v1.0.0")))
	assert.Equal(t, "v1.0.0", choose("", module("v1.0.0")))
	for _, info := range []*debug.BuildInfo{nil, module(""), module("(devel)")} {
		assert.Equal(t, "v0.0.0-dev", choose("", info))
	}
}

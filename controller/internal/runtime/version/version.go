// Package version reports the version of the running program.
package version

import "runtime/debug"

// stamped is set by the linker, to the output of hack/version.sh.
var stamped string

// String returns the version, such as v1.2.3. The version that make took from Git comes first, and the version that go
// install recorded comes second. Without either, it returns v0.0.0-dev.
func String() string {
	info, _ := debug.ReadBuildInfo()
	return choose(stamped, info)
}

func choose(linked string, info *debug.BuildInfo) string {
	if linked != "" {
		return linked
	}
	recorded := info != nil && info.Main.Version != "" && info.Main.Version != "(devel)"
	if recorded {
		return info.Main.Version
	}
	return "v0.0.0-dev"
}

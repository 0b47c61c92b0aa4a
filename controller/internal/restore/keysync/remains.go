package keysync

import (
	"bytes"
	"slices"
)

// ShowsWholeControlPlane reports whether a key, without its control plane's prefix, cannot be among the remains of a
// deletion. It applies the test of hasWholeControlPlane to one key.
func ShowsWholeControlPlane(relativeKey []byte) bool {
	if name, found := bytes.CutPrefix(relativeKey, []byte("configmaps/kube-system/")); found {
		return !slices.Contains(republishedConfigMaps, string(name))
	}
	return string(relativeKey) == adminRole
}

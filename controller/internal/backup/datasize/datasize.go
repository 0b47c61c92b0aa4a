// Package datasize records how much of a Backup's data belongs to each control plane. Verification reads the whole snapshot anyway, while
// a running etcd can tell only by sending every value.
package datasize

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
)

// The limits of the annotation. Tenants choose their keys, and the controller caches the annotations of all Backups.
const (
	maxRoots     = 32
	maxRootBytes = 128
)

// Sizes are the bytes of live keys and values, without history.
type Sizes struct {
	Total int64 `json:"total"`
	// Roots has the largest first segments of keys. A control plane's is its dataStoreSchema.
	Roots map[string]int64 `json:"roots,omitempty"`
}

// Annotation returns the value of AnnotationDataBytes for a snapshot.
func Annotation(facts database.Facts) string {
	roots := slices.SortedFunc(maps.Keys(facts.RootBytes), func(a, b string) int {
		return cmp.Or(cmp.Compare(facts.RootBytes[b], facts.RootBytes[a]), cmp.Compare(a, b))
	})
	s := Sizes{Total: facts.Keys.Bytes, Roots: map[string]int64{}}
	for _, root := range roots {
		if encoded, _ := json.Marshal(root); len(encoded) <= maxRootBytes && len(s.Roots) < maxRoots {
			s.Roots[root] = facts.RootBytes[root]
		}
	}
	encoded, _ := json.Marshal(s) // strings and integers always encode
	return string(encoded)
}

// Parse reads the annotation. It reports false if that is missing or invalid.
func Parse(annotation string) (Sizes, bool) {
	var s Sizes
	impossible := func(bytes int64) bool { return bytes < 0 || bytes > s.Total }
	if json.Unmarshal([]byte(annotation), &s) != nil || s.Total < 0 || slices.ContainsFunc(slices.Collect(maps.Values(s.Roots)), impossible) {
		return Sizes{}, false
	}
	return s, true
}

package timeline

import (
	"maps"
	"reflect"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/manifest"
)

// bookkeepingFields change along with other fields, so they say nothing about a change.
var bookkeepingFields = []string{"metadata.managedFields", "metadata.generation", "metadata.resourceVersion"}

// changedFields returns the paths that differ between two values of an object, at most two levels deep. If either value
// is nil, nothing is known, and the result is empty.
func changedFields(before, after *manifest.Object) (paths []string) {
	if before == nil || after == nil {
		return nil
	}

	for _, field := range changedKeys(before.Object, after.Object) {
		oldMap, wasMap := before.Object[field].(map[string]any)
		newMap, isMap := after.Object[field].(map[string]any)
		if !wasMap || !isMap {
			paths = append(paths, field)
			continue
		}
		for _, key := range changedKeys(oldMap, newMap) {
			paths = append(paths, field+"."+key)
		}
	}
	return slices.DeleteFunc(paths, func(path string) bool { return slices.Contains(bookkeepingFields, path) })
}

// changedKeys returns the sorted keys whose values differ between two maps.
func changedKeys(before, after map[string]any) []string {
	keys := slices.Collect(maps.Keys(before))
	keys = slices.AppendSeq(keys, maps.Keys(after))
	slices.Sort(keys)
	keys = slices.Compact(keys)
	return slices.DeleteFunc(keys, func(key string) bool { return reflect.DeepEqual(before[key], after[key]) })
}

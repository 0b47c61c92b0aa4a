package clusterspec

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// addedFields are the paths, in FieldsV1 notation, of what a restore adds to the captured cluster and therefore owns.
var addedFields = [][]string{
	{"f:spec", "f:bootstrap"},
	{"f:metadata", "f:annotations", "f:" + backupsv1alpha1.AnnotationRestoredBy},
	{"f:metadata", "f:annotations", "f:" + backupsv1alpha1.AnnotationRestored},
	{"f:metadata", "f:annotations", "f:" + backupsv1alpha1.AnnotationRestoredLineage},
}

// DesiredManagedFields returns the managed fields that a recreated cluster should have: the previous managers own what
// they owned before, and the restore owns only what it added. Without this correction the restore would own all fields,
// as the creator of the object. A server-side apply of the chart could then never remove a field.
//
// Entries of subresources, and of managers that appeared after the recreation, are unchanged.
func DesiredManagedFields(live *unstructured.Unstructured, cp *checkpoint.Checkpoint) []metav1.ManagedFieldsEntry {
	var desired []metav1.ManagedFieldsEntry

	// The previous managers get their entries back from the captured cluster.
	captured := &unstructured.Unstructured{Object: cp.Cluster}
	takenFromCapture := map[string]bool{}
	for _, entry := range captured.GetManagedFields() {
		if entry.Subresource != "" || entry.Manager == backupsv1alpha1.RestoreFieldManager {
			continue
		}
		takenFromCapture[entryKey(entry)] = true
		desired = append(desired, editFields(entry, removeAddedFields))
	}

	// The restore's own entry shrinks to what the restore has added.
	ownFields := slices.Clone(addedFields)
	if DeadlineRaised(live, cp) {
		ownFields = append(ownFields, []string{"f:spec", "f:progressDeadlineSeconds"})
	}
	keepOwnFields := func(fields map[string]any) { keepOnly(fields, ownFields) }
	for _, entry := range live.GetManagedFields() {
		switch {
		case entry.Subresource == "" && entry.Manager == backupsv1alpha1.RestoreFieldManager:
			desired = append(desired, editFields(entry, keepOwnFields))
		case !takenFromCapture[entryKey(entry)]:
			desired = append(desired, entry)
		}
	}
	return desired
}

// HasDesiredManagedFields reports whether a recreated cluster has the DesiredManagedFields. It ignores their
// timestamps, which the API server sets.
func HasDesiredManagedFields(live *unstructured.Unstructured, cp *checkpoint.Checkpoint) bool {
	return reflect.DeepEqual(FieldSets(live.GetManagedFields()), FieldSets(DesiredManagedFields(live, cp)))
}

// entryKey identifies an entry among the managed fields of an object.
func entryKey(entry metav1.ManagedFieldsEntry) string {
	return string(entry.Operation) + " " + entry.Manager + " " + entry.APIVersion + " " + entry.Subresource
}

// FieldSets returns the fields of each manager, without timestamps and order.
func FieldSets(entries []metav1.ManagedFieldsEntry) map[string]any {
	sets := map[string]any{}
	for _, entry := range entries {
		if fields := DecodeFields(entry); len(fields) > 0 {
			sets[entryKey(entry)] = fields
		}
	}
	return sets
}

// DecodeFields returns the fields of an entry as a tree, or nil if they are missing or invalid.
func DecodeFields(entry metav1.ManagedFieldsEntry) map[string]any {
	if entry.FieldsV1 == nil {
		return nil
	}
	var fields map[string]any
	if json.Unmarshal(entry.FieldsV1.GetRawBytes(), &fields) != nil {
		return nil
	}
	return fields
}

// editFields returns an entry whose fields were changed by edit. An entry with invalid fields is returned unchanged.
func editFields(entry metav1.ManagedFieldsEntry, edit func(map[string]any)) metav1.ManagedFieldsEntry {
	fields := DecodeFields(entry)
	if fields == nil {
		return entry
	}
	edit(fields)

	stored, err := encodeFields(fields)
	if err != nil {
		return entry
	}
	entry.FieldsV1 = metav1.NewFieldsV1(string(stored))
	return entry
}

// encodeFields returns a tree of fields in the form that the API server stores, which has {} in place of {".":{}}.
func encodeFields(fields map[string]any) ([]byte, error) {
	raw, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	var set fieldpath.Set
	if err := set.FromJSON(bytes.NewReader(raw)); err != nil {
		return nil, err
	}
	return set.ToJSON()
}

func removeAddedFields(fields map[string]any) {
	for _, path := range addedFields {
		unstructured.RemoveNestedField(fields, path...)
	}
}

// keepOnly removes all fields but those at or below the given paths.
func keepOnly(fields map[string]any, paths [][]string) {
	all := maps.Clone(fields)
	clear(fields)
	for _, path := range paths {
		if value, found, _ := unstructured.NestedFieldNoCopy(all, path...); found {
			// This cannot fail, because no path is a prefix of another.
			_ = unstructured.SetNestedField(fields, value, path...)
		}
	}
}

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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// addedFields are the paths, in FieldsV1 notation, of what a restore adds to the captured cluster and therefore owns.
var addedFields = [][]string{
	{"f:spec", "f:bootstrap"},
	{"f:metadata", "f:annotations", "f:" + backupsv1alpha1.AnnotationRestoredBy},
	{"f:metadata", "f:annotations", "f:" + backupsv1alpha1.AnnotationRestored},
	{"f:metadata", "f:annotations", "f:" + backupsv1alpha1.AnnotationRestoredLineage},
}

// DesiredManagedFields returns the managed fields that a recreated cluster should have: the previous managers own what they owned
// before, and the restore owns only what it added. The creator of an object owns all of it, which would keep a server-side apply of
// the chart from ever removing a field.
//
// Entries of subresources, and of managers that appeared after the recreation, are unchanged.
func DesiredManagedFields(live *unstructured.Unstructured, cp *checkpoint.Checkpoint) []metav1.ManagedFieldsEntry {
	captured := (&unstructured.Unstructured{Object: cp.Cluster}).GetManagedFields()
	var desired []metav1.ManagedFieldsEntry
	restored := map[string]bool{}
	for _, entry := range captured {
		if entry.Subresource != "" || entry.Manager == fieldmanager.Restore {
			continue
		}
		restored[fieldsKey(entry)] = true
		desired = append(desired, mapFields(entry, func(fields map[string]any) {
			for _, ours := range addedFields {
				unstructured.RemoveNestedField(fields, ours...)
			}
		}))
	}
	keep := slices.Clone(addedFields)
	if DeadlineRaised(live, cp) {
		keep = append(keep, []string{"f:spec", "f:progressDeadlineSeconds"})
	}
	for _, entry := range live.GetManagedFields() {
		switch {
		case entry.Subresource == "" && entry.Manager == fieldmanager.Restore:
			desired = append(desired, mapFields(entry, func(fields map[string]any) { keepOnly(fields, keep) }))
		case !restored[fieldsKey(entry)]:
			desired = append(desired, entry)
		}
	}
	return desired
}

// HasDesiredManagedFields compares the managed fields without their timestamps, which the API server sets.
func HasDesiredManagedFields(live *unstructured.Unstructured, cp *checkpoint.Checkpoint) bool {
	return reflect.DeepEqual(FieldSets(live.GetManagedFields()), FieldSets(DesiredManagedFields(live, cp)))
}

func fieldsKey(e metav1.ManagedFieldsEntry) string {
	return string(e.Operation) + " " + e.Manager + " " + e.APIVersion + " " + e.Subresource
}

// FieldSets returns the fields of each manager, without timestamps and order.
func FieldSets(entries []metav1.ManagedFieldsEntry) map[string]any {
	sets := map[string]any{}
	for _, e := range entries {
		if fields := DecodeFields(e); len(fields) > 0 {
			sets[fieldsKey(e)] = fields
		}
	}
	return sets
}

// DecodeFields returns the fields of an entry as a tree, or nil if they are invalid.
func DecodeFields(e metav1.ManagedFieldsEntry) map[string]any {
	var fields map[string]any
	if e.FieldsV1 == nil || json.Unmarshal(e.FieldsV1.GetRawBytes(), &fields) != nil {
		return nil
	}
	return fields
}

// mapFields edits an entry and returns it in the form that the API server stores, which has {} in place of {".":{}}.
func mapFields(e metav1.ManagedFieldsEntry, change func(map[string]any)) metav1.ManagedFieldsEntry {
	fields := DecodeFields(e)
	if fields == nil {
		return e
	}
	change(fields)
	var set fieldpath.Set
	if raw, err := json.Marshal(fields); err != nil || set.FromJSON(bytes.NewReader(raw)) != nil {
		return e
	}
	if raw, err := set.ToJSON(); err == nil {
		e.FieldsV1 = metav1.NewFieldsV1(string(raw))
	}
	return e
}

// keepOnly removes all fields but those at or below the given paths.
func keepOnly(fields map[string]any, paths [][]string) {
	all := maps.Clone(fields)
	clear(fields)
	for _, path := range paths {
		if value, found, _ := unstructured.NestedFieldNoCopy(all, path...); found {
			_ = unstructured.SetNestedField(fields, value, path...) // cannot fail: no path is a prefix of another
		}
	}
}

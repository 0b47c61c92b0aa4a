package importer

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

// Skip is an object in the bucket that the import skips.
type Skip struct {
	Key    string `json:"key"`
	Reason string `json:"reason"`
}

const otherLineage = "belongs to another lineage than --lineage"

func (v *Inventory) skip(key, reason string) {
	v.Skipped = append(v.Skipped, Skip{Key: key, Reason: reason})
}

func newestFirst(a, b *Item) int {
	return cmp.Or(b.TakenAt.Compare(a.TakenAt), cmp.Compare(a.Key, b.Key))
}

// limitWithoutManifest applies Newest to the snapshots without a manifest before they are opened. Their lineage is unknown anyway.
func (v *Inventory) limitWithoutManifest(items []*Item) []*Item {
	counts := map[string]int{}
	return v.filter(items, func(item *Item) string {
		if item.hasManifest() {
			return ""
		}
		return v.count(counts, path.Dir(item.Key))
	})
}

// choose applies Namespace, Lineage and Newest. A refused snapshot is reported, and does not count as one of the newest.
func (v *Inventory) choose(items []*Item) []*Item {
	counts := map[string]int{}
	return v.filter(items, func(item *Item) string {
		switch {
		case v.Namespace != "" && item.Namespace != "" && item.Namespace != v.Namespace:
			return "belongs to another namespace than --tenant"
		case item.Outcome == Refused:
			return ""
		case v.Lineage != "" && !lineage.Matches(v.Lineage, item.Lineage):
			return otherLineage
		case !item.Usable() && v.KeepFlawed:
			return ""
		case v.Newest > 0 && item.SafetyFor != "":
			return "safety snapshot of a restore; omit --newest to import it"
		case v.Newest > 0 && !item.Usable():
			return "contains only half-restored control planes; omit --newest to import it"
		}
		return v.count(counts, strings.Join([]string{item.Namespace, item.Application, item.Lineage}, "/"))
	})
}

// count adds a snapshot to its group. It returns a reason to skip it if the group is full.
func (v *Inventory) count(counts map[string]int, group string) string {
	if counts[group]++; v.Newest > 0 && counts[group] > v.Newest {
		return fmt.Sprintf("not among the --newest %d of its lineage", v.Newest)
	}
	return ""
}

// filter visits the items from the newest to the oldest, and skips those for which it gets a reason.
func (v *Inventory) filter(items []*Item, reasonToSkip func(*Item) string) []*Item {
	var kept []*Item
	for _, item := range slices.SortedFunc(slices.Values(items), newestFirst) {
		if reason := reasonToSkip(item); reason != "" {
			v.skip(item.Key, reason)
		} else {
			kept = append(kept, item)
		}
	}
	return kept
}

package importer

import (
	"fmt"
	"path"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

// Skip is an object in the bucket that the import skips.
type Skip struct {
	Key    string `json:"key"`
	Reason string `json:"reason"`
}

// noReasonToSkip means that an item is kept.
const noReasonToSkip = ""

const otherLineage = "belongs to another lineage than --lineage"

func (inv *Inventory) skip(key, reason string) {
	inv.Skipped = append(inv.Skipped, Skip{Key: key, Reason: reason})
}

// setAsideControlPlanes moves the snapshots of one control plane to SetAside, and returns the others.
func (inv *Inventory) setAsideControlPlanes(items []*Item) (whole []*Item) {
	var aside []*Item
	for _, item := range items {
		if item.ofOneControlPlane() {
			aside = append(aside, item)
		} else {
			whole = append(whole, item)
		}
	}
	inv.SetAside = inv.applySelection(aside)
	return whole
}

// limitWithoutManifest applies Newest to the snapshots without a manifest, folder by folder, before they are opened.
// Opening them would not show their lineage anyway.
func (inv *Inventory) limitWithoutManifest(items []*Item) []*Item {
	countByFolder := map[string]int{}
	return inv.filterNewestFirst(items, func(item *Item) string {
		if item.hasManifest() || item.ofOneControlPlane() {
			return noReasonToSkip
		}
		return inv.countTowardsNewest(countByFolder, path.Dir(item.Key))
	})
}

// applySelection returns the items that the Inventory's Namespace, Lineage and Newest select. A refused snapshot is
// kept, so that it is reported, and does not count as one of the newest.
func (inv *Inventory) applySelection(items []*Item) []*Item {
	countByLineage := map[string]int{}
	return inv.filterNewestFirst(items, func(item *Item) string {
		if inv.ofOtherNamespace(item) {
			return "belongs to another namespace than --tenant"
		}
		if item.Outcome == Refused {
			return noReasonToSkip
		}
		if !inv.selectsLineage(item.Lineage) {
			return otherLineage
		}

		flawed := !item.Usable()
		limited := inv.Newest > 0
		switch {
		case flawed && inv.KeepFlawed:
			return noReasonToSkip
		case limited && item.SafetyFor != "":
			return "safety snapshot of a restore; omit --newest to import it"
		case limited && item.IsFromFile():
			return "imported from a file; omit --newest to import it"
		case limited && flawed:
			return "contains only half-restored control planes; omit --newest to import it"
		}
		group := strings.Join([]string{item.Namespace, item.Application, item.Lineage}, "/")
		return inv.countTowardsNewest(countByLineage, group)
	})
}

// ofOtherNamespace reports whether an item is known to belong to a namespace that is not selected.
func (inv *Inventory) ofOtherNamespace(item *Item) bool {
	if inv.Namespace == "" || item.Namespace == "" {
		return false
	}
	return item.Namespace != inv.Namespace
}

func (inv *Inventory) selectsLineage(id string) bool {
	return inv.Lineage == "" || lineage.Matches(inv.Lineage, id)
}

// countTowardsNewest counts a snapshot in its group. It returns a reason to skip the snapshot if the group was already
// full, and otherwise noReasonToSkip.
func (inv *Inventory) countTowardsNewest(counts map[string]int, group string) string {
	counts[group]++
	if inv.Newest > 0 && counts[group] > inv.Newest {
		return fmt.Sprintf("not among the --newest %d of its lineage", inv.Newest)
	}
	return noReasonToSkip
}

// filterNewestFirst calls reasonToSkip for each item, from the newest to the oldest. It notes the items with a reason
// as skipped, and returns the others.
func (inv *Inventory) filterNewestFirst(items []*Item, reasonToSkip func(*Item) string) []*Item {
	var kept []*Item
	for _, item := range sortedNewestFirst(items) {
		if reason := reasonToSkip(item); reason != noReasonToSkip {
			inv.skip(item.Key, reason)
			continue
		}
		kept = append(kept, item)
	}
	return kept
}

package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// maxPrefixes limits each list of prefixes.
	maxPrefixes = 100
	// maxRoots limits the list of roots in the checkpoint.
	maxRoots = 500
	// maxName is the length of the longest name of a Kubernetes object.
	maxName = 253
)

// NewFindings reduces the facts of a snapshot to what the report needs.
func NewFindings(facts database.Facts, live Live) *checkpoint.Findings {
	findings := &checkpoint.Findings{
		DatabaseBytes: facts.Keys.Bytes,
		LiveMember:    live.Member,
		LiveRevision:  live.Revision,
		LiveKeys:      live.Keys,
		LiveError:     live.Error,
		MoreRoots:     facts.MoreRoots,
		RootlessKeys:  facts.RootlessKeys,
	}

	wasCompared := facts.Difference != nil && live.Error == ""
	if wasCompared {
		findings.Deleted = countByLargestPrefixes(facts.Difference.Vanish)
		findings.Created = countByLargestPrefixes(facts.Difference.Appear)
	}

	for _, root := range slices.Sorted(maps.Keys(facts.Roots)) {
		if len(root) > maxName || len(findings.Roots) == maxRoots {
			findings.MoreRoots = true
			continue
		}
		findings.Roots = append(findings.Roots, root)
		if !slices.Contains(facts.Kubernetes, root) {
			findings.OtherRoots = append(findings.OtherRoots, root)
		}
	}
	return findings
}

// LeaveOutPurged counts the created keys again, without those that a Replace deletes after it has restored them.
func LeaveOutPurged(findings *checkpoint.Findings, facts database.Facts) {
	if findings.Created == nil || len(findings.Purge) == 0 {
		return
	}
	staying := database.Change{Prefixes: map[string]int64{}}
	for prefix, keys := range facts.Difference.Appear.Prefixes {
		covers := func(purged checkpoint.DeletedControlPlane) bool { return strings.HasPrefix(prefix, purged.Prefix) }
		if !slices.ContainsFunc(findings.Purge, covers) {
			staying.Keys += keys
			staying.Prefixes[prefix] = keys
		}
	}
	findings.Created = countByLargestPrefixes(staying)
}

// countByLargestPrefixes lists the prefixes with the most keys. The keys of the other prefixes, and the keys without a
// prefix, count as unlisted.
func countByLargestPrefixes(change database.Change) *checkpoint.KeyCounts {
	counts := &checkpoint.KeyCounts{Keys: change.Keys}
	for prefix, keys := range change.Prefixes {
		if prefix == "" {
			counts.Unlisted += keys
			continue
		}
		counts.Prefixes = append(counts.Prefixes, checkpoint.PrefixCount{Prefix: Printable(prefix), Keys: keys})
	}

	largestFirst := func(a, b checkpoint.PrefixCount) int {
		return cmp.Or(cmp.Compare(b.Keys, a.Keys), cmp.Compare(a.Prefix, b.Prefix))
	}
	slices.SortFunc(counts.Prefixes, largestFirst)

	if len(counts.Prefixes) > maxPrefixes {
		for _, unlisted := range counts.Prefixes[maxPrefixes:] {
			counts.Unlisted += unlisted.Keys
		}
		counts.Prefixes = counts.Prefixes[:maxPrefixes]
	}
	return counts
}

// Printable escapes and truncates a part of a key, which may hold any bytes.
func Printable(s string) string {
	return text.Truncate(text.Escape(s), maxName+len("…"))
}

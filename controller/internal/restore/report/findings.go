package report

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// maxPrefixes bounds each list of prefixes.
	maxPrefixes = 100
	// maxRoots bounds the list of first path segments in the checkpoint.
	maxRoots = 500
	maxName  = 253
)

// NewFindings reduces the facts of a snapshot to what the report needs.
func NewFindings(f artifact.Facts, live Live) *checkpoint.Findings {
	found := &checkpoint.Findings{
		DatabaseBytes: f.Keys.Bytes, LiveMember: live.Member, LiveRevision: live.Revision, LiveKeys: live.Keys,
		LiveError: live.Error, MoreRoots: f.MoreRoots,
	}
	if f.Difference != nil && live.Error == "" {
		found.Deleted, found.Created = top(f.Difference.Vanish), top(f.Difference.Appear)
	}
	for _, root := range slices.Sorted(maps.Keys(f.Roots)) {
		if len(root) > maxName || len(found.Roots) == maxRoots {
			found.MoreRoots = true
			continue
		}
		found.Roots = append(found.Roots, root)
		if !slices.Contains(f.Kubernetes, root) {
			found.OtherRoots = append(found.OtherRoots, root)
		}
	}
	return found
}

// top keeps the prefixes with the most keys. Keys beyond the limit or without a prefix count as unlisted.
func top(c artifact.Change) *checkpoint.KeyCounts {
	out := &checkpoint.KeyCounts{Keys: c.Keys}
	for prefix, keys := range c.Prefixes {
		if prefix == "" {
			out.Unlisted += keys
			continue
		}
		out.Prefixes = append(out.Prefixes, checkpoint.PrefixCount{Prefix: printable(prefix), Keys: keys})
	}
	slices.SortFunc(out.Prefixes, func(a, b checkpoint.PrefixCount) int {
		return cmp.Or(cmp.Compare(b.Keys, a.Keys), cmp.Compare(a.Prefix, b.Prefix))
	})
	if len(out.Prefixes) > maxPrefixes {
		for _, p := range out.Prefixes[maxPrefixes:] {
			out.Unlisted += p.Keys
		}
		out.Prefixes = out.Prefixes[:maxPrefixes]
	}
	return out
}

// printable escapes and truncates a part of a key, which may hold any bytes.
func printable(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool { return r == unicode.ReplacementChar || !unicode.IsPrint(r) }) {
		s = strings.Trim(strconv.QuoteToASCII(s), `"`)
	}
	return text.Truncate(s, maxName+len("…"))
}

// SummarizeDowntime returns the statistics of past restores.
func SummarizeDowntime(past []PastRestore) Downtime {
	if len(past) == 0 {
		return Downtime{}
	}
	past = slices.Clone(past)
	sort.Slice(past, func(i, j int) bool { return past[i].EndedAt.Before(past[j].EndedAt) })
	d := Downtime{Restores: len(past), LastSeconds: int64(past[len(past)-1].Downtime.Seconds())}
	sort.Slice(past, func(i, j int) bool { return past[i].Downtime < past[j].Downtime })
	d.MedianSeconds, d.MaxSeconds = int64(past[len(past)/2].Downtime.Seconds()), int64(past[len(past)-1].Downtime.Seconds())
	return d
}

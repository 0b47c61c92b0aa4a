package backupmirror

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
)

// tenantLogs is what a mirror has of the change logs of one namespace. It comes from a listing, and follows the controller's own writes,
// because a log has too many segments to be listed for each new one. One worker uses it at a time.
type tenantLogs struct {
	uid        types.UID
	generation int64
	bases      map[types.UID]*baseState

	listed time.Time
	spans  map[mirror.Log][]span // sorted, and neither overlapping nor adjacent
	// written has the bytes that the store received, by the end of their hour in Unix time.
	written map[int64]int64
}

// span is the revisions after from, up to to.
type span struct{ from, to int64 }

// list reads the mirror, unless that was done within a day.
func (t *tenantLogs) list(ctx context.Context, bucket mirror.Bucket, namespace string, now time.Time) error {
	if now.Sub(t.listed) < day {
		return nil
	}
	found := tenantLogs{spans: map[mirror.Log][]span{}, written: map[int64]int64{}}
	for entry, err := range bucket.ListSegments(ctx, mirror.Log{Namespace: namespace}) {
		if err != nil {
			return err
		}
		found.add(entry)
	}
	found.writtenWithinADay(now) // drops the older hours
	t.listed, t.spans, t.written = now, found.spans, found.written
	return nil
}

func (t *tenantLogs) add(e mirror.SegmentEntry) {
	t.written[e.Written.Truncate(time.Hour).Add(time.Hour).Unix()] += e.SizeBytes
	all := append(t.spans[e.Log], span{e.From - 1, e.To}) //nolint:gocritic // it is stored below
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	merged := all[:1]
	for _, s := range all[1:] {
		if last := &merged[len(merged)-1]; s.from <= last.to {
			last.to = max(last.to, s.to)
		} else {
			merged = append(merged, s)
		}
	}
	t.spans[e.Log] = merged
}

// reach returns how far the mirror continues a log after a revision without a gap.
func (t *tenantLogs) reach(l mirror.Log, revision int64) int64 {
	for _, s := range t.spans[l] {
		if s.from <= revision && revision < s.to {
			return s.to
		}
	}
	return revision
}

func (t *tenantLogs) writtenWithinADay(now time.Time) (bytes int64) {
	maps.DeleteFunc(t.written, func(end, _ int64) bool { return end <= now.Add(-day).Unix() })
	for _, size := range t.written {
		bytes += size
	}
	return bytes
}

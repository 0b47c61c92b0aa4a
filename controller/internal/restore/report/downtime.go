package report

import (
	"slices"
	"sort"
	"time"
)

// PastRestore is one successful restore.
type PastRestore struct {
	EndedAt  time.Time
	Downtime time.Duration
}

// SummarizeDowntime returns the statistics of past restores.
func SummarizeDowntime(past []PastRestore) Downtime {
	if len(past) == 0 {
		return Downtime{}
	}
	past = slices.Clone(past)

	sort.Slice(past, func(i, j int) bool { return past[i].EndedAt.Before(past[j].EndedAt) })
	latest := past[len(past)-1]

	sort.Slice(past, func(i, j int) bool { return past[i].Downtime < past[j].Downtime })
	median := past[len(past)/2]
	longest := past[len(past)-1]

	return Downtime{
		Restores:      len(past),
		LastSeconds:   int64(latest.Downtime.Seconds()),
		MedianSeconds: int64(median.Downtime.Seconds()),
		MaxSeconds:    int64(longest.Downtime.Seconds()),
	}
}

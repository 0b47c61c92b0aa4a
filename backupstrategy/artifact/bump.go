package artifact

import (
	"math"
	"slices"
)

const (
	// bumpSlack covers writes between the last read of the live cluster's revision and its deletion.
	bumpSlack = 1_000_000
	// bumpSlackWithoutQuorum covers an unknown number of writes: 1,500 per second for a week.
	bumpSlackWithoutQuorum = 1_000_000_000
	// Above maxRevision, Bump adds only bumpSlack, even without a quorum. That leaves enough of the 63 bits for many
	// years of restores.
	maxRevision = math.MaxInt64 / 2
)

// Revisions holds what is known about the revisions that clients may have observed.
type Revisions struct {
	Snapshot int64
	// Live are the revisions that members reported.
	Live []int64
	// HighWater is the highest revision that an earlier restore started at or observed, or 0.
	HighWater int64
	// Quorum is true if Live comes from a quorum of the voters. Then one of these members has every revision that a
	// client has observed.
	Quorum bool
}

// Bump returns the number to add to the snapshot's revision, so that the result exceeds every revision that a client
// may have observed. Without a quorum, the margin is much larger, unless the revision is already above maxRevision.
func Bump(r Revisions) int64 {
	highest := slices.Max(append([]int64{r.Snapshot, r.HighWater}, r.Live...))
	slack := int64(bumpSlack)
	if !r.Quorum && highest <= maxRevision {
		slack = bumpSlackWithoutQuorum
	}
	return highest - r.Snapshot + slack
}

package changelogstate

import (
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// maxAuthChanges bounds Log.AuthChanges.
const maxAuthChanges = 16

// Logs are the heads of one etcd's logs.
type Logs struct {
	Open  *Log  `json:"open,omitempty"`
	Ended []Log `json:"ended,omitempty"` // oldest first
	// Problem says why the writer cannot advance. Tenants read it on their Plan.
	Problem string `json:"problem,omitempty"`
}

// Log is one unbroken run of revisions.
type Log struct {
	Head        changelog.Head             `json:"head"`
	ClusterUID  string                     `json:"clusterUID"`
	Destination backupstrategy.Destination `json:"destination"`
	// Filter is the version of the key filter that the log started with.
	Filter changelog.FilterVersion `json:"filter,omitempty"`
	// Auth identifies the state of etcd's users and roles at the head. Only the writer interprets it.
	Auth string `json:"auth,omitempty"`
	// AuthChanges are the periods in which users or roles changed while authentication was on, oldest first. The log
	// does not record such changes.
	AuthChanges []Period `json:"authChanges,omitempty"`
	// Last identifies the content of the head's revision. With it, the writer recognizes an etcd that has reached the
	// same revision with other writes.
	Last Fingerprint `json:"last,omitzero"`
	// Cause says why the log has ended. It is empty while the log is open.
	Cause string `json:"cause,omitempty"`
	// RevisionFell means that the log has ended because the revision of its EtcdCluster went back, so etcd has lost
	// data. The cause is then CauseClusterChanged.
	RevisionFell bool `json:"revisionFell,omitempty"`
	// MergeFrom is the revision at which the writer continues to merge segments. The writer may already have merged
	// further.
	MergeFrom int64 `json:"mergeFrom,omitempty"`
	// MergeBlocked means that the writer does not merge segments, because the bucket would only hide the replaced ones.
	MergeBlocked bool `json:"mergeBlocked,omitempty"`
}

// Period is a span of time.
type Period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Fingerprint has checksums of the unfiltered events of one revision. A checksum is 0 if there are no such events.
type Fingerprint struct {
	Revision int64  `json:"revision"`
	Puts     uint32 `json:"puts,omitempty"`
	Deletes  uint32 `json:"deletes,omitempty"`
}

// ID returns the ID of the log.
func (l Log) ID() string { return l.Head.LogID }

// Source returns an imaginary snapshot in the log's destination. It serves to open the store or the log's directory:
// the functions for that expect a snapshot, but use only its folder.
func (l Log) Source() location.Source {
	return location.Snapshot(l.Destination, "x")
}

// WithAuthChange returns a copy of the log with another change of users or roles. If there are too many changes, it
// joins the oldest two periods.
func (l Log) WithAuthChange(period Period) Log {
	changes := append(slices.Clone(l.AuthChanges), period)
	if len(changes) > maxAuthChanges {
		changes[1].From = changes[0].From
		changes = changes[1:]
	}
	l.AuthChanges = changes
	return l
}

// AuthChangeBetween returns the last period in which users or roles may have changed after a base and before a target.
func (l Log) AuthChangeBetween(base, target time.Time) (Period, bool) {
	for _, period := range slices.Backward(l.AuthChanges) {
		if period.To.After(base) && period.From.Before(target) {
			return period, true
		}
	}
	return Period{}, false
}

package changelogs

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

var noon = time.Date(2026, 12, 24, 12, 0, 0, 0, time.UTC)

func TestSeveralPlansGiveOneLog(t *testing.T) {
	plan := func(name, bucket string, flush time.Duration) planSettings {
		return planSettings{
			plan: &backupsv1alpha1.Plan{Name: name}, destination: backupstrategy.Destination{Bucket: bucket},
			Enabled: flush > 0, FlushInterval: flush,
		}
	}
	running := &changelogstate.Assignment{Destination: backupstrategy.Destination{Bucket: "x"}}
	e := &observedEtcd{
		cluster: &unstructured.Unstructured{}, state: changelogstate.State{Assignment: running},
		plans: []planSettings{plan("a", "y", time.Second), plan("b", "x", 0), plan("c", "x", time.Hour), plan("d", "x", time.Minute)},
	}
	agreeOnOneLog(e.plans, e.state)
	s := e.desiredState()
	assert.Equal(t, []string{"c", "d"}, s.Ledger.Plans)
	assert.Equal(t, "x", s.Assignment.Destination.Bucket, "a new Plan does not move the log")
	assert.Equal(t, time.Minute, s.Assignment.FlushInterval.Duration)
	assert.Contains(t, e.plans[2].problem, `Plan "c" stores it in another destination`)
}

func TestABackupBelongsOnlyToTheLogOfItsHistory(t *testing.T) {
	logAt := func(id string, start, revision int64, from, to time.Duration, cause string) changelogstate.Log {
		in := backupstrategy.Destination{Bucket: "b", Prefix: "p/"}
		return changelogstate.Log{ClusterUID: "u", Cause: cause, Destination: in, Head: changelog.Head{
			Identity: changelog.Identity{LogID: id, ClusterID: "a1"}, Start: start, Revision: revision,
			Started: noon.Add(from), Through: noon.Add(to),
		}}
	}
	open := logAt("new", 20, 30, 0, time.Hour, "")
	s := changelogstate.State{
		Assignment: &changelogstate.Assignment{ClusterUID: "u", Destination: open.Destination},
		Logs:       changelogstate.Logs{Open: &open, Ended: []changelogstate.Log{logAt("old", 10, 20, -time.Hour, 0, changelogstate.CauseAuthChanged)}},
	}
	for name, c := range map[string]struct {
		revision     int64
		taken        time.Duration
		id, uid, key string
		want         string
	}{
		"within the open log":              {25, time.Minute, "a1", "u", "p/x.db", "new"},
		"ahead of the open log":            {99, time.Minute, "0a1", "u", "p/x.db", "new"},
		"within the ended log":             {15, -time.Minute, "a1", "u", "p/x.db", "old"},
		"idle, before the users changed":   {20, -time.Minute, "a1", "u", "p/x.db", "old"},
		"idle, after the users changed":    {20, time.Minute, "a1", "u", "p/x.db", "new"},
		"from a member that is behind":     {15, time.Minute, "a1", "u", "p/x.db", ""},
		"before the revision went back":    {25, -time.Minute, "a1", "u", "p/x.db", ""},
		"before both logs":                 {5, -time.Minute, "a1", "u", "p/x.db", ""},
		"of another etcd cluster":          {25, time.Minute, "a2", "u", "p/x.db", ""},
		"without a cluster ID":             {25, time.Minute, "", "u", "p/x.db", ""},
		"of another EtcdCluster":           {25, time.Minute, "a1", "v", "p/x.db", ""},
		"stored in a previous destination": {25, time.Minute, "a1", "u", "q/x.db", ""},
	} {
		b := &backupsv1alpha1.Backup{}
		b.Spec.TakenAt = metav1.NewTime(noon.Add(c.taken))
		b.CreationTimestamp = b.Spec.TakenAt
		b.Spec.DriverMetadata = backupstrategy.Facts{ClusterID: c.id, ClusterUID: c.uid}.Metadata()
		source := location.Source{Bucket: "b", Key: c.key}
		l, _ := logOf(s.All(), s.Ledger.Swept, b, source, c.revision)
		assert.Equal(t, c.want, l.ID(), name)
	}
}

func TestABaseWaitsUntilTheWriterHasSeenItsHistory(t *testing.T) {
	head := changelog.Head{Revision: 30, Through: noon}
	later := noon.Add(time.Minute)
	assert.True(t, headConfirms(head, 25, noon))
	assert.True(t, headConfirms(head, 30, later), "the etcd is idle")
	assert.False(t, headConfirms(head, 31, noon))
	assert.False(t, headConfirms(head, 25, later), "the revision may have gone back")
}

func TestABaseBeforeAMismatchDoesNotServeTheOpenLog(t *testing.T) {
	for cause, want := range map[string]bool{"": true, changelogstate.CauseLagging: true, changelogstate.CauseAuditMismatch: false} {
		e := &observedEtcd{backups: make([]metav1.PartialObjectMetadata, 1)}
		e.backups[0].Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: changelogstate.Base{LogID: "l", Cause: cause}.Annotation()}
		assert.Equal(t, want, e.hasBase("l"), cause)
	}
}

func TestAGapEveryMinuteRequestsFewBases(t *testing.T) {
	var requests []changelogstate.Request
	perDay := make([]int, 3)
	for minute := range len(perDay) * 24 * 60 {
		now := noon.Add(time.Duration(minute) * time.Minute)
		id := fmt.Sprint(minute)
		if !now.Before(nextRequest(requests, id, now)) {
			requests = append(recentRequests(requests, now), changelogstate.Request{LogID: id, At: now})
			perDay[minute/(24*60)]++
		}
		if minute == freeRequests {
			assert.Len(t, requests, freeRequests, "the first ones are immediate")
		}
	}
	for _, n := range perDay {
		assert.InDelta(t, 10, n, 4, perDay)
	}
}

func TestWindowOfALogWithoutAHead(t *testing.T) {
	b := changelogstate.Base{LogID: "gone", Revision: 5, Start: noon}
	lost := withWindowEnd(b, changelogstate.State{}, false)
	assert.Equal(t, changelogstate.CauseHeadLost, lost.Cause)
	assert.Equal(t, noon, lost.End)
	b.End = noon.Add(time.Hour)
	b.Cause = changelogstate.CauseCompacted
	assert.Equal(t, b, withWindowEnd(b, changelogstate.State{}, false), "the end that was recorded earlier stays")
}

func TestABucketThatBlocksMergingIsReported(t *testing.T) {
	open := &changelogstate.Log{}
	e := &observedEtcd{state: changelogstate.State{Assignment: &changelogstate.Assignment{}, Logs: changelogstate.Logs{Open: open}}}
	assert.NotContains(t, e.health(nil).message, "not merged")

	open.MergeBlocked = true
	assert.Contains(t, e.health(nil).message, "remove its default retention, or grant s3:DeleteObjectVersion")
}

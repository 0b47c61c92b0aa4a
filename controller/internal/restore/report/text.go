package report

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxDocumentBytes limits each of the two documents, because a ConfigMap is limited to 1 MiB.
const maxDocumentBytes = 480 << 10

// These constants limit the lists in the text form.
const (
	maxTextPrefixes = 20
	maxTextNames    = 20
)

// Data returns the data of the report's ConfigMap. If the report is too large despite the limits of its lists, those
// lists are shortened further.
func (r Report) Data() (map[string]string, error) {
	document, err := r.encode()
	if err != nil {
		return nil, err
	}

	if len(document) > maxDocumentBytes {
		r.shortenLists()
		document, err = r.encode()
		if err != nil {
			return nil, err
		}
	}
	return map[string]string{KeyJSON: string(document) + "\n", KeyText: r.Text()}, nil
}

func (r Report) encode() ([]byte, error) {
	document, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode the report: %w", err)
	}
	return document, nil
}

// shortenLists keeps only the names that the text form shows. The counts stay complete.
func (r *Report) shortenLists() {
	for _, list := range append(r.ControlPlanes.lists(), &r.Nodes.Removed, &r.Nodes.Returning) {
		list.Names = firstItems(list.Names, maxTextNames)
	}

	if r.APIServerRestart != nil {
		// The summary is copied, because the caller of Data shares it.
		restart := *r.APIServerRestart
		restart.Failed.Names = firstItems(restart.Failed.Names, maxTextNames)
		// The text form shows only the number of the pending Pods.
		restart.Pending.Names = nil
		restart.Errors = firstItems(restart.Errors, maxTextNames)
		r.APIServerRestart = &restart
	}
}

// linePrinter formats one line of the text form.
type linePrinter func(format string, args ...any)

// Text returns the human-readable report.
func (r Report) Text() string {
	out := &strings.Builder{}
	line := func(format string, args ...any) {
		_, _ = fmt.Fprintf(out, format+"\n", args...)
	}

	r.writeTitle(line)
	for _, warning := range r.Warnings {
		line("Warning:   %s.", warning)
	}
	if r.NoSafetySnapshot != nil {
		line("Warning:   %s", r.NoSafetySnapshot)
	}
	r.writeRecovery(line)
	r.writeSnapshot(line)
	r.writeLaterState(line)
	if !r.ControlPlaneOnly {
		r.writeLive(line)
	}
	writeKeyCounts(line, "Deletes:  ", r.Deleted)
	writeKeyCounts(line, "Creates:  ", r.Created)
	if r.replacesCluster() && r.Created != nil {
		line("Updates:   not counted; every other key gets its restored value")
	}
	r.writeScope(line)
	r.writeControlPlanes(line)
	r.writeNodes(line)
	r.writeCompatibility(line)

	// The scope of a live restore has its own line about the downtime.
	if r.replacesCluster() {
		r.writeDowntime(line)
		r.writeRestart(line)
	}
	return out.String()
}

// replacesCluster reports whether the restore replaces the cluster. It infers that from the missing Scope, which only a
// live restore has.
func (r Report) replacesCluster() bool {
	return r.Scope == nil
}

func (r Report) writeTitle(line linePrinter) {
	operation := "Restore"
	if r.DryRun {
		operation = "Dry run of a restore"
	}

	fromBackup := ""
	if r.Backup != "" {
		fromBackup = " from Backup " + r.Backup
	}

	line("%s of %s/%s%s (RestoreJob %s), written %s",
		operation, r.Namespace, r.Application, fromBackup, r.RestoreJob, text.ReadableTime(r.WrittenAt.Time))
}

func (r Report) writeSnapshot(line linePrinter) {
	snapshot := r.Snapshot

	taken := "at an unknown time"
	if !snapshot.TakenAt.IsZero() {
		taken = text.ReadableTime(snapshot.TakenAt.Time)
	}
	if r.Recovery != nil {
		taken += " and brought up to the target"
	}

	if r.ControlPlaneOnly {
		line("Snapshot:  taken %s", taken)
		return
	}

	data := text.Size(snapshot.Bytes) + " of data"
	restoresOnePrefix := r.Scope != nil && r.Scope.Prefix != checkpoint.RootPrefix
	if r.Recovery != nil && restoresOnePrefix {
		data += " below " + r.Scope.Prefix
	}
	line("Snapshot:  taken %s, etcd %s, revision %d, %s, %s, %s in S3",
		taken, cmp.Or(snapshot.EtcdVersion, "of unknown version"), snapshot.Revision,
		text.Count(snapshot.Keys, "key"), data, text.Size(snapshot.ObjectBytes))
}

// writeLive describes the running cluster, and how far it is ahead of the snapshot.
func (r Report) writeLive(line linePrinter) {
	live := r.Live
	switch {
	case live.Error != "":
		line("Live:      not compared: %s", live.Error)
	case r.replacesCluster():
		line("Live:      member %s is at revision %d with %s", live.Member, live.Revision, text.Count(live.Keys, "key"))
	default:
		// A live restore has not counted the keys outside its scope.
		line("Live:      member %s is at revision %d", live.Member, live.Revision)
	}

	switch distance := r.RevisionDistance; {
	case distance != nil && *distance < 0:
		line("Distance:  none: the restored state is %s ahead of that member", text.Count(-*distance, "revision"))
	case distance != nil:
		line("Distance:  %s", text.Count(*distance, "revision"))
	case live.OtherCluster:
		line("Distance:  unknown: the backup was not taken of the running etcd cluster, " +
			"so the revisions are not comparable")
	}
}

func writeKeyCounts(line linePrinter, title string, counts *checkpoint.KeyCounts) {
	if counts == nil {
		return
	}
	line("%s %s", title, text.Count(counts.Keys, "key"))

	unlisted := counts.Unlisted
	for i, count := range counts.Prefixes {
		if i < maxTextPrefixes {
			line("  %10d %s", count.Keys, count.Prefix)
		} else {
			unlisted += count.Keys
		}
	}
	if unlisted > 0 {
		line("  %10d under other prefixes", unlisted)
	}
	writeDeletedNames(line, counts.Names, counts.Keys)
}

func (r Report) writeControlPlanes(line linePrinter) {
	planes := r.ControlPlanes
	hasDataStores := len(planes.DataStores) > 0
	switch {
	case planes.Error != "":
		line("Control planes: unknown: %s", planes.Error)
	case hasDataStores && planes.allListsEmpty():
		line("Control planes on DataStore %s: none affected", strings.Join(planes.DataStores, ", "))
	case hasDataStores:
		line("Control planes on DataStore %s:", strings.Join(planes.DataStores, ", "))
	case r.replacesCluster():
		line("Control planes: none, because no DataStore points at this etcd")
	}

	writeNames(line, "  affected", planes.Affected)
	writeNames(line, "  left unchanged", planes.Skipped)
	writeNames(line, "  empty afterwards, because the snapshot has none of their keys", planes.Lost)
	writeNames(line, "  recreated since the backup", planes.Replaced)
	writeNames(line, "  unknown", planes.Unknown)
	writeNames(line, "  in the snapshot, but without a TenantControlPlane", planes.Deleted)
	writeNames(line, "  moving or moved between DataStores", planes.Moved)
	writeNames(line, "  half restored in the Backup", planes.HalfRestored)
	writeNames(line, "  Kubernetes version changed", planes.VersionChanged)
	writeNames(line, "  Kubernetes version not recorded in the Backup", planes.VersionUnknown)
}

func (c *ControlPlanes) allListsEmpty() bool {
	for _, list := range c.lists() {
		if list.Count > 0 {
			return false
		}
	}
	return true
}

func (r Report) writeNodes(line linePrinter) {
	writeNames(line, "Nodes that the restore removes", r.Nodes.Removed)
	writeNames(line, "Deleted Nodes that the restore recreates", r.Nodes.Returning)
}

func writeNames(line linePrinter, title string, names Names) {
	if names.Count > 0 {
		line("%s: %s", title, names.Join(maxTextNames))
	}
}

func (r Report) writeCompatibility(line linePrinter) {
	if len(r.Obstacles) > 1 {
		line("Checks:    FAILED: %d obstacles", len(r.Obstacles))
		for _, obstacle := range r.Obstacles {
			line("  - %s", obstacle)
		}
		return
	}
	checks := r.Compatibility
	if !checks.Compatible {
		line("Checks:    FAILED: %s: %s", checks.Reason, checks.Message)
		return
	}
	line("Checks:    passed")
	if r.ControlPlaneOnly {
		return
	}

	quota := "etcd's default quota"
	if checks.QuotaBytes > 0 {
		quota = "a quota of " + text.Size(checks.QuotaBytes)
	}
	line("  size: the snapshot's database uses %s; the cluster has %s and a volume of %s",
		text.Size(checks.InUseBytes), quota, text.Size(checks.VolumeBytes))
	line("  etcd version: %s in the snapshot, %s in the cluster",
		cmp.Or(checks.SnapshotVersion, "unknown"), checks.ClusterVersion)
	running := "unchanged"
	if r.replacesCluster() {
		running = onOrOff(checks.ClusterAuth)
	}
	line("  etcd authentication: %s in the snapshot, %s in the running etcd", onOrOff(checks.SnapshotAuth), running)
}

func onOrOff(enabled *bool) string {
	switch {
	case enabled == nil:
		return "unknown"
	case *enabled:
		return "on"
	}
	return "off"
}

func (r Report) writeDowntime(line linePrinter) {
	downtime := r.Downtime
	if downtime.Restores == 0 {
		line("Downtime:  unknown, because no restore of this application has been measured")
		return
	}
	line("Downtime:  last %s, median %s, maximum %s (%s measured)",
		formatSeconds(downtime.LastSeconds), formatSeconds(downtime.MedianSeconds), formatSeconds(downtime.MaxSeconds),
		text.Count(downtime.Restores, "restore"))
}

func (r Report) writeRestart(line linePrinter) {
	restart := r.APIServerRestart
	if restart == nil {
		return
	}

	line("Tenant API servers: %s", restart.Progress())
	writeNames(line, "  failed", restart.Failed)
	for _, message := range firstItems(restart.Errors, maxTextNames) {
		line("  error: %s", message)
	}
	if restart.Omitted > 0 {
		line("  not restarted, beyond the limit: %d", restart.Omitted)
	}
}

func formatSeconds(seconds int64) string {
	return duration.HumanDuration(time.Duration(seconds) * time.Second)
}

// Sentences joins the parts of a result.
func Sentences(result []checkpoint.Note) string {
	var texts []string
	for _, note := range result {
		texts = append(texts, note.Text)
	}
	return strings.Join(texts, ". ")
}

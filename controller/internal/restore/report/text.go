package report

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const timeLayout = "2006-01-02 15:04:05 UTC"

// maxDocument bounds each of the two documents, because a ConfigMap is limited to 1 MiB.
const maxDocument = 480 << 10

// textPrefixes and textNames bound the lists in the text form.
const (
	textPrefixes = 20
	textNames    = 20
)

// Data returns the ConfigMap's data. If the report is too large despite its bounded lists, they are shortened further.
func (r Report) Data() (map[string]string, error) {
	document, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode the report: %w", err)
	}
	if len(document) > maxDocument {
		r.shrink()
		if document, err = json.MarshalIndent(r, "", "  "); err != nil {
			return nil, fmt.Errorf("encode the report: %w", err)
		}
	}
	return map[string]string{KeyJSON: string(document) + "\n", KeyText: r.Text()}, nil
}

func (r *Report) shrink() {
	for _, n := range append(r.ControlPlanes.lists(), &r.Nodes.Removed, &r.Nodes.Returning) {
		n.Names = n.Names[:min(len(n.Names), textNames)]
	}
	if r.APIServerRestart != nil {
		c := *r.APIServerRestart
		c.Failed.Names, c.Pending.Names = c.Failed.Names[:min(len(c.Failed.Names), textNames)], nil
		c.Errors = c.Errors[:min(len(c.Errors), textNames)]
		r.APIServerRestart = &c
	}
}

// Text returns the human-readable report.
func (r Report) Text() string {
	b := &strings.Builder{}
	line := func(format string, args ...any) { _, _ = fmt.Fprintf(b, format+"\n", args...) }
	what := "Restore"
	if r.DryRun {
		what = "Dry run of a restore"
	}
	from := ""
	if r.Backup != "" {
		from = " from Backup " + r.Backup
	}
	line("%s of %s/%s%s (RestoreJob %s), written %s", what, r.Namespace, r.Application, from, r.RestoreJob, r.WrittenAt.UTC().Format(timeLayout))
	for _, warning := range r.Warnings {
		line("Warning:   %s.", warning)
	}
	r.writeRecovery(line)
	r.writeRevisions(line)
	writeKeyCounts(line, "Deletes:  ", r.Deleted)
	writeKeyCounts(line, "Creates:  ", r.Created)
	r.writeScope(line)
	r.writeControlPlanes(line)
	r.writeCompatibility(line)
	if r.Scope != nil {
		return b.String()
	}
	if r.Downtime.Restores == 0 {
		line("Downtime:  unknown, because no restore of this application has been measured")
	} else {
		line("Downtime:  last %s, median %s, maximum %s (%s measured)", seconds(r.Downtime.LastSeconds),
			seconds(r.Downtime.MedianSeconds), seconds(r.Downtime.MaxSeconds), text.Count(r.Downtime.Restores, "restore"))
	}
	if c := r.APIServerRestart; c != nil {
		line("Tenant API servers: %s", c.Progress())
		writeNames(line, "  failed", c.Failed)
		for _, t := range c.Errors[:min(len(c.Errors), textNames)] {
			line("  error: %s", t)
		}
		if c.Omitted > 0 {
			line("  not restarted, beyond the limit: %d", c.Omitted)
		}
	}
	return b.String()
}

type printer func(format string, args ...any)

func (r Report) writeRevisions(line printer) {
	taken := "at an unknown time"
	if !r.Snapshot.TakenAt.IsZero() {
		taken = r.Snapshot.TakenAt.UTC().Format(timeLayout)
	}
	if r.Recovery != nil {
		taken += " and brought up to the target"
	}
	if r.ControlPlaneOnly {
		line("Snapshot:  taken %s", taken)
		return
	}
	line("Snapshot:  taken %s, etcd %s, revision %d, %s, %s of data, %s in S3", taken,
		cmp.Or(r.Snapshot.EtcdVersion, "of unknown version"), r.Snapshot.Revision,
		text.Count(r.Snapshot.Keys, "key"), text.Size(r.Snapshot.Bytes), text.Size(r.Snapshot.ObjectBytes))
	switch {
	case r.Live.Error != "":
		line("Live:      not compared: %s", r.Live.Error)
	case r.Scope != nil: // keys outside the scope were not counted
		line("Live:      member %s is at revision %d", r.Live.Member, r.Live.Revision)
	default:
		line("Live:      member %s is at revision %d with %s", r.Live.Member, r.Live.Revision, text.Count(r.Live.Keys, "key"))
	}
	if r.RevisionDistance != nil {
		line("Distance:  %s", text.Count(*r.RevisionDistance, "revision"))
	} else if r.Live.OtherCluster {
		line("Distance:  unknown: the etcd cluster was restored or recreated after the backup, so the revisions are not comparable")
	}
}

func writeKeyCounts(line printer, title string, c *checkpoint.KeyCounts) {
	if c == nil {
		return
	}
	line("%s %s", title, text.Count(c.Keys, "key"))
	rest := c.Unlisted
	for i, p := range c.Prefixes {
		if i < textPrefixes {
			line("  %10d %s", p.Keys, p.Prefix)
		} else {
			rest += p.Keys
		}
	}
	if rest > 0 {
		line("  %10d under other prefixes", rest)
	}
}

func (r Report) writeControlPlanes(line printer) {
	c := r.ControlPlanes
	switch {
	case c.Error != "":
		line("Control planes: unknown: %s", c.Error)
	case len(c.DataStores) > 0 && !slices.ContainsFunc(c.lists(), func(n *Names) bool { return n.Count > 0 }):
		line("Control planes on DataStore %s: none affected", strings.Join(c.DataStores, ", "))
	case len(c.DataStores) > 0:
		line("Control planes on DataStore %s:", strings.Join(c.DataStores, ", "))
	case r.Scope == nil:
		line("Control planes: none, because no DataStore points at this etcd")
	}
	writeNames(line, "  affected", c.Affected)
	writeNames(line, "  left unchanged", c.Skipped)
	writeNames(line, "  lost, because the snapshot has none of their keys", c.Lost)
	writeNames(line, "  recreated since the backup", c.Replaced)
	writeNames(line, "  unknown", c.Unknown)
	writeNames(line, "  in the snapshot, but without a TenantControlPlane", c.Deleted)
	writeNames(line, "  moving or moved between DataStores", c.Moved)
	writeNames(line, "  half restored in the Backup", c.HalfRestored)
	writeNames(line, "  Kubernetes version changed", c.VersionChanged)
	writeNames(line, "  Kubernetes version not recorded in the Backup", c.VersionUnknown)
	writeNames(line, "Nodes that the restore removes", r.Nodes.Removed)
	writeNames(line, "Deleted Nodes that the restore recreates", r.Nodes.Returning)
	if r.Scope == nil && r.Live.Error != "" && c.Affected.Count > 0 {
		line("Nodes:     not compared. Any Node that joined after the backup is removed. %s.", removedNodesRemedy)
	}
}

func writeNames(line printer, title string, n Names) {
	if n.Count > 0 {
		line("%s: %d: %s", title, n.Count, n.Join(textNames))
	}
}

func (r Report) writeCompatibility(line printer) {
	f := r.Compatibility
	if !f.Compatible {
		line("Checks:    FAILED: %s: %s", f.Reason, f.Message)
		return
	}
	if r.ControlPlaneOnly {
		line("Checks:    passed")
		return
	}
	quota := "etcd's default quota"
	if f.QuotaBytes > 0 {
		quota = "a quota of " + text.Size(f.QuotaBytes)
	}
	line("Checks:    passed: %s in use, %s, a volume of %s; etcd %s onto %s; auth %v in the snapshot, %v in the cluster",
		text.Size(f.InUseBytes), quota, text.Size(f.VolumeBytes), cmp.Or(f.SnapshotVersion, "unknown"), f.ClusterVersion,
		f.SnapshotAuth, f.ClusterAuth)
}

func seconds(n int64) string { return duration.HumanDuration(time.Duration(n) * time.Second) }

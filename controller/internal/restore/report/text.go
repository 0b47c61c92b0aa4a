package report

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxDocument is what each of the two documents may take at most: a ConfigMap holds 1 MiB.
const maxDocument = 480 << 10

// textPrefixes and textNames are what a person wants to see of a list.
const (
	textPrefixes = 20
	textNames    = 20
)

// Data gives the two documents. The lists are bounded, so the size is; a report that is too large nonetheless loses its lists.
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
	if r.Consumers != nil {
		c := *r.Consumers
		c.Failed.Names, c.Pending.Names = c.Failed.Names[:min(len(c.Failed.Names), textNames)], nil
		c.Trouble = c.Trouble[:min(len(c.Trouble), textNames)]
		r.Consumers = &c
	}
}

// Text is the report for a person.
func (r Report) Text() string {
	b := &strings.Builder{}
	line := func(format string, args ...any) { _, _ = fmt.Fprintf(b, format+"\n", args...) }
	what := "Restore"
	if r.DryRun {
		what = "Dry run of a restore"
	}
	line("%s of %s/%s from Backup %s (RestoreJob %s), written %s", what, r.Namespace, r.Application, r.Backup, r.RestoreJob, r.WrittenAt.UTC().Format("2006-01-02 15:04:05 UTC"))
	for _, warning := range r.Warnings {
		line("Warning:   %s.", warning)
	}
	taken := "at an unknown time"
	if !r.Snapshot.TakenAt.IsZero() {
		taken = r.Snapshot.TakenAt.UTC().Format("2006-01-02 15:04:05 UTC")
	}
	line("Snapshot:  taken %s, etcd %s, revision %d, %s, %d bytes of data, %d bytes in S3", taken,
		or(r.Snapshot.EtcdVersion, "of unknown version"), r.Snapshot.Revision, text.Count(r.Snapshot.Keys, "key"), r.Snapshot.Bytes, r.Snapshot.ObjectBytes)
	switch {
	case r.Live.Error != "":
		line("Live:      not compared: %s", r.Live.Error)
	case r.Scope != nil: // the keys of others were not counted
		line("Live:      member %s is at revision %d", r.Live.Member, r.Live.Revision)
	default:
		line("Live:      member %s is at revision %d with %s", r.Live.Member, r.Live.Revision, text.Count(r.Live.Keys, "key"))
	}
	if r.RevisionDistance != nil {
		line("Distance:  %s", text.Count(*r.RevisionDistance, "revision"))
	} else if r.Live.OtherCluster {
		line("Distance:  unknown: the etcd cluster was restored or recreated after the backup, so the revisions are not comparable")
	}
	change(line, "Vanish:   ", r.Vanish)
	change(line, "Appear:   ", r.Appear)
	r.scope(line)
	r.planes(line)
	r.fit(line)
	if r.Scope != nil {
		return b.String()
	}
	if r.Downtime.Restores == 0 {
		line("Downtime:  unknown, as no restore of this application has been measured")
	} else {
		line("Downtime:  %d s the last time, %d s as a median of %d, %d s at most", r.Downtime.LastSeconds, r.Downtime.MedianSeconds, r.Downtime.Restores, r.Downtime.MaxSeconds)
	}
	if c := r.Consumers; c != nil {
		line("API servers of control planes: %s", c.Mark())
		names(line, "  failed", c.Failed)
		for _, t := range c.Trouble[:min(len(c.Trouble), textNames)] {
			line("  trouble: %s", t)
		}
		if c.LeftOut > 0 {
			line("  not restarted, beyond the limit: %d", c.LeftOut)
		}
	}
	return b.String()
}

type printer func(format string, args ...any)

func change(line printer, title string, c *checkpoint.Change) {
	if c == nil {
		return
	}
	line("%s %s", title, text.Count(c.Keys, "key"))
	rest := c.Rest
	for i, p := range c.Prefixes {
		if i < textPrefixes {
			line("  %10d %s", p.Keys, p.Prefix)
		} else {
			rest += p.Keys
		}
	}
	if rest > 0 {
		line("  %10d elsewhere", rest)
	}
}

func (r Report) planes(line printer) {
	c := r.ControlPlanes
	switch {
	case c.Error != "":
		line("Control planes: unknown: %s", c.Error)
	case len(c.DataStores) > 0:
		line("Control planes on DataStore %s:", strings.Join(c.DataStores, ", "))
	case r.Scope == nil:
		line("Control planes: none, as no DataStore points here")
	}
	names(line, "  affected", c.Affected)
	names(line, "  left unchanged", c.Skipped)
	names(line, "  lost, as the snapshot holds nothing of them", c.Lost)
	names(line, "  recreated since the backup", c.Replaced)
	names(line, "  unknown", c.Unknown)
	names(line, "  in the snapshot, but without a TenantControlPlane", c.Deleted)
	names(line, "  moving or moved between DataStores", c.Moved)
	names(line, "  half restored in the Backup", c.HalfRestored)
	names(line, "  Kubernetes version changed", c.VersionChanged)
	names(line, "  Kubernetes version not recorded in the Backup", c.VersionUnknown)
	names(line, "Nodes that are removed", r.Nodes.Removed)
	names(line, "Nodes that come back", r.Nodes.Returning)
	if r.Scope == nil && r.Live.Error != "" && c.Affected.Count > 0 {
		line("Nodes:     not compared. Any Node that joined after the backup is removed. %s.", removedNodesRemedy)
	}
}

func names(line printer, title string, n Names) {
	if n.Count > 0 {
		line("%s: %d: %s", title, n.Count, n.Join(textNames))
	}
}

func (r Report) fit(line printer) {
	f := r.Fit
	if !f.Fits {
		line("Fit:       NO: %s: %s", f.Reason, f.Message)
		return
	}
	quota := "etcd's default quota"
	if f.QuotaBytes > 0 {
		quota = fmt.Sprintf("a quota of %d", f.QuotaBytes)
	}
	line("Fit:       yes: %d bytes in use, %s, a volume of %d; etcd %s onto %s; auth %v and %v", f.InUseBytes, quota, f.VolumeBytes,
		or(f.SnapshotVersion, "unknown"), f.ClusterVersion, f.SnapshotAuth, f.ClusterAuth)
}

func or(s, otherwise string) string {
	if s == "" {
		return otherwise
	}
	return s
}

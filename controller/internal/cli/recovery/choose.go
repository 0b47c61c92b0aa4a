package recovery

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// newestLineage is the value of --lineage that selects the lineage with the newest snapshot.
const newestLineage = "newest"

// jobPrefix begins the name of every RestoreJob that the command creates.
const jobPrefix = "recover-"

// jobsOfEtcd and jobsOfSnapshot return the prefixes of job names. They are how a later run finds out what an earlier one chose.
func jobsOfEtcd(application string) string { return jobPrefix + digest(application)[:4] }

func jobsOfSnapshot(i *importer.Item) string {
	return jobsOfEtcd(i.Application) + digest(i.Key)[:8] + "-"
}

// jobsOfTarget returns the prefix of the jobs for a value of --to. Its text counts, so only the first run resolves "10m ago".
func jobsOfTarget(i *importer.Item, to string) string {
	if to == toSnapshot {
		return jobsOfSnapshot(i)
	}
	return jobsOfSnapshot(i) + digest(to)[:4] + "-"
}

// continues reports whether an earlier run's job does what the flags ask for. Without --to and --backup, they accept any target.
func continues(job string, i *importer.Item, to string, named bool) bool {
	if to == "" && !named {
		return strings.HasPrefix(job, jobsOfSnapshot(i))
	}
	return strings.TrimRight(job, "0123456789") == jobsOfTarget(i, cmp.Or(to, toSnapshot))
}

func digest(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:])
}

// selection is what decides between the snapshots of one etcd.
type selection struct {
	backup   string
	lineages []string
	// earlierJob names the RestoreJob of an earlier run, if it is running or its cluster still exists.
	earlierJob string
}

// choose returns the snapshot to recover. It never guesses between lineages: the newest may be that of an etcd that was recreated empty.
func (c selection) choose(items []*importer.Item) (*importer.Item, error) {
	candidates := slices.DeleteFunc(slices.Clone(items), func(i *importer.Item) bool {
		if c.backup != "" {
			return i.Backup != c.backup || i.Outcome == importer.Refused
		}
		return !i.Usable()
	})
	if named := slices.DeleteFunc(slices.Clone(candidates), c.notNamed); len(named) > 0 {
		candidates = named
	}
	// If no snapshot has data, a change log may. checkWritten decides that.
	if written := slices.DeleteFunc(slices.Clone(candidates), (*importer.Item).NeverWritten); len(written) > 0 && c.backup == "" {
		candidates = written
	}
	slices.SortStableFunc(candidates, func(a, b *importer.Item) int { return b.TakenAt.Compare(a.TakenAt) })
	var lineages []string
	seen := map[string]bool{}
	for _, i := range candidates {
		if strings.HasPrefix(c.earlierJob, jobsOfSnapshot(i)) {
			return i, nil
		}
		if !seen[i.Lineage] {
			seen[i.Lineage], lineages = true, append(lineages, describeSnapshot(i))
		}
	}
	switch {
	case len(candidates) == 0:
		return nil, c.noSnapshot(items)
	case len(lineages) > 1 && !slices.Contains(c.lineages, newestLineage):
		return nil, fmt.Errorf("it has several lineages, and the newest may be that of an etcd that was recreated empty. "+
			"Choose with --lineage ID, or --lineage %s: %s", newestLineage, strings.Join(lineages, "; "))
	}
	return candidates[0], nil
}

func (c selection) notNamed(i *importer.Item) bool {
	return !slices.ContainsFunc(c.lineages, func(input string) bool { return lineage.Matches(input, i.Lineage) })
}

func (c selection) noSnapshot(items []*importer.Item) error {
	message := "it has no snapshot to recover, apart from safety snapshots, half-restored ones " +
		"and those of an etcd that was never written to: to use one of those, name it with --backup"
	if c.backup != "" {
		message = fmt.Sprintf("it has no usable snapshot of a Backup named %q: 'import --dry-run' lists the names", c.backup)
	} else if refused := refusedAfter(items, time.Time{}); refused != "" {
		message = refused
	}
	return errors.New(message)
}

// checkWritten refuses the snapshot of a new, empty etcd, unless the user has named it or its change log adds data.
func (s *session) checkWritten(_ context.Context, t *tenant) error {
	if s.backup == "" && !t.resumed() && t.item.NeverWritten() && !t.position.changed() {
		return selection{}.noSnapshot(t.items)
	}
	return nil
}

// refusedAfter describes the snapshots after a time that cannot be imported, or returns "".
func refusedAfter(items []*importer.Item, after time.Time) string {
	var newest *importer.Item
	count := 0
	for _, i := range items {
		if i.Outcome != importer.Refused || !i.TakenAt.After(after) {
			continue
		}
		if count++; newest == nil || i.TakenAt.After(newest.TakenAt) {
			newest = i
		}
	}
	if newest == nil {
		return ""
	}
	return fmt.Sprintf("%s cannot be used. The newest is %s: %s", text.Count(count, "snapshot"), newest.Key, newest.Problem)
}

func describeSnapshot(i *importer.Item) string {
	return fmt.Sprintf("lineage %s, Backup %s of %s UTC, %s, %s", lineage.Short(i.Lineage), i.Backup,
		i.TakenAt.UTC().Format(time.DateTime), text.Size(i.SizeBytes), text.Count(len(i.ControlPlanes), "control plane"))
}

package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// plannedAtOnce is the number of etcds that are examined in parallel.
const plannedAtOnce = 8

// tenant is the recovery of one etcd.
type tenant struct {
	name client.ObjectKey
	// items are its snapshots, oldest first.
	items []*importer.Item
	observed

	item *importer.Item
	// position is nil if no change log is used, and withoutLog says why if one was looked for.
	position   *position
	withoutLog string
	// document and clusterSpec describe the etcd at the recovered state.
	document      sealing.Secrets
	clusterSpec   string
	installer     installer
	controlPlanes []*controlPlane
	warnings      []string
	// confirmed allows replacing data that the etcd has.
	confirmed bool
	// err is why the etcd cannot be recovered, or was not.
	err error
}

// resumed reports whether an earlier run has started the restore.
func (t *tenant) resumed() bool { return t.job != nil }

func (t *tenant) needsConfirmation() bool { return t.data != "" && !t.resumed() && !t.confirmed }

func (t *tenant) warnf(format string, args ...any) {
	t.warnings = append(t.warnings, fmt.Sprintf(format, args...))
}

func errHasData(data string) error {
	return fmt.Errorf("it %s, and was not changed. To replace its data, type its name at the prompt, or use --overwrite", data)
}

// plan finds the etcds in the source, and decides what each needs. It changes nothing.
func (s *session) plan(ctx context.Context) ([]*tenant, error) {
	s.Progressf("Listing the snapshots…")
	if s.backup == "" {
		s.source.Newest, s.source.KeepFlawed = 1, true
	}
	items, err := s.source.Find(ctx)
	if err != nil {
		return nil, s.Explain(err)
	}
	if err := s.checkLineages(items); err != nil {
		return nil, err
	}
	byName := map[client.ObjectKey]*tenant{}
	for _, i := range items {
		name := client.ObjectKey{Namespace: i.Namespace, Name: i.Application}
		switch {
		case i.Namespace == "":
			s.Notef("warning: skipped %s: %s\n", i.Key, i.Problem)
		case slices.Contains(s.exclude, i.Namespace):
		case byName[name] == nil:
			byName[name] = &tenant{name: name, items: []*importer.Item{i}, confirmed: s.overwrite}
		default:
			byName[name].items = append(byName[name].items, i)
		}
	}
	if len(byName) == 0 {
		return nil, command.Errorf(command.ExitNotFound, "%s has no snapshot to recover. "+
			"Check the namespace and the destination; '%s import --dry-run' lists what is there", s.describeSource(), command.Name)
	}
	tenants := slices.SortedFunc(maps.Values(byName), func(a, b *tenant) int { return strings.Compare(a.name.String(), b.name.String()) })
	s.Progressf("Examining the tenants…")
	workqueue.ParallelizeUntil(ctx, plannedAtOnce, len(tenants), func(i int) {
		t := tenants[i]
		t.err = s.planTenant(ctx, t)
		t.items = nil // those of all etcds would fill the memory
	})
	return tenants, ctx.Err()
}

// checkLineages refuses a mistyped ID, which would otherwise select nothing and be ignored.
func (s *session) checkLineages(items []*importer.Item) error {
	for _, input := range s.lineages {
		if input != newestLineage && !slices.ContainsFunc(items, func(i *importer.Item) bool { return lineage.Matches(input, i.Lineage) }) {
			return command.Errorf(command.ExitUsage, "--lineage %q matches no snapshot: give at least the first eight characters of an ID "+
				"that '%s import --dry-run' lists, or %s", input, command.Name, newestLineage)
		}
	}
	return nil
}

func (s *session) planTenant(ctx context.Context, t *tenant) error {
	for _, step := range []func(context.Context, *tenant) error{
		s.observe, s.chooseSnapshot, s.choosePosition, s.checkWritten, s.checkState, s.redirect, s.readDocuments, s.planControlPlanes,
		s.planInstall, s.checkCredentials,
	} {
		if err := step(ctx, t); err != nil {
			return err
		}
	}
	if s.yes && t.needsConfirmation() {
		return errHasData(t.data)
	}
	return nil
}

func (s *session) chooseSnapshot(ctx context.Context, t *tenant) (err error) {
	c := selection{backup: s.backup, lineages: s.lineages}
	if t.job != nil {
		c.earlierJob = t.job.Name
	}
	// Snapshots without a manifest are slow to inspect, and have neither control planes nor a change log.
	if s.backup == "" && (t.job != nil || slices.ContainsFunc(t.items, func(i *importer.Item) bool { return i.Manifest })) {
		if err := s.addOlderSnapshots(ctx, t); err != nil {
			return err
		}
	}
	if t.item, err = c.choose(t.items); err != nil {
		return err
	}
	if t.job != nil && !continues(t.job.Name, t.item, s.to, s.backup != "") {
		if !t.restored {
			return errRestoreRunning(s, t, t.job.Name)
		}
		t.job, t.restored, c.earlierJob = nil, false, ""
		if t.item, err = c.choose(t.items); err != nil {
			return err
		}
	}
	if refused := refusedAfter(t.items, t.item.TakenAt); refused != "" {
		t.warnf("this is not the newest snapshot: %s", refused)
	}
	return nil
}

// addOlderSnapshots lists all snapshots of an etcd, to find deleted control planes. A user who asks for the newest state accepts deletions,
// so an old manifest that cannot be read does not block that.
func (s *session) addOlderSnapshots(ctx context.Context, t *tenant) error {
	switch all, err := s.allSnapshots(ctx, t); {
	case err == nil:
		t.items = all
	case t.job != nil || ctx.Err() != nil:
		return err
	case s.to == toSnapshot || s.to == toLatest:
		t.warnf("older snapshots were not checked for deleted control planes: %v", err)
	default:
		return fmt.Errorf("%w. To skip the older snapshots, use --to latest or --to snapshot", err)
	}
	return nil
}

// allSnapshots lists the snapshots of an etcd, oldest first.
func (s *session) allSnapshots(ctx context.Context, t *tenant) ([]*importer.Item, error) {
	whole := *s.source
	whole.Newest, whole.Namespace = 0, t.name.Namespace
	items, err := whole.Find(ctx)
	return slices.DeleteFunc(items, func(i *importer.Item) bool { return i.Application != t.name.Name }), err
}

// checkCredentials checks that the restore will have the credentials to stage its snapshot.
func (s *session) checkCredentials(ctx context.Context, t *tenant) error {
	name := t.item.Object().CredentialsSecretName
	if t.resumed() || s.credentials != "" || name == credentials.SecretName { // Cozystack or the controller copies it
		return nil
	}
	exists, err := s.exists(ctx, client.ObjectKey{Namespace: t.name.Namespace, Name: name}, &corev1.Secret{})
	if err == nil && !exists {
		err = errors.New("a restore needs Secret " + name + " in its namespace, with the S3 credentials of strategy " +
			s.staging.Strategy.Name + ": create it, or name one to copy with --credentials NAMESPACE/NAME")
	}
	return err
}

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

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// plannedAtOnce is the number of etcds that are examined in parallel.
const plannedAtOnce = 8

// plan finds the etcds in the source, and decides what each needs. It changes nothing.
func (s *session) plan(ctx context.Context) ([]*tenant, error) {
	s.Progressf("Listing the snapshots…")
	if !s.backupNamed() {
		// The newest snapshots are enough to find the etcds. chooseSnapshot lists the older ones, one etcd at a time.
		// Newest limits the number of snapshots per lineage. KeepFlawed adds the safety snapshots and half-restored
		// snapshots.
		s.source.Newest = 1
		s.source.KeepFlawed = true
	}
	snapshots, err := s.source.Find(ctx)
	if err != nil {
		return nil, s.Explain(err)
	}
	if err := s.checkLineages(snapshots); err != nil {
		return nil, err
	}

	tenants := s.groupByEtcd(snapshots)
	if len(tenants) == 0 {
		return nil, s.errNothingToRecover(ctx)
	}

	s.Progressf("Examining the tenants…")
	workqueue.ParallelizeUntil(ctx, plannedAtOnce, len(tenants), func(i int) {
		t := tenants[i]
		t.err = s.planTenant(ctx, t)
		t.recordEnd = t.findRecordEnd()
		// Drop the list, because the lists of all etcds together could fill the memory.
		t.snapshots = nil
	})
	s.compareRecordEnds(tenants, snapshots)
	useNewestTenants(tenants)
	return tenants, ctx.Err()
}

// checkLineages refuses a mistyped ID in --lineage, which would otherwise select nothing and be ignored.
func (s *session) checkLineages(snapshots []*importer.Item) error {
	for _, input := range s.lineages {
		if input == newestLineage {
			continue
		}
		matches := func(snapshot *importer.Item) bool { return lineage.Matches(input, snapshot.Lineage) }
		if !slices.ContainsFunc(snapshots, matches) {
			return command.Errorf(command.ExitUsage, "--lineage %q matches no snapshot: "+
				"give at least the first eight characters of an ID that '%s import --dry-run' lists, or %s",
				input, command.Name, newestLineage)
		}
	}
	return nil
}

// groupByEtcd returns a tenant for each etcd that has snapshots and is not excluded, sorted by name.
func (s *session) groupByEtcd(snapshots []*importer.Item) []*tenant {
	byName := map[client.ObjectKey]*tenant{}
	for _, snapshot := range snapshots {
		if snapshot.Namespace == "" {
			s.Notef("warning: skipped %s: %s\n", snapshot.Key, snapshot.Problem)
			continue
		}
		if slices.Contains(s.exclude, snapshot.Namespace) {
			continue
		}

		name := client.ObjectKey{Namespace: snapshot.Namespace, Name: snapshot.Application}
		t := byName[name]
		if t == nil {
			t = &tenant{name: name, overwriteConfirmed: s.overwrite}
			byName[name] = t
		}
		t.snapshots = append(t.snapshots, snapshot)
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *tenant) int {
		return strings.Compare(a.name.String(), b.name.String())
	})
}

// planTenant decides how to recover one etcd. An error refuses that etcd.
func (s *session) planTenant(ctx context.Context, t *tenant) error {
	steps := []step{
		s.observe,
		s.chooseSnapshot,
		s.choosePosition,
		s.checkNotEmpty,
		s.checkRecoveredState,
		s.redirectToStaging,
		s.readDocuments,
		s.planNamespaces,
		s.planControlPlanes,
		s.planInstall,
		s.checkCredentials,
	}
	for _, run := range steps {
		if err := run(ctx, t); err != nil {
			return err
		}
	}

	// With --yes, there is no prompt at which the user could confirm.
	if s.yes && t.needsConfirmation() {
		return errHasData(t.existingData)
	}
	return nil
}

// chooseSnapshot sets the snapshot to restore. It keeps the choice of an earlier run, unless the flags now ask for
// something else.
func (s *session) chooseSnapshot(ctx context.Context, t *tenant) error {
	if s.needsOlderSnapshots(t) {
		if err := s.addOlderSnapshots(ctx, t); err != nil {
			return err
		}
	}

	sel := selection{backup: s.backup, lineages: s.lineages}
	if t.resumed() {
		sel.earlierJob = t.job.Name
	}
	var err error
	t.snapshot, err = sel.choose(t.snapshots)
	if err != nil {
		return err
	}

	flagsChanged := t.resumed() && !jobMatchesFlags(t.job.Name, t.snapshot, s.to, s.backupNamed())
	if flagsChanged {
		if t.restoreRunning() {
			return s.errRestoreRunning(t, t.job.Name)
		}
		// The earlier restore has ended, so this run starts over as if there had been none.
		t.job = nil
		t.restored = false
		sel.earlierJob = ""
		t.snapshot, err = sel.choose(t.snapshots)
		if err != nil {
			return err
		}
	}

	if refused := describeRefusedAfter(t.snapshots, t.snapshot.TakenAt); refused != "" {
		t.warnf("this is not the newest snapshot: %s", refused)
	}
	return nil
}

// needsOlderSnapshots reports whether it is worth listing more than the newest snapshots of an etcd.
func (s *session) needsOlderSnapshots(t *tenant) bool {
	if s.backupNamed() {
		// plan has already listed all of them.
		return false
	}
	if t.resumed() {
		// The earlier run may have chosen a snapshot that is not the newest.
		return true
	}
	// Snapshots without a manifest are slow to inspect, and have neither control planes nor a change log.
	return slices.ContainsFunc(t.snapshots, func(snapshot *importer.Item) bool { return snapshot.Manifest })
}

// addOlderSnapshots lists all snapshots of an etcd, because the older ones reveal deleted control planes. With "--to
// latest" or "--to snapshot", the user accepts deletions, so a failure to list is only a warning. A resumed recovery
// always needs the list, because the earlier run may have chosen an older snapshot.
func (s *session) addOlderSnapshots(ctx context.Context, t *tenant) error {
	all, err := s.listAllSnapshots(ctx, t)
	if err == nil {
		t.snapshots = all
		return nil
	}

	interrupted := ctx.Err() != nil
	if t.resumed() || interrupted {
		return err
	}
	acceptsDeletions := s.to == toSnapshot || s.to == toLatest
	if !acceptsDeletions {
		return fmt.Errorf("%w. To skip the older snapshots, use --to latest or --to snapshot", err)
	}
	t.warnf("older snapshots were not checked for deleted control planes: %v", err)
	return nil
}

// listNamespace lists all snapshots of a namespace, oldest first.
func (s *session) listNamespace(ctx context.Context, namespace string) ([]*importer.Item, error) {
	// The inventory is copied, because several etcds are planned at once.
	inventory := *s.source
	const noLimit = 0
	inventory.Newest = noLimit
	inventory.Namespace = namespace
	return inventory.Find(ctx)
}

// listAllSnapshots lists the snapshots of an etcd, oldest first.
func (s *session) listAllSnapshots(ctx context.Context, t *tenant) ([]*importer.Item, error) {
	snapshots, err := s.listNamespace(ctx, t.name.Namespace)
	if err != nil {
		return nil, err
	}

	ofOtherEtcd := func(snapshot *importer.Item) bool { return snapshot.Application != t.name.Name }
	return slices.DeleteFunc(snapshots, ofOtherEtcd), nil
}

// checkCredentials checks that the restore will have the S3 credentials to stage its snapshot.
func (s *session) checkCredentials(ctx context.Context, t *tenant) error {
	if t.resumed() {
		return nil
	}
	name := t.snapshot.Object().CredentialsSecretName
	copiedByThisRun := s.credentials != ""
	copiedByPlatform := name == credentials.SecretName // by Cozystack or by the controller
	if copiedByThisRun || copiedByPlatform {
		return nil
	}

	exists, err := s.getIfExists(ctx, client.ObjectKey{Namespace: t.name.Namespace, Name: name}, &corev1.Secret{})
	if err != nil {
		return err
	}
	if exists {
		return nil
	}

	problem := "a restore needs Secret " + name + " in its namespace, with the S3 credentials of strategy " +
		s.staging.Strategy.Name + ": create it, or name one to copy with --credentials NAMESPACE/NAME"
	if s.full && !t.namespaceExists {
		// The administrator can create the Secret only once this run has created the namespace.
		t.warnf("%s", problem)
		return nil
	}
	return errors.New(problem)
}

package recovery

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// plannedAtOnce is the number of etcds that are examined in parallel.
const plannedAtOnce = 8

// planner compares the cluster with the source. It has no client that could write to the cluster.
type planner struct {
	*options
	reader client.Reader
	mapper meta.RESTMapper
	out    *terminal.Terminal
	// flags are kubectl's connection flags.
	flags *genericclioptions.ConfigFlags
	now   func() time.Time

	source *importer.Inventory
	// staging is the class that the imported Backups get, and in whose store restores are staged. It differs from the
	// source's class only in a rehearsal.
	staging importer.Destinations
	// stagingCredentials are the S3 credentials of --credentials, if that is set.
	stagingCredentials importer.Credentials
	// countKeys asks a running etcd for its number of keys.
	countKeys func(context.Context, client.ObjectKey) (int64, error)
	// neverWritten reports whether a running etcd has shown that it was never written to.
	neverWritten func(context.Context, client.ObjectKey) bool
	// dataCreated asks a running etcd at which revision it got the data below a schema. It returns 0 for no data.
	dataCreated func(ctx context.Context, etcd client.ObjectKey, schema string) (int64, error)
	// mirrorInClassBucket is set if the source is a mirror that shares its bucket with a BackupClass.
	mirrorInClassBucket bool
	// logKeys are the public keys that verify the change logs of the source.
	logKeys changelog.Keys

	// recorded has the control planes in the source's newest records, each with the snapshot that lists it.
	recorded map[client.ObjectKey]*importer.Item
}

// plan finds the etcds in the source, and decides what each needs.
func (p *planner) plan(ctx context.Context) ([]*tenant, error) {
	p.out.Progressf("Listing the snapshots…")
	// The newest snapshot of each lineage, and the flawed ones, are enough to find the etcds. Package state lists the
	// older ones, one etcd at a time.
	p.source.Newest = 1
	p.source.KeepFlawed = true
	snapshots, err := p.source.Find(ctx)
	if err != nil {
		return nil, p.Explain(err)
	}
	p.recorded = recordedControlPlanes(snapshots)

	tenants := p.groupByEtcd(snapshots)
	if len(tenants) == 0 {
		if tenants, err = p.findDeletedChild(ctx); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(p.checkLineages(snapshots), p.checkEtcdNames(tenants)); err != nil {
		return nil, err
	}

	p.out.Progressf("Examining the tenants…")
	planEach(ctx, tenants, p.observe, p.chooseState, p.redirectToStaging)
	assignMoved(tenants)
	planEach(ctx, tenants,
		p.planNamespaces,
		p.checkLeftovers,
		p.planControlPlanes,
		p.planInstall,
		p.checkCredentials,
		p.checkPlanClasses,
		p.checkConfirmed,
	)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	p.compareRecordEnds(tenants, snapshots)
	useNewestTenants(tenants)
	return tenants, nil
}

// planEach runs some steps for each etcd. An error refuses that etcd.
func planEach(ctx context.Context, tenants []*tenant, steps ...step) {
	workqueue.ParallelizeUntil(ctx, plannedAtOnce, len(tenants), func(i int) {
		t := tenants[i]
		for _, run := range steps {
			if t.recoverable() {
				t.err = run(ctx, t)
			}
		}
	})
}

// checkEtcdNames refuses a mistyped etcd in a flag, which would otherwise be ignored.
func (p *planner) checkEtcdNames(tenants []*tenant) error {
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(p.choices)), p.overwriteEtcds) {
		namespace, etcd, _ := strings.Cut(name, "/")
		known := slices.ContainsFunc(tenants, func(t *tenant) bool { return t.name.String() == name })
		if !known && !namesEtcd(p.exclude, client.ObjectKey{Namespace: namespace, Name: etcd}) {
			return command.Errorf(command.ExitUsage, "--state or --overwrite-etcd names %q, "+
				"which is not among the etcds to recover: write NAMESPACE/NAME, as in %s", name, tenants[0].name)
		}
	}
	return nil
}

// checkLineages refuses a mistyped ID in --lineage, which would otherwise select nothing and be ignored.
func (p *planner) checkLineages(snapshots []*importer.Item) error {
	for _, input := range p.lineages {
		if input == state.NewestLineage {
			continue
		}
		matches := func(snapshot *importer.Item) bool { return lineage.Matches(input, snapshot.Lineage) }
		if !slices.ContainsFunc(snapshots, matches) {
			return command.Errorf(command.ExitUsage, "--lineage %q matches no snapshot: "+
				"give at least the first eight characters of an ID that '%s import --dry-run' lists, or %s",
				input, command.Name, state.NewestLineage)
		}
	}
	return nil
}

// groupByEtcd returns a tenant for each etcd that has snapshots and is not excluded, sorted by name.
func (p *planner) groupByEtcd(snapshots []*importer.Item) []*tenant {
	byName := map[client.ObjectKey]*tenant{}
	for _, snapshot := range snapshots {
		if snapshot.Namespace == "" {
			p.out.Notef("warning: skipped %s: %s\n", snapshot.Key, snapshot.Problem)
			continue
		}
		if namesEtcd(p.exclude, etcdOf(snapshot)) {
			continue
		}

		name := etcdOf(snapshot)
		t := byName[name]
		if t == nil {
			t = &tenant{name: name}
			t.overwriteConfirmed = p.overwrite || slices.Contains(p.overwriteEtcds, name.String())
			byName[name] = t
		}
		t.newest = append(t.newest, snapshot)
	}
	for _, t := range byName {
		t.scoped = p.allNamespaces || len(byName) > 1 || len(p.choices) > 0
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *tenant) int {
		return strings.Compare(a.name.String(), b.name.String())
	})
}

func (p *planner) stateReader() state.Reader {
	return state.Reader{
		Client:              p.reader,
		Source:              p.source,
		Identities:          p.Identities,
		LogKeys:             p.logKeys,
		ControllerNamespace: p.ControllerNamespace,
		Lineages:            p.lineages,
		Exclude:             p.exclude,
		Rehearsal:           p.rehearse,
	}
}

// chooseState sets the recovered state and its control planes. It forgets an earlier run's job that restores another.
func (p *planner) chooseState(ctx context.Context, t *tenant) error {
	chosen, err := p.readState(ctx, t)
	chosen.Warnings = append(t.Warnings, chosen.Warnings...)
	t.State = chosen
	if err != nil {
		return err
	}

	switch {
	case !t.resumed():
	case t.OfEarlierRun():
		if state.NoteOf(t.job).Rehearsal && !p.rehearse {
			t.Warnf("a rehearsal has restored it, and what was written during the rehearsal stays")
		}
	case t.restoreRunning():
		return p.errRestoreRunning(t, t.job.Name)
	default:
		t.replaced = state.NoteOf(t.job)
		if !t.Outdated.IsZero() && !t.replaced.OnlyRehearsed() {
			// The --overwrite of a repeated command was meant for the data before the recovery.
			t.overwriteConfirmed = slices.Contains(p.overwriteEtcds, t.name.String())
		}
		t.job = nil
		t.restored = false
	}

	for _, stored := range t.Stored {
		cp, err := newControlPlane(stored.Listed, stored.Document)
		if err != nil {
			return err
		}
		t.controlPlanes = append(t.controlPlanes, cp)
	}
	return nil
}

func (p *planner) readState(ctx context.Context, t *tenant) (state.State, error) {
	request := state.Request{Etcd: t.name, Choice: p.choiceFor(t.name), Scoped: t.scoped, HasData: t.hasData()}
	if t.deleted != nil {
		return p.readDeletedState(ctx, t, request)
	}
	var err error
	request.Job = t.job
	if request.OwnClusters, err = p.ownClusters(ctx, t); err != nil {
		return state.State{}, err
	}
	return p.stateReader().Choose(ctx, request, t.newest)
}

// checkConfirmed refuses to replace data if there is no prompt at which the user could confirm that.
func (p *planner) checkConfirmed(_ context.Context, t *tenant) error {
	if p.yes && t.needsConfirmation() {
		return p.errHasData(t)
	}
	return nil
}

// checkCredentials checks that the restore will have the S3 credentials to stage its snapshot.
func (p *planner) checkCredentials(ctx context.Context, t *tenant) error {
	if t.resumed() {
		return nil
	}
	name := t.Snapshot.Object().CredentialsSecretName
	copiedByThisRun := p.credentials != ""
	copiedByPlatform := name == credentials.SecretName // by Cozystack or by the controller
	if copiedByThisRun || copiedByPlatform {
		return nil
	}

	exists, err := p.getIfExists(ctx, client.ObjectKey{Namespace: t.name.Namespace, Name: name}, &corev1.Secret{})
	if err != nil {
		return err
	}
	if exists {
		return nil
	}

	problem := "a restore needs Secret " + name + " in its namespace, with the S3 credentials of strategy " +
		p.staging.Strategy.Name + ": create it, or name one to copy with --credentials NAMESPACE/NAME"
	if p.full && !t.namespaceExists {
		// The administrator can create the Secret only once this run has created the namespace.
		t.Warnf("%s", problem)
		return nil
	}
	return errors.New(problem)
}

// Package planning compares the cluster with the source, and decides what each etcd and control plane needs. It
// changes nothing. Only a Planner has clients: the methods of Options and Tenant decide, from the flags and from what
// has been read. Package recovery defines the terms.
package planning

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// plannedAtOnce is the number of etcds that are examined in parallel.
const plannedAtOnce = 8

// Planner compares the cluster with the source. It has no client that could write to the cluster.
type Planner struct {
	*Options
	Reader client.Reader
	mapper meta.RESTMapper
	out    *terminal.Terminal
	// flags are kubectl's connection flags.
	flags *genericclioptions.ConfigFlags
	now   func() time.Time

	Inventory *importer.Inventory
	// Staging is the class that the imported Backups get, and in whose store restores are staged. It differs from the
	// source's class only in a rehearsal.
	Staging importer.Destinations
	// StagingCredentials are the S3 credentials of --credentials, if that is set.
	StagingCredentials importer.Credentials
	// CountKeys asks a running etcd for its number of keys.
	CountKeys func(context.Context, client.ObjectKey) (int64, error)
	// NeverWritten reports whether a running etcd has shown that it was never written to.
	NeverWritten func(context.Context, client.ObjectKey) bool
	// DataCreated asks a running etcd at which revision it got the data below a schema. It returns 0 for no data.
	DataCreated func(ctx context.Context, etcd client.ObjectKey, schema string) (int64, error)
	// MirrorInClassBucket is set if the source is a mirror that shares its bucket with a BackupClass.
	MirrorInClassBucket bool
	// LogKeys are the public keys that verify the change logs of the source.
	LogKeys changelog.Keys

	// PrimaryStore opens the store of the class's object for an etcd's namespace. It is nil if there is no way to.
	PrimaryStore func(ctx context.Context, namespace string, object backupstrategy.S3Object) (changelog.Bucket, error)

	// primaryLog and patience are how a mirror's change logs are continued.
	primaryLog func(context.Context, *importer.Item) (changelog.Log, error)
	patience   time.Duration
	// scoped means that a suggested flag must name its etcd, because the command covers others too.
	scoped bool
	// recorded has the control planes in the source's newest records, each with the snapshot that lists it.
	recorded map[client.ObjectKey]*importer.Item
}

// NewPlanner returns a planner that still needs its source, and the functions that ask an etcd.
func NewPlanner(env *command.Env, o *Options, reader client.Reader, mapper meta.RESTMapper) Planner {
	return Planner{Options: o, Reader: reader, mapper: mapper, out: env.Terminal, flags: env.Flags, now: env.Now}
}

// Plan finds the etcds in the source, and decides what each needs.
func (p *Planner) Plan(ctx context.Context) ([]*Tenant, error) {
	p.out.Progressf("Listing the snapshots…")
	// The newest snapshot of each lineage, and the flawed ones, are enough to find the etcds. Package state lists the
	// older ones, one etcd at a time.
	p.Inventory.Newest = 1
	p.Inventory.KeepFlawed = true
	snapshots, err := p.Inventory.Find(ctx)
	if err != nil {
		return nil, p.Explain(err)
	}
	p.recorded = recordedControlPlanes(snapshots)

	tenants, err := p.findEtcds(ctx, snapshots)
	if err != nil {
		return nil, err
	}
	p.scoped = p.AllNamespaces || len(tenants) > 1 || len(p.Choices) > 0
	if err := p.prepareNewerSources(ctx); err != nil {
		return nil, err
	}

	p.out.Progressf("Examining the tenants…")
	planEach(ctx, tenants, p.observe, p.chooseState)
	assignMoved(tenants)
	holdBackPossiblyMoved(tenants)
	holdBackMovedInLog(tenants)
	listed := sync.OnceValues(func() (kamajiObjects, error) { return p.listKamajiObjects(ctx) })
	planEach(ctx, tenants,
		p.observeSettled,
		decide(p.applyVerdicts),
		decide(p.redirectToStaging),
		p.planNamespaces,
		func(_ context.Context, t *Tenant) error { return t.checkLeftovers(listed) },
		p.checkExclusions,
		p.observeControlPlanes,
		decide(p.planControlPlanes),
		p.planInstall,
		p.checkCredentials,
		p.checkPlanClasses,
		decide(p.checkConfirmed),
	)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	p.compareRecordEnds(tenants, snapshots)
	useNewestTenants(tenants)
	p.warnOfUnknownExclusions(tenants)

	// An ancestor's etcd is of no concern if another etcd had the child's control planes later.
	tenants = slices.DeleteFunc(tenants, func(t *Tenant) bool {
		return errors.Is(t.Refusal, ErrUndecided) && len(t.Records) == 0
	})
	for _, t := range tenants {
		t.refuseIfUndecided()
	}
	return tenants, nil
}

// findEtcds returns the etcds of the selected namespaces, and those of ancestors on which they have lost control planes.
func (p *Planner) findEtcds(ctx context.Context, snapshots []*importer.Item) ([]*Tenant, error) {
	tenants := p.groupByEtcd(snapshots)
	ofAncestors, err := p.findOnAncestors(ctx, snapshots)
	if err != nil {
		return nil, err
	}
	tenants = append(tenants, ofAncestors...)
	if len(tenants) == 0 {
		if excludesWholeChild := !p.AllNamespaces && len(p.recorded) > 0; excludesWholeChild {
			return nil, nil
		}
		return nil, command.Errorf(command.ExitNotFound, "%s has no snapshot to recover, and no deleted control plane "+
			"on an ancestor's etcd. Check the namespace and the destination; '%s import --dry-run' lists what is there",
			p.DescribeSource(), command.Name)
	}
	return tenants, cmp.Or(p.checkLineages(snapshots), p.checkEtcdNames(tenants))
}

// warnOfUnknownExclusions points out a mistyped name. It is no error, because a later run may no longer know the name.
func (p *Planner) warnOfUnknownExclusions(tenants []*Tenant) {
	known := slices.Collect(maps.Keys(p.recorded))
	allWereRead := len(p.Exclude) == 0
	for _, t := range tenants {
		allWereRead = allWereRead && t.Snapshot != nil
		for _, record := range t.Records {
			known = append(known, record.Name())
		}
	}
	for _, name := range p.ExcludedControlPlanes {
		named := state.Wishes{Exclude: []string{name}, NameIsEnough: !p.AllNamespaces}
		if allWereRead && !slices.ContainsFunc(known, named.Excludes) {
			p.out.Notef("warning: --%s %q matches no control plane\n", excludeControlPlanes, name)
		}
	}
}

// planEach runs some steps for each etcd. An error refuses that etcd.
func planEach(ctx context.Context, tenants []*Tenant, steps ...func(context.Context, *Tenant) error) {
	workqueue.ParallelizeUntil(ctx, plannedAtOnce, len(tenants), func(i int) {
		t := tenants[i]
		for _, run := range steps {
			if !t.Refused() {
				t.Refusal = run(ctx, t)
			}
		}
	})
}

// decide makes a step of a function that reads nothing.
func decide(decision func(*Tenant) error) func(context.Context, *Tenant) error {
	return func(_ context.Context, t *Tenant) error { return decision(t) }
}

// checkEtcdNames refuses a mistyped etcd in a flag, which would otherwise be ignored.
func (p *Planner) checkEtcdNames(tenants []*Tenant) error {
	for _, value := range slices.Concat(slices.Sorted(maps.Keys(p.Choices)), p.overwriteEtcds) {
		name, _, _ := strings.Cut(value, "=")
		namespace, etcd, _ := strings.Cut(name, "/")
		known := slices.ContainsFunc(tenants, func(t *Tenant) bool { return t.Name.String() == name })
		if !known && !namesEtcd(p.Exclude, client.ObjectKey{Namespace: namespace, Name: etcd}) {
			return command.Errorf(command.ExitUsage, "--state or --overwrite-etcd names %q, "+
				"which is not among the etcds to recover: write NAMESPACE/NAME, as in %s", name, tenants[0].Name)
		}
	}
	return nil
}

// checkLineages refuses a mistyped ID in --lineage, which would otherwise select nothing and be ignored.
func (p *Planner) checkLineages(snapshots []*importer.Item) error {
	for _, input := range p.Lineages {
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
func (p *Planner) groupByEtcd(snapshots []*importer.Item) []*Tenant {
	byName := map[client.ObjectKey]*Tenant{}
	for _, snapshot := range snapshots {
		if snapshot.Namespace == "" {
			p.out.Notef("warning: skipped %s: %s\n", snapshot.Key, snapshot.Problem)
			continue
		}
		if namesEtcd(p.Exclude, etcdOf(snapshot)) {
			continue
		}

		name := etcdOf(snapshot)
		t := byName[name]
		if t == nil {
			t = &Tenant{Name: name}
			t.MayOverwrite = p.Overwrite || slices.Contains(p.overwriteEtcds, name.String())
			byName[name] = t
		}
		t.newest = append(t.newest, snapshot)
	}
	return sortedByName(byName)
}

func sortedByName(byName map[client.ObjectKey]*Tenant) []*Tenant {
	return slices.SortedFunc(maps.Values(byName), func(a, b *Tenant) int {
		return strings.Compare(a.Name.String(), b.Name.String())
	})
}

func (p *Planner) stateReader() state.Reader {
	return state.Reader{
		Client:              p.Reader,
		Source:              p.Inventory,
		Identities:          p.Identities,
		LogKeys:             p.LogKeys,
		ControllerNamespace: p.ControllerNamespace,
		PrimaryLog:          p.primaryLog,
		Patience:            p.patience,
		Progressf:           p.out.Progressf,
		Full:                p.Full,
	}
}

// chooseState sets the recovered state and its control planes. It forgets an earlier run's job that restores another.
func (p *Planner) chooseState(ctx context.Context, t *Tenant) error {
	chosen, err := p.readState(ctx, t)
	chosen.Warnings = append(t.Warnings, chosen.Warnings...)
	t.State = chosen
	if chosen.Question != nil {
		t.Questions = append(t.Questions, command.Explain(chosen.Question))
	}
	if err != nil {
		return err
	}

	switch {
	case !t.Resumed():
	case t.OfEarlierRun():
		if state.NoteOf(t.Job).Rehearsal && !p.Rehearse {
			t.Warnf("a rehearsal has restored it, and what was written during the rehearsal stays")
		}
	case t.RestoreRunning():
		return p.ErrRestoreRunning(t, t.Job.Name)
	default:
		t.Replaced = state.NoteOf(t.Job)
		if !t.Outdated.IsZero() && !t.Replaced.OnlyRehearsed() {
			t.servedSince = t.Job.Name
			t.MayOverwrite = slices.Contains(p.overwriteEtcds, t.overwriteValue())
		}
		t.Job = nil
		t.Restored = false
	}
	return nil
}

func (p *Planner) readState(ctx context.Context, t *Tenant) (state.State, error) {
	request := state.Request{
		Etcd:       t.Name,
		Choice:     p.ChoiceFor(t.Name),
		Lineages:   p.Lineages,
		Wishes:     p.wishes(),
		Rehearsal:  p.Rehearse,
		Scoped:     p.scoped,
		Running:    t.Cluster != nil,
		FailedJobs: t.failedJobs,
		HasData:    t.HasData(),
	}
	if t.OnlyChild() {
		return p.readChildState(ctx, t, request)
	}
	var err error
	request.Job = t.Job
	if request.OwnClusters, err = p.ownClusters(ctx, t); err != nil {
		return state.State{}, err
	}
	return p.stateReader().Choose(ctx, request, t.newest)
}

// checkConfirmed refuses to replace data if there is no prompt at which the user could confirm that.
func (o *Options) checkConfirmed(t *Tenant) error {
	if o.Yes && t.NeedsConfirmation() {
		return t.Answers.ErrHasData(t)
	}
	return nil
}

// checkCredentials checks that the restore will have the S3 credentials to stage its snapshot.
func (p *Planner) checkCredentials(ctx context.Context, t *Tenant) error {
	if t.Resumed() {
		return nil
	}
	name := t.Snapshot.Object().CredentialsSecretName
	copiedByThisRun := p.Credentials != ""
	copiedByPlatform := name == credentials.SecretName // by Cozystack or by the controller
	copiedByRestore := name == credentials.DedicatedSecretName
	shared := copiedByPlatform || copiedByRestore
	if p.Rehearse && copiedByThisRun && shared {
		t.Warnf("the shared S3 credentials can overwrite those of --credentials in Secret %s: "+
			"name another Secret in strategy %s", name, p.Staging.Strategy.Name)
	}
	// A shared Secret is copied for a job, but a rehearsal from a bucket needs it before it creates one.
	copiedInTime := shared && !p.RehearsesFromBucket()
	if copiedByThisRun || copiedInTime {
		return nil
	}

	exists, err := p.GetIfExists(ctx, client.ObjectKey{Namespace: t.Name.Namespace, Name: name}, &corev1.Secret{})
	if err != nil {
		return err
	}
	if exists {
		return nil
	}
	if shared {
		return fmt.Errorf("a rehearsal from a bucket needs Secret %s before the controller copies it: "+
			"name another Secret in strategy %s, and give its S3 credentials with --credentials NAMESPACE/NAME",
			name, p.Staging.Strategy.Name)
	}

	problem := "a restore needs Secret " + name + " in its namespace, with the S3 credentials of strategy " +
		p.Staging.Strategy.Name + ": create it, or name one to copy with --credentials NAMESPACE/NAME"
	if p.Full && !t.NamespaceExists {
		// The administrator can create the Secret only once this run has created the namespace.
		t.Warnf("%s", problem)
		return nil
	}
	return errors.New(problem)
}

// SourceTrusted reports whether tenants are unable to write the source.
func (p *Planner) SourceTrusted() bool {
	return p.FromMirror() && !p.MirrorInClassBucket
}

// Hints returns the scope for commands that are suggested in an etcd's namespace.
func (p *Planner) Hints(t *Tenant) hint.Scope {
	return hint.NewScope(p.flags, t.Name.Namespace)
}

// redirectToStaging assigns the snapshots of a rehearsal to the staging class. It refuses the etcd if that class has
// the source's bucket. Only the buckets' names are compared, because one store can have several endpoints.
func (p *Planner) redirectToStaging(t *Tenant) error {
	if !p.Rehearse {
		return nil
	}
	sourceBucket := t.Snapshot.Object().Bucket
	if p.FromMirror() {
		sourceBucket = p.Inventory.Mirror.Destination.Bucket
	}

	snapshots := []*importer.Item{t.Snapshot}
	for _, cp := range t.ControlPlanes {
		snapshots = append(snapshots, t.StateOf(cp).Snapshot)
	}
	for _, snapshot := range snapshots {
		if err := snapshot.StoreIn(p.Staging); err != nil {
			return err
		}
	}
	stagingBucket := t.Snapshot.Object().Bucket
	if stagingBucket == sourceBucket {
		return fmt.Errorf("BackupClass %q has the source's bucket %q, so the restore could write to the source: "+
			"give --staging-class a bucket with another name", p.StagingClass, sourceBucket)
	}
	return nil
}

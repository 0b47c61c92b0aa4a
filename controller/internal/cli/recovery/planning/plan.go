// Package planning makes the plan of a recovery, and changes nothing. A Planner first reads the states that the flags
// name, and what the cluster has (read.go). Options then decide what each etcd and control plane needs, without a
// client (decide.go). Package recovery defines the terms.
package planning

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Planner compares the cluster with the source. It has no client that could write to the cluster.
type Planner struct {
	*Options
	Reader deps.Uncached
	mapper meta.RESTMapper
	out    *terminal.Terminal
	// flags are kubectl's connection flags.
	flags *genericclioptions.ConfigFlags
	now   func() time.Time

	Inventory *importer.Inventory
	// Staging is the class that the imported Backups get, and in whose store restores are staged. It differs from the
	// source's class only in a rehearsal.
	Staging importer.Destinations
	// StagingCredentials are the S3 credentials of --credentials, if that names one Secret for all namespaces.
	StagingCredentials importer.Credentials
	// DedicatedSource is the controller's source of the dedicated bucket's credentials, if it is known to have one.
	DedicatedSource client.ObjectKey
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

	// PrimaryStore opens the store of the class's object for an etcd's namespace.
	PrimaryStore func(ctx context.Context, namespace string, object backupstrategy.S3Object) (changelog.Bucket, error)

	// seen has all snapshots that were listed, and Unsearched the places that could not be listed, with the causes.
	seen           *state.Sightings
	Unsearched     []string
	mirrorReadOnly bool
	// allControlPlanes lists the cluster's control planes at its first call.
	allControlPlanes func() ([]kamajiv1alpha1.TenantControlPlane, error)

	// primaryLog and patience are how a mirror's change logs are continued.
	primaryLog func(context.Context, *importer.Item) (changelog.Log, error)
	patience   time.Duration
	// scoped means that a suggested flag must name its etcd, because the command covers others too.
	scoped bool
	// recorded has the control planes in the source's newest records, each with the snapshot that lists it.
	recorded map[client.ObjectKey]*importer.Item
	// etcdsOf has the etcds that have had each control plane, as far as the run has read them.
	etcdsOf map[client.ObjectKey][]client.ObjectKey
	// unwanted are the control planes of the etcds that have no plan.
	unwanted []Omission
}

// NewPlanner returns a planner that still needs its source, and the functions that ask an etcd.
func NewPlanner(env *command.Env, o *Options, reader client.Reader, mapper meta.RESTMapper) Planner {
	uncached := deps.Uncached{Reader: reader}
	return Planner{Options: o, Reader: uncached, mapper: mapper, out: env.Terminal, flags: env.Flags, now: env.Now}
}

// Plan finds the etcds in the source, and decides what each needs.
func (p *Planner) Plan(ctx context.Context) ([]*EtcdPlan, error) {
	found, err := p.read(ctx)
	if err != nil {
		return nil, err
	}
	p.warnOfUnknownNames(found.etcds)
	etcds := p.decide(found)

	p.etcdsOf = map[client.ObjectKey][]client.ObjectKey{}
	for name, claims := range claimsOf(etcds) {
		for _, c := range claims {
			p.etcdsOf[name] = append(p.etcdsOf[name], c.etcd.Name)
		}
	}
	return p.setAsideUnwanted(etcds), nil
}

// IsOnOtherEtcd reports whether the source has a control plane's data on another etcd than this one.
func (p *Planner) IsOnOtherEtcd(t *EtcdPlan, controlPlane client.ObjectKey) bool {
	return slices.ContainsFunc(p.etcdsOf[controlPlane], func(etcd client.ObjectKey) bool { return etcd != t.Name })
}

// Replan returns a new plan after the creation of the namespaces, which the first has assumed. Now only what the
// cluster shows counts.
func (p *Planner) Replan(ctx context.Context, first *EtcdPlan) (*EtcdPlan, error) {
	t := first.clone()
	t.NamespaceExists = true
	t.namespacesDone = true
	if err := errors.Join(p.observeEach(ctx, t, t.ControlPlanes), p.observeCredentials(ctx, t)); err != nil {
		return t, err
	}
	return t, errors.Join(p.planControlPlanes(t), p.checkRebuild(t), p.checkCredentials(t))
}

// warnOfUnknownNames points out a mistyped name. It is no error, because a later run may no longer know the name.
func (p *Planner) warnOfUnknownNames(etcds []*EtcdPlan) {
	known := slices.Collect(maps.Keys(p.recorded))
	unusedChoices := maps.Clone(p.Choices)
	allWereRead := len(p.Exclude) == 0
	for _, t := range etcds {
		allWereRead = allWereRead && t.Snapshot != nil
		delete(unusedChoices, t.Name.String())
		for _, record := range t.Records {
			delete(unusedChoices, state.Subject(t.Name, record.Name()))
			known = append(known, record.Name())
		}
	}
	for subject := range unusedChoices {
		p.out.Notef("warning: --state %q matches nothing that is recovered\n", subject)
	}
	for _, name := range p.ExcludedControlPlanes {
		named := state.Wishes{Exclude: []string{name}, NameIsEnough: !p.AllNamespaces}
		if allWereRead && !slices.ContainsFunc(known, named.Excludes) {
			p.out.Notef("warning: --%s %q matches no control plane\n", excludeControlPlanes, name)
		}
	}
}

// SourceTrusted reports whether tenants were unable to write the recovery documents that are read.
func (p *Planner) SourceTrusted() bool {
	if p.FromPrivateStore {
		// Only --identity opens the documents from before the store became private.
		return len(p.Identities) == 0
	}
	return p.FromMirror() && !p.MirrorInClassBucket
}

// Hints returns the scope for commands that are suggested in an etcd's namespace.
func (p *Planner) Hints(t *EtcdPlan) hint.Scope {
	return hint.NewScope(p.flags, t.Name.Namespace)
}

// Package fleet gets the assessment of etcds for the plugin: from their objects, or from the controller's EtcdProtections.
package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
)

// Etcd is an assessment, and the connection that suggested commands repeat.
type Etcd struct {
	*assessment.Etcd
	hints hint.Scope
}

// New returns an Etcd that is not assessed.
func New(namespace, name string) *Etcd {
	return &Etcd{Etcd: &assessment.Etcd{Namespace: namespace, Name: name}}
}

// Command returns a command of the plugin for this etcd's cluster and namespace.
func (e *Etcd) Command(args ...string) string { return e.hints.In(e.Namespace).Plugin(args...) }

// CommandOn is Command for the commands that select an etcd. It names this one if its namespace has others.
func (e *Etcd) CommandOn(args ...string) string { return e.Command(e.Select(args...)...) }

// Describe returns the message of a problem, followed by its command.
func (e *Etcd) Describe(p protectionv1alpha1.Problem) string {
	switch {
	case len(p.Command) == 0:
		return p.Message
	case p.Command[0] == "why":
		return p.Message + " See: " + e.Command(p.Command...)
	}
	return p.Message + " Run: " + e.Command(p.Command...)
}

// IsIncomplete reports whether the user may not read what an etcd's health or protection follows from.
func IsIncomplete(e *Etcd) bool { return e.Incomplete }

// Source is where the assessments come from.
type Source struct {
	Reader client.Reader
	// EachBackup visits the Backups of a namespace, or of all if it is empty.
	EachBackup func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error
	Now        time.Time
	// Hints is the connection that suggested commands repeat.
	Hints hint.Scope
	// Observed has what the plugin itself has just found out about some etcds.
	Observed map[client.ObjectKey]*protectionv1alpha1.HealthCheck
}

// NewSource returns a Source for the cluster of env.
func NewSource(env *command.Env) (Source, error) {
	c, err := env.Client()
	if err != nil {
		return Source{}, err
	}
	config, err := env.RESTConfig()
	if err != nil {
		return Source{}, err
	}
	backups, err := assessment.NewBackupStream(config)
	return Source{Reader: c, EachBackup: backups.Each, Now: env.Now(), Hints: hint.NewScope(env.Flags, "")}, err
}

// Load assesses the etcds of a namespace, or of all if it is empty. Those that need attention come first. Kinds that the user may not
// list are added to omitted, unless that leaves nothing to show.
func (s Source) Load(ctx context.Context, namespace string, omitted *command.Omissions) ([]*Etcd, error) {
	source := assessment.Source{
		Each:       s.each,
		EachBackup: s.EachBackup,
		Tolerate:   omitted.Tolerate,
		Evidence:   s.readEvidence(ctx, namespace),
		Now:        s.Now,
	}
	assessed, err := source.Assess(ctx, namespace)
	if err != nil {
		return nil, err
	}
	return s.complete(ctx, assessed)
}

// Reassess assesses again the namespaces of the etcds in s.Observed, and returns all etcds with those that need attention first. An etcd
// stays as it is if the user may not read its objects.
func (s Source) Reassess(ctx context.Context, etcds []*Etcd) []*Etcd {
	namespaces := map[string]bool{}
	for key := range s.Observed {
		namespaces[key.Namespace] = true
	}
	again := map[client.ObjectKey]*Etcd{}
	for namespace := range namespaces {
		loaded, _ := s.Load(ctx, namespace, &command.Omissions{})
		for _, e := range loaded {
			again[client.ObjectKey{Namespace: e.Namespace, Name: e.Name}] = e
		}
	}
	for i, e := range etcds {
		if newer := again[client.ObjectKey{Namespace: e.Namespace, Name: e.Name}]; newer != nil && !newer.Incomplete {
			etcds[i] = newer
		}
	}
	slices.SortFunc(etcds, compare)
	return etcds
}

func (s Source) each(ctx context.Context, empty client.ObjectList, visit func(runtime.Object), opts ...client.ListOption) error {
	return command.Each(ctx, s.Reader, empty, visit, opts...)
}

// complete adds what only the plugin knows, and sorts the etcds.
func (s Source) complete(ctx context.Context, assessed []*assessment.Etcd) (etcds []*Etcd, _ error) {
	if err := s.readHeads(ctx, assessed); err != nil {
		return nil, fmt.Errorf("read the heads of the change logs: %w", err)
	}
	for _, e := range assessed {
		etcds = append(etcds, &Etcd{Etcd: e, hints: s.Hints})
	}
	slices.SortFunc(etcds, compare)
	return etcds, nil
}

// readHeads reads how far the open logs are stored, with one request or list. Tenants may not, and then rely on the Plan's condition.
func (s Source) readHeads(ctx context.Context, etcds []*assessment.Etcd) error {
	// An etcd accepts only the ConfigMap in its controller's namespace, since any tenant can create a namesake.
	wanted := map[client.ObjectKey]*assessment.Etcd{}
	var one client.ObjectKey
	for _, e := range etcds {
		if e.ChangeLog.Enabled() && len(e.ChangeLog.Windows) > 0 {
			one = client.ObjectKey{Namespace: e.ControllerNamespace, Name: logstate.Name(e.Namespace, e.Name)}
			wanted[one] = e
		}
	}
	add := func(cm *corev1.ConfigMap) {
		e := wanted[client.ObjectKeyFromObject(cm)]
		if e == nil {
			return
		}
		if state, err := logstate.Decode(cm); err == nil && state.Logs.Open != nil && state.Assignment != nil {
			through := state.Logs.Open.Head.Through
			e.AddHead(through, s.Now.Sub(through) > logstate.MaxLag(state.Assignment.FlushInterval.Duration))
		}
	}
	var err error
	switch cm := new(corev1.ConfigMap); {
	case len(wanted) > 1:
		err = command.Each(ctx, s.Reader, &corev1.ConfigMapList{}, add, client.HasLabels{logstate.Label})
	case len(wanted) == 1 && backupsv1alpha1.PossibleName(one.Namespace):
		if err = s.Reader.Get(ctx, one, cm); err == nil {
			add(cm)
		}
	}
	if apierrors.IsForbidden(err) {
		return nil
	}
	return client.IgnoreNotFound(err)
}

// compare puts what needs attention first.
func compare(a, b *Etcd) int {
	urgency := func(e *Etcd) (n int) {
		for _, applies := range []bool{
			e.Health.Bad() && e.Health != protectionv1alpha1.Degraded, e.Protection == protectionv1alpha1.NoBackup, e.Health.Bad(),
			e.Autoscaler.Blocked(), e.Protection.Bad(), e.NeedsAttention(), len(e.PendingApprovals) > 0,
		} {
			if n *= 2; applies {
				n++
			}
		}
		return n
	}
	return cmp.Or(cmp.Compare(urgency(b), urgency(a)), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

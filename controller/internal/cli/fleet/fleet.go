// Package fleet gets the assessments of etcds for the plugin. Source.Load assesses the etcds from their own objects,
// and Source.Stored reads the assessments that the controller has stored in EtcdProtections.
package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// Etcd is the assessment of an etcd, together with what is needed to suggest commands for it.
type Etcd struct {
	*assessment.Etcd
	// RecoveryPoint is nil if nothing of the running cluster can be restored, or if the store cannot be read.
	RecoveryPoint *RecoveryPoint `json:"recoveryPoint,omitempty"`
	// Isolation is the controller's report, if several control planes share the etcd.
	Isolation *protectionv1alpha1.Isolation `json:"isolation,omitempty"`
	// hints has the user's connection flags, which suggested commands repeat.
	hints hint.Scope
}

// New returns an Etcd that is not assessed.
func New(namespace, name string) *Etcd {
	return &Etcd{Etcd: &assessment.Etcd{Namespace: namespace, Name: name}}
}

// Command returns a command of the plugin for this etcd's Kubernetes cluster and namespace.
func (e *Etcd) Command(args ...string) string { return e.Hints().Plugin(args...) }

// CommandOn is like Command, for the commands that select an etcd. It names this etcd if the namespace has others.
func (e *Etcd) CommandOn(args ...string) string { return e.Command(e.Select(args...)...) }

// Hints returns the scope of the commands that are suggested for this etcd.
func (e *Etcd) Hints() hint.Scope { return e.hints.In(e.Namespace) }

// BringBack describes one of the etcd's DeletedApplications, with the command that brings it back.
func (e *Etcd) BringBack(deleted protectionv1alpha1.DeletedApplication) hint.Step {
	return command.BringBack(cozystack.ApplicationOfEtcdName(e.Name), deleted, e.Hints())
}

// Describe returns the message of a problem, followed by the command that explains or fixes the problem.
func (e *Etcd) Describe(problem protectionv1alpha1.Problem) string {
	switch {
	case len(problem.Command) == 0:
		return problem.Message
	case problem.Command[0] == "why":
		return problem.Message + " See: " + e.Command(problem.Command...)
	default:
		return problem.Message + " Run: " + e.Command(problem.Command...)
	}
}

// IsolationWarning says why the control planes of a shared etcd are not isolated. It returns "" if they are, or if the
// etcd is not shared.
func (e *Etcd) IsolationWarning() string {
	if e.Isolation == nil || e.Isolation.Message == "" {
		return ""
	}
	switch e.Isolation.Authentication {
	case protectionv1alpha1.AuthenticationOff:
		return "The control planes are not isolated from each other, because " + e.Isolation.Message
	case protectionv1alpha1.AuthenticationOn:
		return "Authentication is on, but " + e.Isolation.Message
	default:
		return "The control planes may not be isolated from each other, because " + e.Isolation.Message
	}
}

// IsIncomplete reports whether the user may not list some objects that an etcd's health or protection depends on.
func IsIncomplete(e *Etcd) bool { return e.Incomplete }

// Source provides the assessments of one Kubernetes cluster.
type Source struct {
	Reader client.Reader
	// EachBackup visits the Backups of a namespace, or of all namespaces if namespace is empty.
	EachBackup func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error
	Now        time.Time
	// Hints has the user's connection flags, which suggested commands repeat.
	Hints hint.Scope
	// Observed has the health checks that the plugin itself has just made. Not every etcd has one.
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
	backups, err := inventory.NewStream(config)
	if err != nil {
		return Source{}, err
	}

	// Each suggested command gets the namespace of its own etcd.
	const noNamespace = ""
	return Source{
		Reader:     c,
		EachBackup: backups.Each,
		Now:        env.Now(),
		Hints:      hint.NewScope(env.Flags, noNamespace),
	}, nil
}

// Load assesses the etcds of a namespace, or of all namespaces if namespace is empty. The etcds that need attention
// come first. Kinds that the user may not list are added to omitted. Load fails if that leaves nothing to show.
func (s Source) Load(ctx context.Context, namespace string, omitted *command.Omissions) ([]*Etcd, error) {
	stored, storedErr := s.readProtections(ctx, namespace)
	source := assessment.Source{
		Each:       s.each,
		Reader:     s.Reader,
		EachBackup: s.EachBackup,
		Tolerate:   omitted.Tolerate,
		Evidence:   s.evidenceFrom(stored, storedErr),
		Now:        s.Now,
	}
	assessed, err := source.Assess(ctx, namespace)
	if err != nil {
		return nil, err
	}
	return s.completeAndSort(ctx, assessed, stored)
}

// each implements assessment.Source.Each with requests to the API server.
func (s Source) each(
	ctx context.Context, empty client.ObjectList, visit func(runtime.Object), opts ...client.ListOption,
) error {
	return command.Each(ctx, s.Reader, empty, visit, opts...)
}

// completeAndSort adds to each assessment the time up to which its change log is stored, its isolation, and the user's
// connection flags. It puts the most urgent etcds first.
func (s Source) completeAndSort(
	ctx context.Context, assessed []*assessment.Etcd, stored storedProtections,
) ([]*Etcd, error) {
	if err := s.readHeads(ctx, assessed); err != nil {
		return nil, fmt.Errorf("read the heads of the change logs: %w", err)
	}

	isolations := map[client.ObjectKey]*protectionv1alpha1.Isolation{}
	for _, protection := range stored.current {
		isolations[client.ObjectKeyFromObject(protection)] = protection.Status.Isolation
	}

	var etcds []*Etcd
	for _, e := range assessed {
		isolation := isolations[client.ObjectKey{Namespace: e.Namespace, Name: e.Name}]
		etcds = append(etcds, &Etcd{Etcd: e, RecoveryPoint: recoveryPointOf(e), Isolation: isolation, hints: s.Hints})
	}
	slices.SortFunc(etcds, compareByUrgency)
	return etcds, nil
}

// urgencyCriteria decide the order of etcds, starting with the most important criterion.
var urgencyCriteria = []func(*Etcd) bool{
	func(e *Etcd) bool { return e.Health.Bad() && e.Health != protectionv1alpha1.Degraded },
	func(e *Etcd) bool { return e.Protection == protectionv1alpha1.NoBackup },
	func(e *Etcd) bool { return e.Health.Bad() },
	func(e *Etcd) bool { return e.Autoscaler.Blocked() },
	func(e *Etcd) bool { return e.Protection.Bad() },
	func(e *Etcd) bool { return e.NeedsAttention() },
	func(e *Etcd) bool { return e.FailedBackupJob != "" },
	func(e *Etcd) bool { return len(e.PendingApprovals) > 0 },
}

// compareByUrgency puts the more urgent etcd first. The first criterion that only one of the two etcds meets decides.
// Equally urgent etcds are ordered by namespace and name.
func compareByUrgency(a, b *Etcd) int {
	for _, isUrgent := range urgencyCriteria {
		if isUrgent(a) == isUrgent(b) {
			continue
		}
		if isUrgent(a) {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

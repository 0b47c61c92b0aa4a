package status

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
)

// ownEtcd summarizes the etcd that belongs to a Kubernetes application.
type ownEtcd struct {
	Name       string                        `json:"name"`
	Health     protectionv1alpha1.Health     `json:"health"`
	Protection protectionv1alpha1.Protection `json:"protection"`

	// statusCommand shows the etcd in full.
	statusCommand string
}

// addOwnEtcd adds the application's own etcd, if it has one, with the problems that the status of that etcd lists. The
// KubernetesProtection has only some of them, and none of their remedies.
func (c *collector) addOwnEtcd(ctx context.Context, env *command.Env, source fleet.Source, app *application) error {
	name, err := command.OwnEtcdOf(ctx, c, app.Namespace, app.Kubernetes)
	if name == "" {
		return err
	}
	r, err := c.readAssessment(ctx, env, source, client.ObjectKey{Namespace: app.Namespace, Name: name})
	if err != nil {
		return err
	}
	app.Etcd = &ownEtcd{
		Name:          name,
		Health:        r.Health,
		Protection:    r.Protection,
		statusCommand: r.Command("status", "--etcd="+name),
	}

	app.DeletedApplications = r.DeletedApplications
	app.Deleted = c.readDeleted(ctx, r.Etcd)
	if app.Health == protectionv1alpha1.Missing || r.Health == protectionv1alpha1.Deleted || r.ApplicationIsGone() {
		app.setGone(r.Etcd)
		return nil
	}

	// The application's advice to take a Backup or to create a Plan repairs the etcd too.
	r.Attention = slices.DeleteFunc(r.Attention, func(p protectionv1alpha1.Problem) bool {
		lacksBackups := app.Protection == protectionv1alpha1.NoBackup || app.Protection == protectionv1alpha1.NoPlan
		return lacksBackups && p.Reason == string(app.Protection)
	})
	r.listProblems()
	for _, problem := range r.Problems {
		app.Problems = append(app.Problems, "etcd "+name+": "+problem)
	}
	return nil
}

// setGone replaces the status with that of an application without a control plane. Its Plans are expected to start no
// runs. The etcd's assessment is used, because it is current even if the controller is down.
func (a *application) setGone(etcd *fleet.Etcd) {
	assessed, _ := assessment.OfGoneApplication(etcd.Assessment)
	a.gone = true
	a.Health, a.Protection = assessed.Health, assessed.Protection
	a.Attention = assessed.Attention
	a.ChangeLog = etcd.ChangeLog
	a.Plans = map[string][]metav1.Condition{}
	a.Problems = nil
	for _, problem := range a.Attention {
		a.Problems = append(a.Problems, etcd.Describe(problem))
	}
}

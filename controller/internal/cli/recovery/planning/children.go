package planning

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// warnOfChildren names the missing child tenants whose etcds a run for one namespace does not cover. The deletion of a
// Tenant takes its children with it.
func (p *Planner) warnOfChildren(ctx context.Context) {
	children, err := p.missingChildren(ctx)
	if err != nil {
		p.out.Notef("warning: the copies of child tenants were not searched: %s\n", command.Explain(err))
	}
	for _, child := range children {
		p.out.Notef("warning: child tenant %s is missing too, and has an etcd that this run does not cover. "+
			"To bring that back, repeat the command with -n %[1]s\n", child)
	}
}

// missingChildren searches the source only if the selected namespace is missing.
func (p *Planner) missingChildren(ctx context.Context) ([]string, error) {
	parent := p.Inventory.Namespace
	if parent == "" || !p.ReadsAllTenants() {
		return nil, nil
	}
	if exists, err := p.GetIfExists(ctx, client.ObjectKey{Name: parent}, &corev1.Namespace{}); exists || err != nil {
		return nil, err
	}
	whole := *p.Inventory
	whole.Namespace = ""
	snapshots, err := whole.Find(ctx)
	if err != nil {
		return nil, err
	}

	children := sets.New[string]()
	for _, snapshot := range snapshots {
		if slices.Contains(tenancy.Ancestors(snapshot.Namespace), parent) && !slices.Contains(p.Exclude, snapshot.Namespace) {
			children.Insert(snapshot.Namespace)
		}
	}
	var missing []string
	for _, child := range sets.List(children) {
		exists, err := p.GetIfExists(ctx, client.ObjectKey{Name: child}, &corev1.Namespace{})
		if err != nil {
			return nil, err
		}
		if !exists {
			missing = append(missing, child)
		}
	}
	return missing, nil
}

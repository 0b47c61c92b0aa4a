package planning

import (
	"context"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// HasClass reports whether a BackupClass exists. It outlasts a busy API server.
func (p *Planner) HasClass(ctx context.Context, name string) (bool, error) {
	exists := false
	if name == "" {
		return exists, nil
	}
	_, err := p.Await(ctx, func(ctx context.Context) (_ string, err error) {
		exists, err = p.GetIfExists(ctx, client.ObjectKey{Name: name}, &backupsv1alpha1.BackupClass{})
		return "", err
	})
	if err != nil {
		return false, fmt.Errorf("read BackupClass %q: %w", name, err)
	}
	return exists, nil
}

// observeClasses finds the BackupClasses that the stored Plans need, and the cluster lacks.
func (p *Planner) observeClasses(ctx context.Context, t *EtcdPlan) error {
	if p.Rehearse {
		return nil
	}
	for _, n := range t.StoredNamespaces {
		for _, plan := range n.Plans {
			// A failed read is no reason to refuse the etcd. createPlan reads the class again.
			if exists, err := p.HasClass(ctx, plan.Spec.BackupClassName); err == nil && !exists {
				t.missingClasses = append(t.missingClasses, plan.Spec.BackupClassName)
			}
		}
	}
	return nil
}

// checkPlanClasses warns of missing BackupClasses, so that the user can apply them before the restores end.
func (t *EtcdPlan) checkPlanClasses() error {
	for _, n := range t.Namespaces {
		for _, plan := range n.Plans {
			if slices.Contains(t.missingClasses, plan.Spec.BackupClassName) {
				t.Warnf("a Plan needs BackupClass %q, which is missing: apply it", plan.Spec.BackupClassName)
			}
		}
	}
	return nil
}

// EtcdClasses returns the names of the BackupClasses that cover etcds.
func EtcdClasses(ctx context.Context, reader client.Reader) ([]string, error) {
	var names []string
	forEtcd := func(e backupsv1alpha1.BackupClassStrategy) bool { return backupstrategy.IsEtcdStrategy(e.StrategyRef) }
	err := command.Each(ctx, reader, &backupsv1alpha1.BackupClassList{}, func(class *backupsv1alpha1.BackupClass) {
		if slices.ContainsFunc(class.Spec.Strategies, forEtcd) {
			names = append(names, class.Name)
		}
	})
	return names, err
}

package actions

import (
	"context"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// This file has what backups and restores of a Kubernetes application need to know about its own etcd.

// outages are the values of health with which an etcd cannot serve a job of its application.
var outages = []protectionv1alpha1.Health{
	protectionv1alpha1.Unavailable,
	protectionv1alpha1.NoQuorum,
	protectionv1alpha1.Missing,
}

// requireOwnEtcdServes refuses the restore of a Kubernetes application while its own etcd is down, because that restore
// writes into the running etcd.
func (s *session) requireOwnEtcdServes(ctx context.Context, target command.Target) error {
	if repair := s.repairOfOwnEtcd(ctx, target); repair != "" {
		return command.Errorf(command.ExitFailed, "nothing was changed. %s", terminal.Lines(repair))
	}
	return nil
}

// repairOfOwnEtcd says how to repair the own etcd of a Kubernetes application. It returns "" unless the controller's
// current assessment shows an outage that no operation explains. Errors are ignored, because the job finds an outage too.
func (s *session) repairOfOwnEtcd(ctx context.Context, target command.Target) string {
	name, _ := command.OwnEtcdOf(ctx, s.client, s.namespace, target.Kubernetes)
	if name == "" {
		return ""
	}
	source := fleet.Source{Reader: s.client, Now: s.Now(), Hints: s.hints}
	etcds, _ := source.Stored(ctx, s.namespace)
	i := slices.IndexFunc(etcds, func(e *fleet.Etcd) bool { return e.Name == name })
	if i < 0 {
		return ""
	}
	etcd := etcds[i]
	if !slices.Contains(outages, etcd.Health) || slices.ContainsFunc(etcd.Operations, restartsMembers) {
		return ""
	}

	lines := []string{"The etcd of Kubernetes application " + s.namespace + "/" + target.Kubernetes +
		" is down. Repair " + name + " first:"}
	application, _ := source.Application(ctx, client.ObjectKey{Namespace: s.namespace, Name: target.Kubernetes})
	if application.Health == protectionv1alpha1.Missing {
		lines = nil // The application is gone too, as the etcd's problem says.
	}
	for _, problem := range etcd.Attention {
		if problem.Area == protectionv1alpha1.AreaService {
			lines = append(lines, "- "+etcd.Describe(problem))
		}
	}
	return strings.Join(lines, "\n")
}

// restartsMembers reports whether an operation is a running EtcdOpsRequest, which a new job waits for.
func restartsMembers(operation protectionv1alpha1.Operation) bool {
	return operation.Kind == "EtcdOpsRequest" && operation.Phase == string(opsv1alpha1.Progressing)
}

// servesOnlyEtcds reports whether a BackupClass is known not to back up Kubernetes applications through their etcd.
func (s *session) servesOnlyEtcds(ctx context.Context, name string) bool {
	class := &backupsv1alpha1.BackupClass{}
	if err := s.client.Get(ctx, client.ObjectKey{Name: name}, class); err != nil {
		return false
	}
	_, routed := backupstrategy.RoutesKubernetes(class)
	return !routed
}

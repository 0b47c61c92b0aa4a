package why

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

// problemFilter reports whether a problem of an etcd concerns the object that is explained.
type problemFilter func(protectionv1alpha1.Problem) bool

// etcdProblems returns those problems of the object's etcd that concern the object. They come from the assessment.
func (w *walker) etcdProblems(ctx context.Context, ref kinds.Ref, object client.Object) []string {
	etcdName, concernsObject := w.etcdAndProblemFilter(ctx, ref, object)
	if etcdName == "" || w.Etcds == nil {
		return nil
	}

	var omitted command.Omissions
	etcds, err := w.Etcds(ctx, &omitted)
	w.noteReadError(err)
	for _, omission := range omitted.List() {
		w.noteMissingPermission(omission.Permission)
	}

	i := slices.IndexFunc(etcds, func(e *fleet.Etcd) bool { return e.Name == etcdName })
	if i < 0 {
		return nil
	}
	etcd := etcds[i]

	var found []string
	for _, problem := range etcd.Attention {
		if concernsObject(problem) {
			found = append(found, etcd.Describe(problem))
		}
	}
	return found
}

// etcdAndProblemFilter returns the name of an object's etcd, and a filter for the problems of that etcd that concern
// the object. The name is empty if no problem concerns the object.
func (w *walker) etcdAndProblemFilter(
	ctx context.Context, ref kinds.Ref, object client.Object,
) (string, problemFilter) {
	if ref.Kind == kinds.Cluster || ref.Kind == kinds.Etcd {
		return ref.Name, func(protectionv1alpha1.Problem) bool { return true }
	}

	switch object := object.(type) {
	case *opsv1alpha1.EtcdOpsRequest:
		return object.Spec.ClusterRef.Name, concernsOperation
	case *backupsv1alpha1.RestoreJob:
		backup := &backupsv1alpha1.Backup{}
		if err := w.get(ctx, object.Spec.BackupRef.Name, backup); err != nil {
			return "", nil
		}
		return command.TargetOf(backup.Spec.ApplicationRef).Etcd, concernsOperation
	case *backupsv1alpha1.BackupJob:
		return command.TargetOf(object.Spec.ApplicationRef).Etcd, concernsSnapshot
	case *backupsv1alpha1.Plan:
		return command.TargetOf(object.Spec.ApplicationRef).Etcd, concernsPlan
	default:
		return "", nil
	}
}

// concernsOperation leaves out warnings, so that an operation is not blamed for what is expected while it runs.
func concernsOperation(problem protectionv1alpha1.Problem) bool {
	return problem.Area == protectionv1alpha1.AreaService && !problem.Warning
}

func concernsSnapshot(problem protectionv1alpha1.Problem) bool {
	return problem.Reason == protectionv1alpha1.ProblemSnapshotBlocked
}

func concernsPlan(problem protectionv1alpha1.Problem) bool {
	return problem.Area == protectionv1alpha1.AreaBackups || problem.Area == protectionv1alpha1.AreaChangeLog
}

package recovery

import (
	"context"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
)

// errNothingToRecover explains a selection without snapshots. A tenant that used an ancestor's etcd has none.
func (s *session) errNothingToRecover(ctx context.Context) error {
	namespace := s.source.Namespace
	snapshot, controlPlane := s.findOnAncestor(ctx, namespace)
	if snapshot == nil {
		return command.Errorf(command.ExitNotFound, "%s has no snapshot to recover. "+
			"Check the namespace and the destination; '%s import --dry-run' lists what is there",
			s.describeSource(), command.Name)
	}

	importArgs := []string{"import", "--class", s.Class, "--identity", "FILE"}
	if s.fromMirror() {
		importArgs = append(importArgs, "--mirror", s.Mirror)
	}
	hints := hint.NewScope(s.Flags, snapshot.Namespace)
	return command.Errorf(command.ExitNotFound, "namespace %s has no etcd of its own: it used etcd %s/%s. "+
		"Recover that etcd only if it is lost too, because that rewinds all its control planes. Otherwise: "+
		"1. Create the Tenant or the namespace. 2. Import the keys: %s. "+
		"3. Create the application or the control plane. 4. Restore its data: %s",
		namespace, snapshot.Namespace, snapshot.Application, hints.Plugin(importArgs...),
		hints.Plugin("restore", snapshot.Backup, "--control-plane", controlPlane))
}

// findOnAncestor returns the newest snapshot of an ancestor that has a control plane of a namespace, and that control
// plane. The snapshot is nil if none is found.
func (s *session) findOnAncestor(ctx context.Context, namespace string) (*importer.Item, string) {
	for _, ancestor := range slices.Backward(tenancy.Ancestors(namespace)) {
		snapshots, err := s.listNamespace(ctx, ancestor)
		if err != nil {
			// The credentials may be limited to the selected namespace.
			continue
		}
		for _, snapshot := range slices.Backward(filterSnapshots(snapshots, (*importer.Item).Usable)) {
			for _, cp := range snapshot.ControlPlanes {
				intact := !cp.Deleting && !cp.HalfRestored
				if cp.Namespace == namespace && intact {
					return snapshot, nameOf(cp).String()
				}
			}
		}
	}
	return nil, ""
}

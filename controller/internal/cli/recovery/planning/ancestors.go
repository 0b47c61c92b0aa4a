package planning

import (
	"context"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// errNothingToRecover explains a selection without snapshots. A tenant that used an ancestor's etcd has none.
func (p *Planner) errNothingToRecover(ctx context.Context) error {
	namespace := p.Inventory.Namespace
	snapshot, controlPlane := p.findOnAncestor(ctx, namespace)
	if snapshot == nil {
		return command.Errorf(command.ExitNotFound, "%s has no snapshot to recover. "+
			"Check the namespace and the destination; '%s import --dry-run' lists what is there",
			p.DescribeSource(), command.Name)
	}

	importArgs := []string{"import", "--class", p.Class, "--identity", "FILE"}
	if p.FromMirror() {
		importArgs = append(importArgs, "--mirror", p.Mirror)
	}
	hints := hint.NewScope(p.flags, snapshot.Namespace)
	return command.Errorf(command.ExitNotFound, "namespace %s has no etcd of its own: it used etcd %s/%s. "+
		"Recover that etcd only if it is lost too, because that rewinds all its control planes. "+
		"Otherwise add --full, which needs a mirror, or follow these steps: "+
		"1. Create the Tenant or the namespace. 2. Import the keys: %s. "+
		"3. Create the application or the control plane. 4. Restore its data: %s",
		namespace, snapshot.Namespace, snapshot.Application, hints.Plugin(importArgs...),
		hints.Plugin("restore", snapshot.Backup, "--control-plane", controlPlane))
}

// findOnAncestor returns the newest snapshot of an ancestor that has a control plane of a namespace, and that control
// plane. The snapshot is nil if none is found.
func (p *Planner) findOnAncestor(ctx context.Context, namespace string) (*importer.Item, string) {
	for _, ancestor := range slices.Backward(tenancy.Ancestors(namespace)) {
		snapshots, err := p.stateReader().ListNamespace(ctx, ancestor)
		if err != nil {
			// The credentials may be limited to the selected namespace.
			continue
		}
		for _, snapshot := range slices.Backward(snapshots) {
			for _, cp := range snapshot.ControlPlanes {
				intact := snapshot.Usable() && !cp.Deleting && !cp.HalfRestored
				if cp.Namespace == namespace && intact {
					return snapshot, state.NameOf(cp).String()
				}
			}
		}
	}
	return nil, ""
}

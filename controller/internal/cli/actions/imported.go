package actions

import (
	"context"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
)

// This file has what the Backups of "import --file" need from the other commands.

// ClassOf returns the BackupClass that the command backup chooses for an etcd.
func ClassOf(ctx context.Context, c client.WithWatch, etcd client.ObjectKey) (string, error) {
	s := &session{client: c, namespace: etcd.Namespace}
	class, _, err := s.chooseClass(ctx, command.Target{Etcd: etcd.Name}, command.Target{})
	return class, err
}

// implyControlPlaneOfFile limits the restore of a Backup from a file to its control plane. It leaves flags that ask for
// something else to the controller, which refuses them.
func (r *restoration) implyControlPlaneOfFile() {
	listed := backupstrategy.ControlPlanesIn(r.backup)
	if backupstrategy.KindOf(r.backup) != backupstrategy.FromFile || len(listed) != 1 {
		return
	}
	method, _ := r.jobOptions[restoreflags.Method].(string)
	if !r.namesControlPlaneOrPrefix() && !strings.EqualFold(method, "Replace") {
		r.jobOptions[restoreflags.ControlPlane] = listed[0].QualifiedName()
	}
}

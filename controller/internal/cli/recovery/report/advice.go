package report

import (
	"path"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
)

// printAdvice prints each command on a line of its own, so that it can be copied.
func (r *Report) printAdvice() {
	for _, a := range r.Advice {
		r.Notef("%s: to %s, run:\n  %s\n", path.Join(a.About.Namespace, a.About.Name), a.Purpose, r.commandOf(a))
	}
}

func (r *Report) commandOf(a planning.Advice) string {
	args := a.Kubectl
	scope := hint.NewScope(r.Flags, a.About.Namespace)
	if a.Flags != nil {
		args = append([]string{"cozy-etcd", "recover"}, a.Flags.Args()...)
		scope = scope.In(r.Namespace)
	}
	if scope.Namespace == "" {
		return scope.ClusterWide(args...)
	}
	return scope.Kubectl(args...)
}

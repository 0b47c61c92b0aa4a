package report

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
)

// printAdvice prints each command on a line of its own, so that it can be copied.
func (r *Report) printAdvice() {
	for _, a := range r.Advice {
		var subjects []string
		for _, name := range a.About {
			subjects = append(subjects, path.Join(name.Namespace, name.Name))
		}
		purpose := fmt.Sprintf(string(a.Purpose), strings.Join(subjects, ", "))
		r.Notef("\nTo %s, run:\n  %s\n", purpose, r.commandOf(a))
	}
	if slices.ContainsFunc(r.Advice, func(a planning.Advice) bool { return len(a.About) > 1 }) {
		r.Notef("\nTo answer differently for some names, edit a command's lists: each name has a flag of its own.\n")
	}
}

func (r *Report) commandOf(a planning.Advice) string {
	args := a.Kubectl
	scope := hint.NewScope(r.Flags, a.About[0].Namespace)
	if a.Flags != nil {
		args = append([]string{"cozy-etcd", "recover"}, a.Flags.Args()...)
		scope = scope.In(r.Namespace)
	}
	if scope.Namespace == "" {
		return scope.ClusterWide(args...)
	}
	return scope.Kubectl(args...)
}

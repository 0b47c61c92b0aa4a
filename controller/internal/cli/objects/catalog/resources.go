package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// Resolve finds the types that are not built in among the CRDs and keys of the control planes.
func (q Query) Resolve(controlPlanes ...ControlPlane) (Query, error) {
	q.Terms = slices.Clone(q.Terms)
	resolved := map[string]string{}
	for i, t := range q.Terms {
		if t.Resource != "" {
			continue
		}
		if resolved[t.Type] == "" {
			resource, err := resolve(t.Type, controlPlanes)
			if err != nil {
				return q, err
			}
			resolved[t.Type] = resource
		}
		q.Terms[i].Resource = resolved[t.Type]
	}
	return q, nil
}

func resolve(word string, controlPlanes []ControlPlane) (string, error) {
	var found []string
	for _, p := range controlPlanes {
		more, err := resources.Matching(word, maps.Keys(p.resources), p.keysUnder(resources.DefinitionsPath))
		if err != nil {
			return "", err
		}
		found = append(found, more...)
	}
	switch found = resources.Narrow(word, found); {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return "", command.Errorf(command.ExitUsage, "the type %q is ambiguous. Use one of: %s", word, List(found))
	}
	return "", command.Errorf(command.ExitNotFound, "the snapshot has no type %q. Run ls without a type to see its resources", word)
}

// List joins the first few names for a message.
func List(names []string) string {
	const limit = 10
	if len(names) > limit {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
	}
	return strings.Join(names, ", ")
}

package catalog

import (
	"maps"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Resolve returns the query with a Resource in each term. It looks up custom types among the CRDs and the keys of the
// control planes.
func (q Query) Resolve(controlPlanes ...ControlPlane) (Query, error) {
	q.Terms = slices.Clone(q.Terms)
	resourceOfType := map[string]string{}
	for i, term := range q.Terms {
		if term.Resource != "" {
			continue
		}
		if resourceOfType[term.Type] == "" {
			resource, err := resolveType(term.Type, controlPlanes)
			if err != nil {
				return q, err
			}
			resourceOfType[term.Type] = resource
		}
		q.Terms[i].Resource = resourceOfType[term.Type]
	}
	return q, nil
}

// resolveType returns the one resource that a user's word for a custom type means.
func resolveType(word string, controlPlanes []ControlPlane) (string, error) {
	var found []string
	for _, controlPlane := range controlPlanes {
		definitions := controlPlane.keysUnder(resources.DefinitionsPath)
		matching, err := resources.Matching(word, maps.Keys(controlPlane.resources), definitions)
		if err != nil {
			return "", err
		}
		found = append(found, matching...)
	}

	// Narrow removes duplicates. If the word is the full name of one resource, it also drops the other matches.
	found = resources.Narrow(word, found)
	if len(found) == 0 {
		return "", command.Errorf(command.ExitNotFound,
			"the snapshot has no type %q. Run ls without a type to see its resources", word)
	}
	if len(found) > 1 {
		return "", command.Errorf(command.ExitUsage, "the type %q is ambiguous. Use one of: %s", word, List(found))
	}
	return found[0], nil
}

// List joins the first few names for a message.
func List(names []string) string {
	const limit = 10
	return text.Some(names, limit)
}

package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// Ref identifies an object within a control plane.
type Ref struct {
	keyspace.Place
	Name string `json:"name"`
}

// RefOf parses a key without its control plane's prefix.
func RefOf(key []byte) Ref { return Ref{Place: keyspace.PlaceOf(key), Name: string(lastSegment(key))} }

func lastSegment(key []byte) []byte { return key[bytes.LastIndexByte(key, '/')+1:] }

// String names the object as kubectl's messages do.
func (r Ref) String() string {
	if r.Namespace == "" {
		return fmt.Sprintf("%s %q", r.Resource, r.Name)
	}
	return fmt.Sprintf("%s %q in namespace %q", r.Resource, r.Name, r.Namespace)
}

// Term selects the objects of one type, or only those with a name.
type Term struct {
	// Type is the user's spelling. Resource is the name that keyspace.PlaceOf uses: for a custom type, it is empty until Query.Resolve.
	Type, Resource, Name string
}

// Query selects objects. Without terms, it selects all types.
type Query struct {
	Terms []Term
	// Namespaces are inside the control plane. As in kubectl, they do not apply to a cluster-scoped type that a term asks for.
	Namespaces []string
}

// ParseQuery parses kubectl's forms TYPE[,TYPE...] [NAME...] and TYPE/NAME....
func ParseQuery(args []string, namespaces []string) (Query, error) {
	q := Query{Namespaces: namespaces}
	if len(args) == 0 {
		return q, nil
	}
	pairs := strings.Contains(args[0], "/")
	if pairs && strings.Count(args[0], "/") > 1 { // TYPE/NAME,TYPE/NAME
		args = append(spelling.List(args[0]), args[1:]...)
	}
	for _, arg := range args {
		word, name, isPair := strings.Cut(arg, "/")
		switch {
		case isPair != pairs:
			return q, errors.New("write either TYPE NAME... or TYPE/NAME..., and give the namespace with --object-namespace")
		case len(spelling.List(word)) == 0 || isPair && (name == "" || strings.Contains(name, "/")):
			return q, fmt.Errorf("%q is not TYPE, NAME or TYPE/NAME. Give the namespace with --object-namespace", arg)
		case isPair:
			q.add(word, name)
		}
	}
	if pairs {
		return q, nil
	}
	for _, word := range spelling.List(args[0]) {
		if len(args) == 1 {
			q.add(word, "")
		}
		for _, name := range args[1:] {
			q.add(word, name)
		}
	}
	return q, nil
}

func (q *Query) add(word, name string) {
	q.Terms = append(q.Terms, Term{Type: word, Resource: resources.BuiltIn(word), Name: name})
}

// Named reports whether the query asks for objects by name.
func (q Query) Named() bool { return len(q.Terms) > 0 && q.Terms[0].Name != "" }

// Only returns the query with one term.
func (q Query) Only(t Term) Query { return Query{Terms: []Term{t}, Namespaces: q.Namespaces} }

// matches reports whether a key, without its prefix, is selected. A term that is not resolved yet matches every type that is not built in.
// It is called for each revision in a snapshot, so it rejects other names before it allocates anything.
func (q Query) matches(key []byte) bool {
	if len(q.Terms) == 0 {
		return len(q.Namespaces) == 0 || slices.Contains(q.Namespaces, keyspace.PlaceOf(key).Namespace)
	}
	name := lastSegment(key)
	return slices.ContainsFunc(q.Terms, func(t Term) bool {
		if t.Name != "" && t.Name != string(name) {
			return false
		}
		p := keyspace.PlaceOf(key)
		inNamespace := len(q.Namespaces) == 0 || p.Namespace == "" || slices.Contains(q.Namespaces, p.Namespace)
		return inNamespace && (t.Resource == p.Resource || t.Resource == "" && !resources.IsBuiltIn(p.Resource))
	})
}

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

// Term selects all objects of one type, or only those with a given name.
type Term struct {
	// Type is the type as the user wrote it.
	Type string
	// Resource is the type as keyspace.PlaceOf names it. For a custom type, it is empty until Query.Resolve sets it.
	Resource string
	// Name is empty to select all objects of the type.
	Name string
}

// Query selects objects. Without terms, it selects all types.
type Query struct {
	Terms []Term
	// Namespaces are inside the control plane. As in kubectl, they do not apply to a cluster-scoped type that a term
	// asks for.
	Namespaces []string

	// termsByName has the positions in Terms for each name, so that a key is not compared with every name.
	termsByName map[string][]int
}

// NewQuery returns a query for some terms. A query with terms must be built by it.
func NewQuery(namespaces []string, terms ...Term) Query {
	q := Query{Terms: terms, Namespaces: namespaces, termsByName: map[string][]int{}}
	for i, term := range terms {
		q.termsByName[term.Name] = append(q.termsByName[term.Name], i)
	}
	return q
}

// ParseQuery parses the two forms of arguments that kubectl accepts: "TYPE[,TYPE...] [NAME...]" and "TYPE/NAME...".
func ParseQuery(args []string, namespaces []string) (Query, error) {
	if len(args) == 0 {
		return NewQuery(namespaces), nil
	}

	// The first argument decides the form. With several slashes, it is a list such as TYPE/NAME,TYPE/NAME.
	slashes := strings.Count(args[0], "/")
	slashForm := slashes > 0
	if slashes > 1 {
		args = append(spelling.List(args[0]), args[1:]...)
	}
	for _, arg := range args {
		if err := checkArgument(arg, slashForm); err != nil {
			return Query{}, err
		}
	}

	var terms []Term
	if slashForm {
		for _, arg := range args {
			typeWord, name, _ := strings.Cut(arg, "/")
			terms = append(terms, newTerm(typeWord, name))
		}
		return NewQuery(namespaces, terms...), nil
	}

	names := args[1:]
	for _, typeWord := range spelling.List(args[0]) {
		if len(names) == 0 {
			terms = append(terms, newTerm(typeWord, ""))
		}
		for _, name := range names {
			terms = append(terms, newTerm(typeWord, name))
		}
	}
	return NewQuery(namespaces, terms...), nil
}

// checkArgument refuses an argument that is malformed, or that is in the other form than the first argument.
func checkArgument(arg string, slashForm bool) error {
	word, name, hasSlash := strings.Cut(arg, "/")
	if hasSlash != slashForm {
		return errors.New("write either TYPE NAME... or TYPE/NAME..., and give the namespace with --object-namespace")
	}

	blank := len(spelling.List(word)) == 0
	lacksName := hasSlash && name == ""
	hasSecondSlash := strings.Contains(name, "/")
	if blank || lacksName || hasSecondSlash {
		return fmt.Errorf("%q is not TYPE, NAME or TYPE/NAME. Give the namespace with --object-namespace", arg)
	}
	return nil
}

func newTerm(typeWord, name string) Term {
	return Term{Type: typeWord, Resource: resources.BuiltIn(typeWord), Name: name}
}

// Named reports whether the query asks for objects by name.
func (q Query) Named() bool { return len(q.Terms) > 0 && q.Terms[0].Name != "" }

// matches reports whether the query selects a key that lacks its control plane's prefix.
func (q Query) matches(key []byte) bool {
	if len(q.Terms) == 0 {
		// Without a type, namespaces select only what is in them. A cluster-scoped object needs a term that asks for
		// it.
		return len(q.Namespaces) == 0 || slices.Contains(q.Namespaces, keyspace.PlaceOf(key).Namespace)
	}
	return len(q.TermsFor(key)) > 0
}

// TermsFor returns the positions of the terms that select a key without its control plane's prefix. It is called for
// each revision in a snapshot, so it rejects other names before it allocates anything.
func (q Query) TermsFor(key []byte) []int {
	candidates := slices.Concat(q.termsByName[""], q.termsByName[string(lastSegment(key))])
	if len(candidates) == 0 {
		return nil
	}
	place := keyspace.PlaceOf(key)
	if !q.allowsNamespace(place.Namespace) {
		return nil
	}
	return slices.DeleteFunc(candidates, func(i int) bool { return !q.Terms[i].matchesResource(place.Resource) })
}

// allowsNamespace reports whether a term may select an object in a namespace. A cluster-scoped object always passes.
func (q Query) allowsNamespace(namespace string) bool {
	if len(q.Namespaces) == 0 || namespace == "" {
		return true
	}
	return slices.Contains(q.Namespaces, namespace)
}

// matchesResource reports whether a term is for a resource. A term that is not resolved yet matches every resource that
// is not built in.
func (t Term) matchesResource(resource string) bool {
	if t.Resource == resource {
		return true
	}
	return t.Resource == "" && !resources.IsBuiltIn(resource)
}

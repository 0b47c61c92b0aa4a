// Package resources knows the resource types of Kubernetes without asking an API server. It finds the resource that one
// of kubectl's spellings of a type means, and says how a live restore treats each built-in type.
//
// A resource is named as keyspace.PlaceOf names it, for example pods or certificates.cert-manager.io.
package resources

import (
	"bytes"
	"encoding/json"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// DefinitionsPath is where CustomResourceDefinitions are stored, below a control plane's prefix.
const DefinitionsPath = "apiextensions.k8s.io/customresourcedefinitions/"

// maxResourceLength is the length of the longest name of a CRD.
const maxResourceLength = 253

// leadingVersion matches an API version at the start of a qualifier, such as "v1beta1." in "v1beta1.example.com".
var leadingVersion = regexp.MustCompile(`^v\d+((alpha|beta)\d+)?(\.|$)`)

// resourceType has the ways in which a user can spell one type.
type resourceType struct {
	// names are the plural, the singular and the short names, in lower case.
	names []string
	// groups are the API groups that serve the type.
	groups []string
	// kind is set only for a built-in type.
	kind string
}

// matches reports whether a word has the form NAME[.VERSION][.GROUP] for the type. The version is not checked.
func (t resourceType) matches(word string) bool {
	name, qualifier, _ := strings.Cut(strings.ToLower(word), ".")
	if !slices.Contains(t.names, name) {
		return false
	}

	// The first label of a group may look like a version, so the qualifier is tried with and without it.
	withoutVersion := leadingVersion.ReplaceAllString(qualifier, "")
	for _, group := range t.groups {
		if abbreviatesGroup(qualifier, group) || abbreviatesGroup(withoutVersion, group) {
			return true
		}
	}
	return false
}

// abbreviatesGroup reports whether a qualifier names an API group. As in kubectl, the first labels of the group are
// enough, and an empty qualifier fits every group.
func abbreviatesGroup(qualifier, group string) bool {
	return qualifier == "" || strings.HasPrefix(group+".", qualifier+".")
}

// Matching returns the resources that a word may mean. It searches withKeys, which are the resources that have keys in
// etcd, and the stored CRDs. The keys alone show the plural of a resource, so a plural works even without a readable
// CRD.
//
// The result may have duplicates. Narrow removes them.
func Matching(word string, withKeys iter.Seq[string], definitions iter.Seq2[keyspace.Entry, error]) ([]string, error) {
	var found []string
	for resource := range withKeys {
		if guessType(resource).matches(word) {
			found = append(found, resource)
		}
	}

	for entry, err := range definitions {
		if err != nil {
			return nil, err
		}
		value, err := entry.Value()
		if err != nil {
			return nil, err
		}
		if resource := matchDefinition(word, value); resource != "" {
			found = append(found, resource)
		}
	}
	return found, nil
}

// guessType returns the spellings that follow from the name of a resource alone.
func guessType(resource string) resourceType {
	plural, group, _ := strings.Cut(resource, ".")
	singular := strings.TrimSuffix(plural, "s")
	return resourceType{names: []string{plural, singular}, groups: []string{group}}
}

// storedDefinition has the fields of a CRD that name its resource.
type storedDefinition struct {
	Spec struct {
		Group string
		Names struct {
			Plural     string
			Singular   string
			Kind       string
			ShortNames []string
		}
	}
}

// matchDefinition returns the resource of a stored CRD if a word names that resource. Otherwise it returns "".
func matchDefinition(word string, value []byte) string {
	// Searching for the name first is much faster than parsing a large schema.
	name, _, _ := strings.Cut(strings.ToLower(word), ".")
	if !bytes.Contains(bytes.ToLower(value), []byte(`"`+name+`"`)) {
		return ""
	}

	var definition storedDefinition
	if err := json.Unmarshal(value, &definition); err != nil {
		return ""
	}

	group := definition.Spec.Group
	names := definition.Spec.Names
	resource := names.Plural + "." + group
	if len(resource) > maxResourceLength {
		return ""
	}

	defined := resourceType{
		names:  append(names.ShortNames, names.Plural, names.Singular, strings.ToLower(names.Kind)),
		groups: []string{group},
	}
	if !defined.matches(word) {
		return ""
	}
	return resource
}

// Narrow sorts the results of Matching, and removes duplicates. If the word is the full name of one of the resources,
// Narrow returns only that resource.
func Narrow(word string, found []string) []string {
	if exact := strings.ToLower(word); slices.Contains(found, exact) {
		return []string{exact}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

package spelling

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	domain = "cozy-etcd.io"
	// Prefix starts the name of every annotation of this project.
	Prefix = domain + "/"
)

var (
	allParameters  = slices.Concat(planParameters, classParameters)
	allAnnotations = slices.Concat(userAnnotations, planParameters)
)

// AnnotationNames returns all names that an annotation may have after Prefix, in alphabetical order.
func AnnotationNames() []string {
	return slices.Sorted(slices.Values(slices.Concat(allAnnotations, otherNames)))
}

// Mistake is a name that looks like one of this project's, but has no effect.
type Mistake struct {
	// Name is the name as it was written.
	Name string
	// Meant is the name that was probably intended, without Prefix. It is empty if there is no single candidate.
	Meant string
	// Message describes the mistake and its remedy.
	Message string
}

// Parameters returns the mistakes among the parameter names of a BackupClass entry, sorted by name. Templates may use
// any other name.
func Parameters(parameters map[string]string) []Mistake {
	return mistakes(parameters, parameterRemedy, "parameter")
}

// Annotations returns the mistakes among the annotation names of an object, sorted by name.
func Annotations(annotations map[string]string) []Mistake {
	return mistakes(annotations, annotationRemedy, "annotation")
}

func mistakes(values map[string]string, check func(string) (meant, remedy string), kind string) []Mistake {
	var found []Mistake
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if meant, remedy := check(name); remedy != "" {
			found = append(found, Mistake{
				Name:    name,
				Meant:   meant,
				Message: fmt.Sprintf("%s %q is not known: %s", kind, name, remedy),
			})
		}
	}
	return found
}

// parameterRemedy returns the intended name and the advice for a parameter. The advice is empty if there is no mistake.
func parameterRemedy(written string) (meant, remedy string) {
	if slices.Contains(allParameters, written) {
		return "", ""
	}
	name, _ := cutDomain(written)
	if meant = closestName(name, allParameters); meant != "" {
		return meant, fmt.Sprintf("write %q", meant)
	}
	if meant = Closest(name, userAnnotations); isCompound(meant) {
		return meant, fmt.Sprintf("%q is an annotation, not a parameter", Prefix+meant)
	}
	return "", familyRemedy(name, "", allParameters)
}

// annotationRemedy returns the intended name and the advice for an annotation. The advice is empty if there is no
// mistake.
func annotationRemedy(written string) (meant, remedy string) {
	if isKnownAnnotation(written) {
		return "", ""
	}

	name, ours := cutDomain(written)
	if !ours {
		if hasOtherDomain := strings.Contains(name, "/"); hasOtherDomain {
			return "", ""
		}
		// Without our domain, a single word such as "approved" may well belong to another tool.
		meant = Closest(name, allAnnotations)
		if !isCompound(meant) {
			return "", ""
		}
		return meant, fmt.Sprintf("write %q", Prefix+meant)
	}

	if meant = closestName(name, allAnnotations); meant != "" {
		return meant, fmt.Sprintf("write %q", Prefix+meant)
	}
	if meant = closestName(name, classParameters); meant != "" {
		return meant, fmt.Sprintf("set parameter %q in the BackupClass instead", meant)
	}
	if remedy = familyRemedy(name, Prefix, planParameters); remedy != "" {
		return "", remedy
	}
	return "", "use one of " + Prefix + "{" + strings.Join(userAnnotations, ",") + "}, or remove it"
}

func isKnownAnnotation(written string) bool {
	name, hasPrefix := strings.CutPrefix(written, Prefix)
	if !hasPrefix {
		return false
	}
	return slices.Contains(allAnnotations, name) || slices.Contains(otherNames, name)
}

// cutDomain removes our domain from a name, also if it is misspelled or has a subdomain.
func cutDomain(written string) (name string, ours bool) {
	prefix, name, found := strings.Cut(written, "/")
	if !found {
		return written, false
	}
	resemblesDomain := Closest(prefix, []string{domain}) != "" || strings.Contains(fold(prefix), "cozyetcd")
	if !resemblesDomain {
		return written, false
	}
	return name, true
}

// closestName works like Closest, and also finds a name that lacks its family. The family is the part before the dot,
// so maxCount is found as retention.maxCount.
func closestName(name string, known []string) string {
	if meant := Closest(name, known); meant != "" {
		return meant
	}
	for _, candidate := range known {
		if _, member, _ := strings.Cut(candidate, "."); isCompound(member) && fold(member) == fold(name) {
			return candidate
		}
	}
	return ""
}

// familyRemedy lists the members of the family, such as "retention", that a name starts with. It returns "" if the name
// starts with no family.
func familyRemedy(name, prefix string, known []string) string {
	written, _, _ := strings.Cut(name, ".")
	var members []string
	for _, candidate := range known {
		if family, _, _ := strings.Cut(candidate, "."); distance(fold(written), family) <= 1 {
			members = append(members, prefix+candidate)
		}
	}
	if len(members) == 0 {
		return ""
	}
	return "use one of " + strings.Join(members, ", ")
}

// isCompound reports whether a name has several words, which makes a match by chance unlikely.
func isCompound(name string) bool { return fold(name) != name }

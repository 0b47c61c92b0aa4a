package state

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

const maxSelected = checkpoint.MaxSelected

func decodeOnlyNamespaces(o *decoded, value json.RawMessage) (err error) {
	o.OnlyNamespaces, err = selectionList(value, "namespaces of the control plane", validation.IsDNS1123Label)
	return err
}

// decodeOnlyResources checks only the form. Whether a type exists depends on the CRDs in the snapshot.
func decodeOnlyResources(o *decoded, value json.RawMessage) (err error) {
	o.OnlyResources, err = selectionList(value, "types without object names, such as configmaps or certificates.cert-manager.io",
		func(word string) []string { return validation.IsDNS1123Subdomain(strings.ToLower(word)) })
	return err
}

// selectionList refuses an empty list, which would select everything.
func selectionList(value json.RawMessage, want string, problems func(string) []string) ([]string, error) {
	names, _ := stringList(value)
	if len(names) == 0 || len(names) > maxSelected || slices.ContainsFunc(names, func(n string) bool { return len(problems(n)) > 0 }) {
		return nil, invalid(value, fmt.Sprintf("a list of 1 to %d %s", maxSelected, want))
	}
	slices.Sort(names)
	return names, nil
}

// stringList accepts a list of strings, or one string. Each may have several names.
func stringList(value json.RawMessage) (names []string, ok bool) {
	if json.Unmarshal(value, &names) != nil {
		names = make([]string, 1)
		if json.Unmarshal(value, &names[0]) != nil {
			return nil, false
		}
	}
	return spelling.List(names...), true
}

// checkSelection refuses a selection for all control planes, whose namespaces have only their names in common.
func (o *decoded) checkSelection() error {
	if !o.AllControlPlanes() || !o.Partial() {
		return nil
	}
	name := "addOnly"
	switch {
	case len(o.OnlyNamespaces) > 0:
		name = "onlyNamespaces"
	case len(o.OnlyResources) > 0:
		name = "onlyResources"
	}
	return fmt.Errorf("spec.options.%s applies only to a single control plane: name it in spec.options.controlPlane, or leave it out", name)
}

// Command notransitions removes the transition rules (those that use oldSelf) from a CRD.
//
// The GitOps Etcd shares its Go type with the EtcdCluster, including rules such as "tls cannot be changed". For a desired state they are
// wrong: they would reject a commit that an EtcdOpsRequest can apply, and the revert of a refused one. The controller's dry run still
// applies them to the running EtcdCluster.
package main

import (
	"fmt"
	"log"
	"os"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

func main() {
	for _, file := range os.Args[1:] {
		if err := rewrite(file); err != nil {
			log.Fatalf("%s: %v", file, err)
		}
	}
}

func rewrite(file string) error {
	raw, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var crd any
	if err := yaml.Unmarshal(raw, &crd); err != nil {
		return err
	}
	strip(crd)
	if raw, err = yaml.Marshal(crd); err != nil {
		return err
	}
	return os.WriteFile(file, append([]byte("---\n"), raw...), 0o644)
}

const validations = "x-kubernetes-validations"

func strip(node any) {
	switch node := node.(type) {
	case []any:
		for _, item := range node {
			strip(item)
		}
	case map[string]any:
		rules, _ := node[validations].([]any)
		rules = slices.DeleteFunc(rules, func(rule any) bool { return strings.Contains(fmt.Sprint(rule), "oldSelf") })
		delete(node, validations)
		for _, value := range node {
			strip(value)
		}
		if len(rules) > 0 {
			node[validations] = rules
		}
	}
}

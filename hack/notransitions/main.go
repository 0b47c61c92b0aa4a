// Command notransitions takes the rules out of a CRD that compare an object with its former self.
//
// The Etcd in Git shares its Go type with the EtcdCluster, and with it rules such as "tls cannot be changed". They are right for what runs, and wrong for a wish: they
// would refuse a commit that a request can bring, and the revert of one that was refused. The controller's dry run applies them against the running EtcdCluster.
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

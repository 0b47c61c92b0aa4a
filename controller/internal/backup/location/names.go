package location

import (
	"encoding/json"
	"slices"
	"strings"
	"text/template/parse"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// NeedsOnlyNames reports whether the current and previous destinations of a strategy use nothing of an application but
// its name and namespace. The application then does not have to be read.
func NeedsOnlyNames(strategy *strategyv1alpha1.Etcd) bool {
	for _, s3 := range destinationsOf(strategy) {
		templates := []string{s3.Endpoint, s3.Bucket, s3.Key, s3.Region, s3.CredentialsSecretRef.Name}
		if slices.ContainsFunc(templates, needsMoreThanNames) {
			return false
		}
	}
	return true
}

// HasFixedEndpoints reports whether the current and previous endpoints of a strategy are independent of an
// application's values, which tenants can write.
func HasFixedEndpoints(strategy *strategyv1alpha1.Etcd) bool {
	for _, s3 := range destinationsOf(strategy) {
		if needsMoreThanNames(s3.Endpoint) {
			return false
		}
	}
	return true
}

// destinationsOf returns the templates of a strategy's previous destinations and of its current destination.
func destinationsOf(strategy *strategyv1alpha1.Etcd) []strategyv1alpha1.EtcdS3 {
	var destinations []strategyv1alpha1.EtcdS3
	// The error is ignored, because an invalid annotation provides no destination to read a Backup from.
	_ = json.Unmarshal([]byte(strategy.Annotations[backupstrategy.AnnotationFormerDestinations]), &destinations)

	if current := strategy.Spec.Template.Destination.S3; current != nil {
		destinations = append(destinations, *current)
	}
	return destinations
}

// needsMoreThanNames reports whether a template may read more than the class parameters, and the name and namespace of
// the application. It also returns true for a template that does not parse.
func needsMoreThanNames(template string) bool {
	tree := parse.New("")
	tree.Mode = parse.SkipFuncCheck
	if _, err := tree.Parse(template, "", "", map[string]*parse.Tree{}); err != nil {
		return true
	}
	return tree.Root != nil && usesMoreThanNames(tree.Root)
}

// usesMoreThanNames is needsMoreThanNames for one node of a parsed template. It returns true for any unusual node,
// because a variable or a condition may hide what the template reads.
func usesMoreThanNames(node parse.Node) bool {
	switch n := node.(type) {
	case *parse.ListNode:
		return slices.ContainsFunc(n.Nodes, usesMoreThanNames)
	case *parse.ActionNode:
		return usesMoreThanNames(n.Pipe)
	case *parse.PipeNode:
		return pipeUsesMoreThanNames(n)
	case *parse.FieldNode:
		path := strings.Join(n.Ident, ".")
		isName := path == "Application.metadata.namespace" || path == "Application.metadata.name"
		isParameter := n.Ident[0] == "Parameters"
		return !isName && !isParameter
	case *parse.TextNode, *parse.IdentifierNode, *parse.StringNode, *parse.NumberNode, *parse.BoolNode:
		return false
	default:
		return true
	}
}

func pipeUsesMoreThanNames(pipe *parse.PipeNode) bool {
	declaresVariable := len(pipe.Decl) > 0
	if declaresVariable {
		return true
	}
	for _, command := range pipe.Cmds {
		if slices.ContainsFunc(command.Args, usesMoreThanNames) {
			return true
		}
	}
	return false
}

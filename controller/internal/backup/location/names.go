package location

import (
	"encoding/json"
	"slices"
	"strings"
	"text/template/parse"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// NeedsOnlyNames reports whether the current and previous destinations of a strategy use only the name and namespace of an application. The
// application then does not have to be read.
func NeedsOnlyNames(strategy *strategyv1alpha1.Etcd) bool {
	return !slices.ContainsFunc(destinationsOf(strategy), func(s3 strategyv1alpha1.EtcdS3) bool {
		return slices.ContainsFunc([]string{s3.Endpoint, s3.Bucket, s3.Key, s3.Region, s3.CredentialsSecretRef.Name}, needsMoreThanNames)
	})
}

// HasFixedEndpoints reports whether the current and previous endpoints of a strategy are independent of an application's values, which
// tenants can write.
func HasFixedEndpoints(strategy *strategyv1alpha1.Etcd) bool {
	return !slices.ContainsFunc(destinationsOf(strategy), func(s3 strategyv1alpha1.EtcdS3) bool { return needsMoreThanNames(s3.Endpoint) })
}

func destinationsOf(strategy *strategyv1alpha1.Etcd) (all []strategyv1alpha1.EtcdS3) {
	// No Backup is read from the destinations of an invalid annotation.
	_ = json.Unmarshal([]byte(strategy.Annotations[backupstrategy.AnnotationFormerDestinations]), &all)
	if current := strategy.Spec.Template.Destination.S3; current != nil {
		all = append(all, *current)
	}
	return all
}

// needsMoreThanNames is also true for a template that does not parse.
func needsMoreThanNames(template string) bool {
	tree := parse.New("")
	tree.Mode = parse.SkipFuncCheck
	_, err := tree.Parse(template, "", "", map[string]*parse.Tree{})
	return err != nil || tree.Root != nil && usesMoreThanNames(tree.Root)
}

// usesOnlyNames returns false for any unusual node, because a variable or a condition may hide what is read.
func usesOnlyNames(node parse.Node) bool {
	switch n := node.(type) {
	case *parse.ListNode:
		return !slices.ContainsFunc(n.Nodes, usesMoreThanNames)
	case *parse.ActionNode:
		return usesOnlyNames(n.Pipe)
	case *parse.PipeNode:
		return len(n.Decl) == 0 && !slices.ContainsFunc(n.Cmds, func(c *parse.CommandNode) bool {
			return slices.ContainsFunc(c.Args, usesMoreThanNames)
		})
	case *parse.FieldNode:
		path := strings.Join(n.Ident, ".")
		return n.Ident[0] == "Parameters" || path == "Application.metadata.namespace" || path == "Application.metadata.name"
	case *parse.TextNode, *parse.IdentifierNode, *parse.StringNode, *parse.NumberNode, *parse.BoolNode:
		return true
	}
	return false
}

func usesMoreThanNames(node parse.Node) bool { return !usesOnlyNames(node) }

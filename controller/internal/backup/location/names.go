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
	template, err := json.Marshal(strategy.Spec.Template)
	if err != nil {
		return false
	}
	previous := strategy.Annotations[backupstrategy.AnnotationFormerDestinations]
	for _, text := range []string{string(template), previous} {
		var document any
		if text != "" && json.Unmarshal([]byte(text), &document) != nil || !allUseOnlyNames(document) {
			return false
		}
	}
	return true
}

// HasFixedEndpoints reports whether the current and previous endpoints of a strategy are independent of an application's values, which
// tenants can write.
func HasFixedEndpoints(strategy *strategyv1alpha1.Etcd) bool {
	var all []strategyv1alpha1.EtcdS3
	if previous := strategy.Annotations[backupstrategy.AnnotationFormerDestinations]; previous != "" {
		_ = json.Unmarshal([]byte(previous), &all) // no Backup is read from the destinations of an invalid annotation
	}
	if current := strategy.Spec.Template.Destination.S3; current != nil {
		all = append(all, *current)
	}
	return !slices.ContainsFunc(all, func(s3 strategyv1alpha1.EtcdS3) bool { return !allUseOnlyNames(s3.Endpoint) })
}

// allUseOnlyNames checks every string of a JSON document, because each may be a template.
func allUseOnlyNames(document any) bool {
	switch d := document.(type) {
	case map[string]any:
		for _, value := range d {
			if !allUseOnlyNames(value) {
				return false
			}
		}
	case []any:
		return !slices.ContainsFunc(d, func(value any) bool { return !allUseOnlyNames(value) })
	case string:
		tree := parse.New("")
		tree.Mode = parse.SkipFuncCheck
		_, err := tree.Parse(d, "", "", map[string]*parse.Tree{})
		return err == nil && (tree.Root == nil || usesOnlyNames(tree.Root))
	}
	return true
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

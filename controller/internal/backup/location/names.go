package location

import (
	"encoding/json"
	"slices"
	"strings"
	"text/template/parse"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// NeedsOnlyNames tells that the strategy's places, the former ones too, are the same whatever an application has besides its name and namespace. So it need not be read.
func NeedsOnlyNames(strategy *strategyv1alpha1.Etcd) bool {
	template, err := json.Marshal(strategy.Spec.Template)
	if err != nil {
		return false
	}
	former := strategy.Annotations[backupstrategy.AnnotationFormerDestinations]
	for _, text := range []string{string(template), former} {
		var document any
		if text != "" && json.Unmarshal([]byte(text), &document) != nil || !namesIn(document) {
			return false
		}
	}
	return true
}

// namesIn looks at every string of a document: each may be a template.
func namesIn(document any) bool {
	switch d := document.(type) {
	case map[string]any:
		for _, value := range d {
			if !namesIn(value) {
				return false
			}
		}
	case []any:
		return !slices.ContainsFunc(d, func(value any) bool { return !namesIn(value) })
	case string:
		tree := parse.New("")
		tree.Mode = parse.SkipFuncCheck
		_, err := tree.Parse(d, "", "", map[string]*parse.Tree{})
		return err == nil && (tree.Root == nil || asksForNames(tree.Root))
	}
	return true
}

// asksForNames knows the nodes that templates of places are usually made of. Of any other it says no: a variable or a condition may hide what is read.
func asksForNames(node parse.Node) bool {
	switch n := node.(type) {
	case *parse.ListNode:
		return !slices.ContainsFunc(n.Nodes, asksForMore)
	case *parse.ActionNode:
		return asksForNames(n.Pipe)
	case *parse.PipeNode:
		return len(n.Decl) == 0 && !slices.ContainsFunc(n.Cmds, func(c *parse.CommandNode) bool { return slices.ContainsFunc(c.Args, asksForMore) })
	case *parse.FieldNode:
		path := strings.Join(n.Ident, ".")
		return n.Ident[0] == "Parameters" || path == "Application.metadata.namespace" || path == "Application.metadata.name"
	case *parse.TextNode, *parse.IdentifierNode, *parse.StringNode, *parse.NumberNode, *parse.BoolNode:
		return true
	}
	return false
}

func asksForMore(node parse.Node) bool { return !asksForNames(node) }

package backupstrategy

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"text/template"
	"text/template/parse"
)

// Templates can loop forever: range accepts an integer, and a template can call itself. Real destinations stay far
// below these limits.
const (
	maxSteps = 1000 // range iterations plus template calls
	maxText  = 8 << 10
)

var (
	errTooLong       = errors.New("too long")
	errTemplateLimit = fmt.Errorf("the template takes more than %d range iterations or template calls, "+
		"or builds a string of more than %d bytes: write it without a loop", maxSteps, maxText)
)

// stepFunc is the template function that counts steps. A template that calls it only reaches the limit sooner.
const stepFunc = "cozyEtcdStep"

// dashedParameter matches a field access to a parameter with a dash in its name, which text/template reads as a minus.
var dashedParameter = regexp.MustCompile(`\.Parameters\.(\w+-[\w-]+)`)

// parseTemplate parses a template that fails after maxSteps steps, or when a function returns more than maxText bytes.
func parseTemplate(name, text string) (*template.Template, error) {
	steps := 0
	t := template.New(name).Option("missingkey=error").Funcs(template.FuncMap{
		stepFunc: func() (string, error) {
			steps++
			if steps > maxSteps {
				return "", errTemplateLimit
			}
			return "", nil
		},
		"print":    bounded(fmt.Sprint),
		"println":  bounded(fmt.Sprintln),
		"html":     bounded(template.HTMLEscaper),
		"js":       bounded(template.JSEscaper),
		"urlquery": bounded(template.URLQueryEscaper),
		"printf": func(format string, args ...any) (string, error) {
			return bounded(func(...any) string { return fmt.Sprintf(format, args...) })()
		},
	})

	// Parse a call of stepFunc, to get a node that can be inserted into the template.
	counter, err := template.Must(t.Clone()).Parse("{{" + stepFunc + "}}")
	if err != nil {
		return nil, err
	}
	count := counter.Root.Nodes[0]

	t, err = t.Parse(text)
	if err != nil {
		if dashed := dashedParameter.FindStringSubmatch(text); dashed != nil {
			err = fmt.Errorf("%w: write {{ index .Parameters %q }}, because a field name cannot contain a dash",
				err, dashed[1])
		}
		return nil, err
	}

	// Each call of a template counts as a step, and so does each iteration of a loop.
	for _, defined := range t.Templates() {
		if defined.Tree != nil && defined.Root != nil {
			countSteps(defined.Root, count)
			defined.Root.Nodes = append([]parse.Node{count}, defined.Root.Nodes...)
		}
	}
	return t, nil
}

// countSteps inserts the counter at the start of every loop body in the list, recursively.
func countSteps(list *parse.ListNode, count parse.Node) {
	if list == nil {
		return
	}

	for _, node := range list.Nodes {
		switch n := node.(type) {
		case *parse.IfNode:
			countSteps(n.List, count)
			countSteps(n.ElseList, count)
		case *parse.WithNode:
			countSteps(n.List, count)
			countSteps(n.ElseList, count)
		case *parse.RangeNode:
			countSteps(n.List, count)
			countSteps(n.ElseList, count)
			n.List.Nodes = append([]parse.Node{count}, n.List.Nodes...)
		}
	}
}

// bounded wraps a template function so that it fails on results longer than maxText.
func bounded(f func(...any) string) func(...any) (string, error) {
	return func(args ...any) (string, error) {
		s := f(args...)
		if len(s) > maxText {
			return "", errTemplateLimit
		}
		return s, nil
	}
}

// limitedBuilder fails writes beyond its limit.
type limitedBuilder struct {
	strings.Builder
	limit int
}

func (b *limitedBuilder) Write(p []byte) (int, error) {
	if b.Len()+len(p) > b.limit {
		return 0, errTooLong
	}
	return b.Builder.Write(p)
}

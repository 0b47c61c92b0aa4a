// Package tabletest provides the test helpers that all rule tables share.
package tabletest

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Table is a statemachine.Table without its type parameters.
type Table interface {
	Names() []string
	Disable(name string) bool
}

// Flip forces the rule named in FLIP_ROW to false, so that hack/flip-rows.sh can check that some test depends on each
// rule. With FLIP_ROW=? it prints the rule names and exits. Call it first in TestMain.
func Flip(table Table) {
	switch name := os.Getenv("FLIP_ROW"); name {
	case "":
		return
	case "?":
		_, _ = os.Stdout.WriteString(strings.Join(table.Names(), "\n") + "\n")
		os.Exit(0)
	default:
		if !table.Disable(name) {
			panic("unknown rule " + name)
		}
	}
}

var ruleLine = regexp.MustCompile("(?m)^\\| `([A-Za-z]+)` \\|.*\\|.*\\|.*\\|$")

// Page checks that the package's STATES.md lists exactly the table's rules, in order, and returns its content.
func Page(t *testing.T, table Table) string {
	t.Helper()
	page, err := os.ReadFile("STATES.md")
	require.NoError(t, err)
	var listed []string
	for _, m := range ruleLine.FindAllStringSubmatch(string(page), -1) {
		listed = append(listed, m[1])
	}
	require.Equal(t, table.Names(), listed, "STATES.md must list the rules of the table, in order")
	return string(page)
}

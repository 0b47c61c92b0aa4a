// Package tabletest has what the tests of all tables share.
package tabletest

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Table is what a test needs to know of a table.
type Table interface {
	Names() []string
	Disable(name string) bool
}

// Flip belongs to the beginning of TestMain. It negates the row that FLIP_ROW names, so that hack/flip-rows.sh can try each in turn: some test must fail. With
// FLIP_ROW=? it lists the rows instead.
func Flip(table Table) {
	switch name := os.Getenv("FLIP_ROW"); name {
	case "":
	case "?":
		_, _ = os.Stdout.WriteString(strings.Join(table.Names(), "\n") + "\n")
		os.Exit(0)
	default:
		if !table.Disable(name) {
			panic("there is no row " + name)
		}
	}
}

var row = regexp.MustCompile("(?m)^\\| `([A-Za-z]+)` \\|.*\\|.*\\|.*\\|$")

// Page returns STATES.md of the package under test, once it lists exactly these rows, in their order.
func Page(t *testing.T, table Table) string {
	t.Helper()
	page, err := os.ReadFile("STATES.md")
	require.NoError(t, err)
	var listed []string
	for _, m := range row.FindAllStringSubmatch(string(page), -1) {
		listed = append(listed, m[1])
	}
	require.Equal(t, table.Names(), listed, "STATES.md lists other rows than the table, or in another order")
	return string(page)
}

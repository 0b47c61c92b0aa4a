package main

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

// generatedCell matches a row of a guide whose last cell starts with the comment <!-- remedy -->. Its groups are the row
// up to the end of that comment, and the reason in the first cell.
var generatedCell = regexp.MustCompile("^(\\| `(\\w+)` \\|.*\\| <!-- remedy -->)")

// guideWithRemedies returns a guide in which each marked cell has the current remedy for the reason of its row.
func guideWithRemedies(guide string, table remedies.Table) (string, error) {
	lines := strings.Split(guide, "\n")
	for i, line := range lines {
		groups := generatedCell.FindStringSubmatch(line)
		if groups == nil {
			continue
		}
		start := groups[1]
		reason := groups[2]

		remedy, found := table[reason]
		if !found {
			return "", fmt.Errorf("line %d: the reason %s has no remedy: add one, or remove the comment", i+1, reason)
		}
		lines[i] = fmt.Sprintf("%s %s |", start, markdown(remedy))
	}
	return strings.Join(lines, "\n"), nil
}

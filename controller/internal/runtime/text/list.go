package text

import (
	"fmt"
	"strings"
)

// List joins items as in a sentence: "a", "a and b", "a, b and c".
func List(items []string) string {
	switch len(items) {
	case 0:
		return ""
	case 1:
		return items[0]
	}
	last := len(items) - 1
	return strings.Join(items[:last], ", ") + " and " + items[last]
}

// Some joins at most limit items, and counts the others: "a, b and 3 more".
func Some(items []string, limit int) string {
	return SomeOf(items[:min(len(items), limit)], len(items))
}

// SomeOf is like Some, for a list that is shortened already. total is its full length.
func SomeOf(listed []string, total int) string {
	joined := strings.Join(listed, ", ")
	if total > len(listed) {
		return joined + " " + More(total-len(listed))
	}
	return joined
}

// More ends a shortened list: "and 3 more".
func More(omitted int) string { return fmt.Sprintf("and %d more", omitted) }

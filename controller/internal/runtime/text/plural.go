// Package text formats counts, lists and times for messages, and escapes and shortens strings.
package text

import "fmt"

// Count returns the number and the noun, with an "s" unless the number is 1: "1 member", "3 members".
func Count[N ~int | ~int32 | ~int64](n N, noun string) string {
	return fmt.Sprintf("%d %s", n, Form(n, noun, noun+"s"))
}

// Form returns singular if the number is 1, and plural otherwise. Use it for verbs and irregular nouns.
func Form[N ~int | ~int32 | ~int64](n N, singular, plural string) string {
	if n == 1 {
		return singular
	}
	return plural
}

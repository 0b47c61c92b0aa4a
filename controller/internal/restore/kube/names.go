package kube

import (
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxJoinedNames is the number of names that JoinNames spells out.
const maxJoinedNames = 5

// Printable escapes and truncates text that comes from a tenant's keys and values.
func Printable(s string) string {
	return text.Truncate(text.Escape(s[:min(len(s), MaxKey)]), MaxText+len("…"))
}

// IsPrintable reports whether a message can show a text unchanged, even in quotes. That is true for every valid name
// in Kubernetes.
func IsPrintable(s string) bool {
	return Printable(s) == s && !strings.ContainsAny(s, `"\`)
}

// JoinNames joins the first few names for a message, and counts the others.
func JoinNames(names []string) string {
	listed := make([]string, min(len(names), maxJoinedNames))
	for i := range listed {
		listed[i] = Printable(names[i])
	}
	return text.SomeOf(listed, len(names))
}

// Describe names the object of a key for messages. The key is relative to its control plane's prefix.
func Describe(key []byte) string {
	return Printable(RefOf(key).String())
}

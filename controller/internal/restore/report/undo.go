package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// UndoTitle introduces the command that undoes a restore.
const UndoTitle = "To undo the restore, run:"

// Undo says how to return to the state before a restore. It has either Scopes, or Advice.
type Undo struct {
	// Backup is the safety Backup. With a Revision, it is the base from which the change log reaches that revision. The
	// controller chooses the base for a Kubernetes application, so it is then empty.
	Backup   string `json:"backup,omitempty"`
	Revision int64  `json:"revision,omitempty"`
	// Scopes are the plugin's flags that select the method, a control plane, the prefix or the application. Each has a
	// command of its own.
	Scopes []string `json:"scopes,omitempty"`
	// Selection has the flags that select a part of a control plane.
	Selection []string `json:"selection,omitempty"`
	// Advice says why no command undoes the restore. It names no Backup, because every tenant may see it.
	Advice string `json:"advice,omitempty"`
}

// Commands returns the plugin's arguments for each command that undoes the restore, without the namespace.
func (u Undo) Commands() [][]string {
	start := []string{"restore"}
	if u.Backup != "" {
		start = append(start, u.Backup)
	}
	if u.Revision > 0 {
		start = append(start, fmt.Sprint("--to-revision=", u.Revision))
	}

	var commands [][]string
	for _, scope := range u.Scopes {
		commands = append(commands, slices.Concat(start, []string{scope}, u.Selection))
	}
	return commands
}

// AppendTo ends a job's message with the command or the advice, in at most limit bytes. It shortens only the message,
// because a shortened command would have a wider scope. A nil Undo adds nothing.
func (u *Undo) AppendTo(message, namespace string, limit int) string {
	if u == nil {
		return message
	}
	var lines []string
	for _, args := range u.Commands() {
		words := slices.Concat([]string{"kubectl", "cozy-etcd"}, args, []string{"-n", namespace})
		for i, word := range words {
			words[i] = text.ShellQuote(word)
		}
		lines = append(lines, strings.Join(words, " "))
	}
	sentence := cmp.Or(u.Advice, UndoTitle+" "+strings.Join(lines, " && "))
	if len(sentence) > limit/2 {
		sentence = "'kubectl cozy-etcd follow' prints the command that undoes the restore"
	}
	ending := ". " + sentence
	return text.Truncate(message, limit-len(ending)) + ending
}

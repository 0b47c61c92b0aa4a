package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// UndoTitle introduces the command that undoes a restore.
const UndoTitle = "To undo the restore, run:"

// Undo says how to return to the state before a restore. It has either a command, or Advice.
type Undo struct {
	// Backup is the safety Backup. With a Revision, it is the base from which the change log reaches that revision. The
	// controller chooses the base for a Kubernetes application, so it is then empty.
	Backup   string `json:"backup,omitempty"`
	Revision int64  `json:"revision,omitempty"`
	// Scope has the plugin's flags that select the method, the control plane, the prefix or the application.
	Scope []string `json:"scope,omitempty"`
	// Selection has the flags that select a part of a control plane.
	Selection []string `json:"selection,omitempty"`
	// Advice says why no command undoes the restore. It names no Backup, because every tenant may see it.
	Advice string `json:"advice,omitempty"`
}

// Args returns the plugin's arguments that undo the restore, without the namespace. It returns nil if there are none.
func (u Undo) Args() []string {
	if u.Advice != "" {
		return nil
	}
	args := []string{"restore"}
	if u.Backup != "" {
		args = append(args, u.Backup)
	}
	if u.Revision > 0 {
		args = append(args, fmt.Sprint("--to-revision=", u.Revision))
	}
	return slices.Concat(args, u.Scope, u.Selection)
}

// AppendTo ends a job's message with the command or the advice, in at most limit bytes. It shortens only the message,
// because a shortened command would have a wider scope. A nil Undo adds nothing.
func (u *Undo) AppendTo(message, namespace string, limit int) string {
	if u == nil {
		return message
	}
	sentence := u.Advice
	if args := u.Args(); args != nil {
		words := slices.Concat([]string{"kubectl", "cozy-etcd"}, args, []string{"-n", namespace})
		for i, word := range words {
			words[i] = text.ShellQuote(word)
		}
		sentence = UndoTitle + " " + strings.Join(words, " ")
	}
	if len(sentence) > limit/2 {
		sentence = "'kubectl cozy-etcd follow' prints the command that undoes the restore"
	}
	ending := ". " + sentence
	return text.Truncate(message, limit-len(ending)) + ending
}

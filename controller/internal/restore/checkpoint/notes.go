package checkpoint

import (
	"fmt"
	"regexp"
	"slices"
)

// Note is a warning of a restore, or a part of its result. Programs decide by Code and Backups, and only print Text.
type Note struct {
	Code string `json:"code"`
	Text string `json:"text"`
	// Backups are the Backups that Text names.
	Backups []string `json:"backups,omitempty"`
}

// These are the codes of the parts of a result.
const (
	CodeOutcome        = "Outcome"
	CodeKeepSecret     = "KeepSecret"
	CodeRecoveryTarget = "RecoveryTarget"
	CodeSafetySnapshot = "SafetySnapshot"
	CodeSafetyExpiry   = "SafetyExpiry"
)

// These are the codes of warnings. CodeWarning is for those that no program tells apart.
const (
	CodeWarning             = "Warning"
	CodeLeasedKeysDropped   = "LeasedKeysDropped"
	CodePartOnly            = "PartOnly"
	CodePredecessorRestored = "PredecessorRestored"
	CodePrimaryMissing      = "PrimaryMissing"
	CodePurgePlanned        = "PurgePlanned"
)

// ObjectName matches each word that could be the name of an object.
var ObjectName = regexp.MustCompile(`[a-z0-9]+(?:[-.]+[a-z0-9]+)*`)

// NewNote returns a note that lists those of the given Backups whose name is in the text. It is for a text that was
// rewritten. The author of a text knows the Backups, and calls Naming.
func NewNote(code, text string, backups ...string) Note {
	note := Note{Code: code, Text: text}
	for _, word := range ObjectName.FindAllString(text, -1) {
		if slices.Contains(backups, word) && !slices.Contains(note.Backups, word) {
			note.Backups = append(note.Backups, word)
		}
	}
	return note
}

// Warningf returns a note with CodeWarning.
func Warningf(format string, args ...any) Note {
	return Note{Code: CodeWarning, Text: fmt.Sprintf(format, args...)}
}

// Naming returns the note with the Backups that its text names.
func (n Note) Naming(backups ...string) Note {
	n.Backups = backups
	return n
}

// PlainWarnings returns the notes for warnings that have no code of their own, and name no Backup. It skips
// empty texts.
func PlainWarnings(texts ...string) []Note {
	var notes []Note
	for _, text := range texts {
		if text != "" {
			notes = append(notes, Note{Code: CodeWarning, Text: text})
		}
	}
	return notes
}

// Texts returns the text of each note.
func Texts(notes []Note) []string {
	var texts []string
	for _, note := range notes {
		texts = append(texts, note.Text)
	}
	return texts
}

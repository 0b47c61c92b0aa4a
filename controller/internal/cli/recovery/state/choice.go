package state

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
)

// Values of --to and --state, besides a time.
const (
	ToLatest   = moment.Latest
	ToSnapshot = "snapshot"
)

// Only --state has these values.
const (
	current      = "current"
	backupPrefix = "backup/"
)

// Choice is the state that the user asks for.
type Choice struct {
	// To and Backup are as in --to and --backup.
	To     string
	Backup string
	// Current keeps what an earlier run has restored, although the source is newer.
	Current bool
	// Target is the parsed value of To. It is zero if no change log is to be used.
	Target changelog.Target
}

// NewChoice parses --to and --backup. Without --to, the change log is used unless --backup names the snapshot.
func NewChoice(to, backup string, now time.Time) (Choice, error) {
	c := Choice{To: to, Backup: backup}
	onlyBackup := to == "" && backup != ""
	if to == ToSnapshot || onlyBackup {
		return c, nil
	}
	var err error
	c.Target, err = moment.Parse(cmp.Or(to, ToLatest), now)
	return c, err
}

// ParseChoice parses what follows the etcd's name in --state.
func ParseChoice(value string, now time.Time) (Choice, error) {
	backup, namesBackup := strings.CutPrefix(value, backupPrefix)
	switch {
	case backup == "":
		return Choice{}, errors.New("it names no state")
	case namesBackup:
		return Choice{Backup: backup}, nil
	case value == current:
		return Choice{Current: true}, nil
	}
	return NewChoice(value, "", now)
}

func (c Choice) backupNamed() bool {
	return c.Backup != ""
}

// fixed reports whether the choice means the same state, however much the source gains.
func (c Choice) fixed() bool {
	onlyBackup := c.backupNamed() && !c.Target.Latest
	return onlyBackup || !c.Target.Time.IsZero()
}

// Purpose is what a user achieves with a decision. It completes the sentence "To …".
type Purpose string

// Values of Purpose.
const (
	AcceptDeletion Purpose = "accept the deletion"
	UndoDeletion   Purpose = "recover the whole etcd as it was before the deletion"
	WithoutLog     Purpose = "recover the newest snapshot alone"
	UseFlawed      Purpose = "recover that snapshot anyway"
	UseLineage     Purpose = "recover this lineage"
	UsePredecessor Purpose = "get the previous control plane of that name back"
	UseSuccessor   Purpose = "get the last control plane of that name back"
	KeepCurrent    Purpose = "keep its data, and give up the source's newer data"
)

// Option is a decision about one etcd, as a flag of the command.
type Option struct {
	Purpose Purpose
	Flag    string
	Value   string
}

// flagFor returns the flag that makes a choice for this etcd, and for no other.
func (s *State) flagFor(c Choice) (name, value string) {
	etcd := s.request.Etcd.String() + "="
	switch {
	case c.Current:
		return "state", etcd + current
	case s.request.Scoped && c.backupNamed():
		return "state", etcd + backupPrefix + c.Backup
	case s.request.Scoped:
		return "state", etcd + c.To
	case c.backupNamed():
		return "backup", c.Backup
	}
	return "to", c.To
}

// spell returns the flag for a choice, as a message shows it.
func (s *State) spell(c Choice) string {
	name, value := s.flagFor(c)
	return "--" + name + " " + value
}

// offer adds a choice to the options, and spells it.
func (s *State) offer(purpose Purpose, c Choice) string {
	name, value := s.flagFor(c)
	s.Options = append(s.Options, Option{Purpose: purpose, Flag: name, Value: value})
	return s.spell(c)
}

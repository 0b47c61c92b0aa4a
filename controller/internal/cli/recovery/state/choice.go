package state

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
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

// given reports whether a flag has made the choice.
func (c Choice) given() bool {
	return c.To != "" || c.backupNamed()
}

// Subject returns how --state names one control plane of an etcd.
func Subject(etcd, controlPlane client.ObjectKey) string {
	return etcd.String() + ":" + controlPlane.String()
}

// fixed reports whether the choice means the same state, however much the source gains.
func (c Choice) fixed() bool {
	onlyBackup := c.backupNamed() && !c.Target.Latest
	return onlyBackup || !c.Target.Time.IsZero()
}

// Purpose is what a user achieves with a decision. It completes the sentence "To …", with its subjects in place of %s.
type Purpose string

// Values of Purpose.
const (
	UndoDeletion   Purpose = "recover %s as it was before the deletion"
	WithoutNewer   Purpose = "recover %s without its newer data"
	WithoutLog     Purpose = "recover %s from the newest snapshot alone"
	UseFlawed      Purpose = "recover %s from that snapshot anyway"
	UndoRestore    Purpose = "recover %s with the data that the restore was to replace"
	UseLineage     Purpose = "recover %s from its newest lineage, which may lack your data"
	UseEarlier     Purpose = "recover %s from an earlier lineage"
	UsePredecessor Purpose = "get the previous %s back"
	UseSuccessor   Purpose = "get the last %s back"
	UseLastEtcd    Purpose = "get %s back from the etcd that had it last"
	UseEarlierEtcd Purpose = "get %s back from an earlier etcd, with older data"
	KeepCurrent    Purpose = "keep the data of %s, and give up the source's newer data"
)

// Option is the choice of a state, as a flag of the command.
type Option struct {
	Purpose Purpose
	Flag    string
	Value   string
}

// flagFor returns the flag that makes a choice for this etcd or control plane, and for no other.
func (s *State) flagFor(c Choice) (name, value string) {
	subject := s.request.Etcd.String() + "="
	if s.controlPlane != nil {
		subject = Subject(s.request.Etcd, *s.controlPlane) + "="
	}
	switch {
	case c.Current:
		return "state", subject + current
	case s.request.Scoped && c.backupNamed():
		return "state", subject + backupPrefix + c.Backup
	case s.request.Scoped:
		return "state", subject + c.To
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

// OptionFor returns the option that gives a control plane its state on this etcd, although another etcd had it too.
func (s *State) OptionFor(c *Record, purpose Purpose) Option {
	choice := Choice{To: ToLatest}
	stateIsKnown := c.Own != nil || c.Deleted == nil
	if stateIsKnown && purpose == UseEarlierEtcd {
		choice = cmp.Or(c.Own, s).asChoice()
	}
	name, value := s.ownState(c.Listed, choice).flagFor(choice)
	return Option{Purpose: purpose, Flag: name, Value: value}
}

// choiceAt returns the choice of a time up to latest, and not before earliest. The time has as few digits as it can.
func choiceAt(earliest, latest time.Time) Choice {
	for _, precision := range []time.Duration{time.Second, time.Millisecond} {
		if rounded := latest.Truncate(precision); !rounded.Before(earliest) {
			return Choice{To: text.ExactTime(rounded)}
		}
	}
	return Choice{To: text.ExactTime(latest)}
}

// asChoice returns the choice that names this very state.
func (s *State) asChoice() Choice {
	if !s.Position.DiffersFromBase() {
		return Choice{Backup: s.Snapshot.Backup}
	}
	p := s.Position
	return choiceAt(Later(p.Log.Base.TakenBy, p.lastReceived), p.Time)
}

// refusal is an error that the choice of another state avoids.
type refusal struct {
	cause  error
	remedy string
}

func (r *refusal) Error() string { return r.cause.Error() + ". " + r.remedy }
func (r *refusal) Unwrap() error { return r.cause }

// withoutOffer returns the cause of a refusal, and any other error as it is.
func withoutOffer(err error) error {
	if refused, isRefusal := errors.AsType[*refusal](err); isRefusal {
		return refused.cause
	}
	return err
}

package report

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// These are the texts of rows that do not return. All but the last let the command fail.
const (
	needsDecision  = "needs a decision"
	awaitsDecision = "waits for a decision"
	notRecovered   = "not recovered"
	incomplete     = "incomplete"
	leftOut        = "left out"
)

// row is one control plane, or an etcd that has none.
type row struct {
	name client.ObjectKey
	// state is the time of its data, or zero.
	state  time.Time
	text   string
	failed bool
}

// rank puts the rows that do not return at the end, where they are still on the screen with their causes.
func (line row) rank() int {
	return slices.Index([]string{incomplete, notRecovered, awaitsDecision, needsDecision}, line.text)
}

// notes are texts, each with the etcds, control planes or namespaces that it concerns.
type notes struct {
	texts    []string
	subjects map[string][]string
}

func (n *notes) add(subject any, text string) {
	if n.subjects == nil {
		n.subjects = map[string][]string{}
	}
	if n.subjects[text] == nil {
		n.texts = append(n.texts, text)
	}
	if name := fmt.Sprint(subject); !slices.Contains(n.subjects[text], name) {
		n.subjects[text] = append(n.subjects[text], name)
	}
}

// overview is the table of a plan or a result, with the causes of what does not return.
type overview struct {
	rows   []row
	causes notes
	failed bool
}

// describer says what happens to a control plane of a recoverable etcd, and why that is not enough. cp is nil for an
// etcd that has none.
type describer func(t *execution.Etcd, cp *planning.ControlPlane) (text, cause string)

func (r *Report) newOverview(describe describer) *overview {
	o := &overview{}
	byName := map[client.ObjectKey]*execution.Etcd{}
	for _, t := range r.Etcds {
		byName[t.Name] = t
		o.addEtcdCauses(t)
		for _, cp := range t.ControlPlanes {
			o.add(cp.Name, t, cp, describe)
		}
		// A control plane that is left out does not show what happens to its etcd.
		standsForEtcd := func(omitted planning.Omission) bool {
			isMissed := omitted.Open || omitted.Why == ""
			return isMissed && omitted.Etcd == t.Name
		}
		hasRow := !t.Recoverable() && slices.ContainsFunc(r.Omissions, standsForEtcd)
		if len(t.ControlPlanes) == 0 && !hasRow {
			label := "(the etcd" + strings.TrimSuffix(" "+t.Name.Name, " etcd") + ")"
			o.add(client.ObjectKey{Namespace: t.Name.Namespace, Name: label}, t, nil, describe)
		}
	}

	for _, omitted := range r.Omissions {
		line := row{name: omitted.Name, state: omitted.State, text: leftOut}
		switch {
		case omitted.Open:
			line.text = needsDecision
		case omitted.Why == "":
			line.text = describeRefusal(byName[omitted.Etcd])
		}
		line.failed = line.text != leftOut
		if omitted.Why != "" {
			o.causes.add(omitted.Name, omitted.Why)
		}
		o.rows = append(o.rows, line)
		o.failed = o.failed || line.failed
	}
	slices.SortStableFunc(o.rows, func(a, b row) int {
		return cmp.Or(
			cmp.Compare(a.rank(), b.rank()),
			cmp.Compare(a.name.Namespace, b.name.Namespace),
			cmp.Compare(a.name.Name, b.name.Name),
		)
	})
	return o
}

func (o *overview) addEtcdCauses(t *execution.Etcd) {
	for _, question := range t.Questions {
		o.causes.add(t.Name, question)
	}
	switch {
	case t.Err == nil:
	case !errors.Is(t.Err, planning.ErrUndecided):
		o.causes.add(t.Name, command.Explain(t.Err))
	case len(t.Questions) == 0 && len(t.ControlPlanes) > 0:
		o.causes.add(t.Name, "it waits for the decision about a deleted control plane")
	}
	o.failed = o.failed || t.Err != nil
	for _, n := range t.Namespaces {
		for _, problem := range problemsOf(t, n.Name) {
			o.fail(n.Name, problem)
		}
	}
	if t.WhyUnprotected != "" {
		o.fail(t.Name.Namespace, t.Name.Name+" is not protected: "+t.WhyUnprotected)
	}
}

// problemsOf returns what cannot return in a namespace, or has not returned.
func problemsOf(t *execution.Etcd, namespace string) []string {
	if n := t.Namespace(namespace); n != nil && n.Problem != "" {
		return append([]string{n.Problem}, t.Problems[namespace]...)
	}
	return t.Problems[namespace]
}

func (o *overview) fail(subject any, cause string) {
	o.causes.add(subject, cause)
	o.failed = true
}

// add adds the row of a control plane that is to return, or of an etcd if cp is nil.
func (o *overview) add(name client.ObjectKey, t *execution.Etcd, cp *planning.ControlPlane, describe describer) {
	line := row{name: name}
	recovered := &t.State
	if cp != nil {
		recovered = t.StateOf(cp)
	}
	// A refusal can come before the state is complete.
	stateIsKnown := cp != nil || t.Recoverable() || errors.Is(t.Err, planning.ErrUndecided)
	if stateIsKnown && recovered.Snapshot != nil {
		line.state = recovered.ReportedTime()
	}
	if !t.Recoverable() {
		line.text = describeRefusal(t)
		line.failed = true
		o.rows = append(o.rows, line)
		return
	}

	text, cause := describe(t, cp)
	line.text = text
	line.failed = t.WhyUnprotected != ""
	switch {
	case cause != "":
		o.fail(name, cause)
		line.text = incomplete
		line.failed = true
	case len(problemsOf(t, name.Namespace)) > 0:
		line.text += ", " + incomplete
		line.failed = true
	}
	o.rows = append(o.rows, line)
}

func describeRefusal(t *execution.Etcd) string {
	switch {
	case len(t.Questions) > 0:
		return needsDecision
	case errors.Is(t.Err, planning.ErrUndecided):
		return awaitsDecision
	}
	return notRecovered
}

// printOverview prints the table and the causes. lastColumn is the header of the rows' texts.
func (r *Report) printOverview(o *overview, lastColumn string) {
	r.Notef("\n")
	table := r.NoteTable("NAMESPACE", "NAME", "STATE", "AGE", lastColumn)
	for _, line := range o.rows {
		at := "-"
		if !line.state.IsZero() {
			at = state.FormatSecond(line.state)
		}
		var text any = line.text
		if line.failed {
			text = terminal.Red(line.text)
		}
		table.Row(line.name.Namespace, line.name.Name, at, terminal.Age(r.Now, line.state), text)
	}
	table.Print()
	r.printNotes("", o.causes)
}

// printNotes prints each text once, after its subjects. label may be empty or colored.
func (r *Report) printNotes(label any, n notes) {
	if len(n.texts) > 0 {
		r.Notef("\n")
	}
	for _, text := range n.texts {
		r.Notef("%s%s: %s\n", label, r.joinSubjects(n.subjects[text]), text)
	}
}

// joinSubjects lists names. It shortens the list of all etcds that are recovered, or of their namespaces.
func (r *Report) joinSubjects(subjects []string) string {
	var etcds, namespaces []string
	for _, t := range r.Etcds {
		if t.Recoverable() {
			etcds = append(etcds, t.Name.String())
			namespaces = append(namespaces, t.Name.Namespace)
		}
	}
	switch {
	case len(subjects) == 1:
	case slices.Equal(subjects, etcds):
		return "each recovered etcd"
	case slices.Equal(subjects, namespaces):
		return "each recovered namespace"
	}
	return strings.Join(subjects, ", ")
}

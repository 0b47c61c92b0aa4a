package why

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// Explanation says why an object is in its state.
type Explanation struct {
	// NeedsAttention is false if the object has succeeded, is healthy, or is making progress as far as can be seen.
	NeedsAttention bool     `json:"needsAttention"`
	Object         *Finding `json:"object"`
	// Problems are those problems of the etcd that concern the object, as "status" lists them.
	Problems []string `json:"problems,omitempty"`
	// Remedy has the steps that fix the problem, starting with the deepest cause.
	Remedy []hint.Step `json:"remedy,omitempty"`
	// Unreadable lists the reads that failed. The cause may be in an object that could not be read.
	Unreadable []string `json:"unreadable,omitempty"`
}

// Finding is the state of one object, with the objects that it depends on.
type Finding struct {
	Kind    string `json:"kind"`
	Name    string `json:"name"`
	State   string `json:"state"`
	Reason  string `json:"reason,omitempty"`
	Message string `json:"message,omitempty"`
	// Problem means that the object has failed or is blocked.
	Problem bool `json:"problem"`
	// Obstacles replace the message of a dry run that has found several.
	Obstacles []string `json:"obstacles,omitempty"`
	// Details are further conditions, events and log lines.
	Details []string   `json:"details,omitempty"`
	Causes  []*Finding `json:"causes,omitempty"`

	// remedy has the steps that fix this object's problem.
	remedy []hint.Step
	// fallback has more general steps. They are used only if no finding in the explanation has a remedy.
	fallback []hint.Step
	// lastSteps follow the remedies of all findings.
	lastSteps []hint.Step
	// retry says how to repeat or follow an operation. It comes at the very end, and only for the object that the user
	// has asked about.
	retry []hint.Step
	// replacementWouldFail marks a member that gets no Pod, or has never found a node. A new member would fare no better.
	replacementWouldFail bool
	// needsMemory marks a Pod whose etcd was OOM-killed.
	needsMemory bool
	// causesDowntime marks an operation that keeps an etcd or a control plane down.
	causesDowntime bool
}

// Values of Finding.State that several kinds have.
const (
	stateMissing      = "does not exist"
	stateNoStatus     = "no status"
	stateNotReady     = "Not ready"
	stateBeingDeleted = "being deleted"
)

// setStateFromReady sets the state of a kind without phases from its conditions Ready and Stalled.
func (f *Finding) setStateFromReady(conditions []metav1.Condition) {
	ready := kinds.Ready(conditions)
	switch ready.Status {
	case metav1.ConditionTrue:
		f.State = "Ready"
	case "":
		f.State = stateNoStatus
	default:
		f.State = stateNotReady
	}
	f.Reason = ready.Reason
	f.Message = ready.Message
	f.Problem = kinds.Condition(conditions, backupsv1alpha1.ConditionStalled).Status == metav1.ConditionTrue
}

// setOperationState sets the state of a BackupJob, RestoreJob or EtcdOpsRequest.
func (f *Finding) setOperationState(state kinds.State) {
	f.State = cmp.Or(state.Phase, stateNoStatus)
	f.Reason = state.Reason
	f.Message = state.Message
	f.Problem = hasFailed(state)
}

func hasFailed(state kinds.State) bool { return state.Ended && !state.Succeeded }

// addCauses adds the findings that are not nil.
func (f *Finding) addCauses(causes ...*Finding) {
	for _, cause := range causes {
		if cause != nil {
			f.Causes = append(f.Causes, cause)
		}
	}
}

// addDetail adds a line, unless it is empty.
func (f *Finding) addDetail(line string) {
	if line != "" {
		f.Details = append(f.Details, line)
	}
}

func (f *Finding) addConditionDetail(condition metav1.Condition) {
	f.addDetail(condition.Type + " (" + condition.Reason + "): " + condition.Message)
}

// advise marks the finding as a problem, and adds a step to its remedy. command may be empty.
func (f *Finding) advise(text, command string) {
	f.Problem = true
	f.remedy = append(f.remedy, hint.Step{Text: text, Command: command})
}

func (f *Finding) setFallback(text, command string) {
	f.fallback = []hint.Step{{Text: text, Command: command}}
}

func (f *Finding) addLastStep(text, command string) {
	f.lastSteps = append(f.lastSteps, hint.Step{Text: text, Command: command})
}

func (f *Finding) setRetry(text, command string) {
	f.retry = []hint.Step{{Text: text, Command: command}}
}

// needsAttention reports whether the finding or any of its causes is a problem. f may be nil.
func (f *Finding) needsAttention() bool {
	if f == nil {
		return false
	}
	return f.Problem || f.causeNeedsAttention()
}

func (f *Finding) causeNeedsAttention() bool {
	return slices.ContainsFunc(f.Causes, (*Finding).needsAttention)
}

// find returns the finding about an object among this finding and all its causes, or nil.
func (f *Finding) find(kind, name string) *Finding {
	for _, candidate := range f.deepestFirst() {
		if candidate.Kind == kind && candidate.Name == name {
			return candidate
		}
	}
	return nil
}

// deepestFirst returns the finding and all its causes. Each finding comes after its own causes.
func (f *Finding) deepestFirst() []*Finding {
	var all []*Finding
	for _, cause := range f.Causes {
		all = append(all, cause.deepestFirst()...)
	}
	return append(all, f)
}

func explanationOf(root *Finding, unreadable []string) Explanation {
	var remedy, fallback, lastSteps []hint.Step
	for _, f := range root.deepestFirst() {
		remedy = appendDistinct(remedy, f.remedy)
		fallback = appendDistinct(fallback, f.fallback)
		lastSteps = appendDistinct(lastSteps, f.lastSteps)
	}
	if len(remedy) == 0 {
		remedy = fallback
	}

	return Explanation{
		NeedsAttention: root.needsAttention(),
		Object:         root,
		Remedy:         slices.Concat(remedy, lastSteps, root.retry),
		Unreadable:     unreadable,
	}
}

// appendDistinct appends the additional steps that the list does not have yet.
func appendDistinct(steps, additional []hint.Step) []hint.Step {
	for _, step := range additional {
		if !slices.Contains(steps, step) {
			steps = append(steps, step)
		}
	}
	return steps
}

// Print prints the chain of causes, and then the remedy.
func (e Explanation) Print(printf func(format string, args ...any)) {
	e.Object.print(printf, "", "  ")
	terminal.PrintProblems(printf, e.Problems)

	if len(e.Unreadable) > 0 {
		printf("\n%s\n", terminal.Bold("Could not check:"))
		for _, line := range e.Unreadable {
			printf("  %s\n", line)
		}
	}

	switch {
	case e.NeedsAttention && len(e.Remedy) > 0:
		printf("\n%s\n", terminal.Bold("Remedy:"))
	case !e.NeedsAttention && len(e.Unreadable) > 0:
		printf("\nNo problem found in what could be read.\n")
	case !e.NeedsAttention:
		printf("\nNo problem found.\n")
	}
	for _, step := range e.Remedy {
		step.Print(printf, "  ")
	}
}

// print prints the finding and its causes as a tree. titlePrefix starts the first line, and indent starts the others.
func (f *Finding) print(printf func(format string, args ...any), titlePrefix, indent string) {
	state := f.State
	if f.Reason != "" && f.Reason != f.State {
		state += " (" + f.Reason + ")"
	}
	color := terminal.Bold
	if f.Problem {
		color = terminal.Red
	}
	printf("%s%s %s: %s\n", titlePrefix, f.Kind, f.Name, color(state))

	if f.Message != "" {
		printf("%s%s\n", indent, f.Message)
	}
	for _, line := range f.Obstacles {
		printf("%s- %s\n", indent, line)
	}
	for _, line := range f.Details {
		printf("%s%s\n", indent, line)
	}
	for _, cause := range f.Causes {
		cause.print(printf, indent+"└ ", indent+"    ")
	}
}

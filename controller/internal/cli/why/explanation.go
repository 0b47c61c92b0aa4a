package why

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// Explanation says why an object is in its state.
type Explanation struct {
	// NeedsAttention is false if the object has succeeded, is healthy, or is making progress as far as can be seen.
	NeedsAttention bool     `json:"needsAttention"`
	Object         *Finding `json:"object"`
	// Problems are those of the etcd that concern the object, as "status" lists them.
	Problems []string `json:"problems,omitempty"`
	// Remedy starts with the deepest cause.
	Remedy []hint.Step `json:"remedy,omitempty"`
	// Unreadable lists the reads that failed. The cause may be there.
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
	// Details are further conditions, events and log lines.
	Details []string   `json:"details,omitempty"`
	Causes  []*Finding `json:"causes,omitempty"`

	remedy []hint.Step
	// fallback is used only if no finding has a remedy.
	fallback []hint.Step
	// lastSteps follow the remedies of all findings.
	lastSteps []hint.Step
	// retry comes at the very end, and only for the object that the user asked about.
	retry []hint.Step
	// lacksPod marks a member whose Pod has not been created.
	lacksPod bool
}

func (f *Finding) because(causes ...*Finding) {
	for _, c := range causes {
		if c != nil {
			f.Causes = append(f.Causes, c)
		}
	}
}

func (f *Finding) detail(line string) {
	if line != "" {
		f.Details = append(f.Details, line)
	}
}

// advise marks the finding as a problem, and adds a step to its remedy.
func (f *Finding) advise(text, command string) {
	f.Problem, f.remedy = true, append(f.remedy, hint.Step{Text: text, Command: command})
}

func (f *Finding) needsAttention() bool {
	return f != nil && (f.Problem || slices.ContainsFunc(f.Causes, (*Finding).needsAttention))
}

// steps collects distinct steps, deepest first.
func (f *Finding) steps(of func(*Finding) []hint.Step) (all []hint.Step) {
	var visit func(*Finding)
	visit = func(f *Finding) {
		for _, c := range f.Causes {
			visit(c)
		}
		for _, step := range of(f) {
			if !slices.Contains(all, step) {
				all = append(all, step)
			}
		}
	}
	visit(f)
	return all
}

func explanationOf(root *Finding, unreadable []string) Explanation {
	remedy := root.steps(func(f *Finding) []hint.Step { return f.remedy })
	if len(remedy) == 0 {
		remedy = root.steps(func(f *Finding) []hint.Step { return f.fallback })
	}
	last := root.steps(func(f *Finding) []hint.Step { return f.lastSteps })
	return Explanation{
		NeedsAttention: root.needsAttention(), Object: root, Remedy: slices.Concat(remedy, last, root.retry), Unreadable: unreadable,
	}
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

func (f *Finding) print(printf func(format string, args ...any), first, rest string) {
	state := f.State
	if f.Reason != "" && f.Reason != f.State {
		state += " (" + f.Reason + ")"
	}
	color := terminal.Bold
	if f.Problem {
		color = terminal.Red
	}
	printf("%s%s %s: %s\n", first, f.Kind, f.Name, color(state))
	if f.Message != "" {
		printf("%s%s\n", rest, f.Message)
	}
	for _, line := range f.Details {
		printf("%s%s\n", rest, line)
	}
	for _, c := range f.Causes {
		c.print(printf, rest+"└ ", rest+"    ")
	}
}

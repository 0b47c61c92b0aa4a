package objects

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/source"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/timeline"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func historyCommand(env *command.Env) *cobra.Command {
	h := &historyRun{env: env}
	var since string
	cmd := &cobra.Command{
		Use:   "history (TYPE/NAME | TYPE NAME)",
		Short: "Show when an object was created, changed and deleted",
		Long: `Show when an object was created, changed, got its deletionTimestamp (Terminating) or was removed, from the change log.

Each time can be given to --to and --at, and then includes that change. "~" marks a change that may have happened earlier.
For a deleted object, it suggests an undelete, and the restore to the moment before the deletion began. No value is printed.
If the control plane has moved to another etcd, it first prints the export and the import that these need.
Changes of the status alone are only counted, unless you use -o.

The log is read with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or else with the strategy's Secret if you may read it.
Only an administrator can read a private store, with its Secret in the controller's namespace.
A Backup is downloaded only if the log does not tell whether the object exists.` + namespaceHelp,
		Example: `  # When was the namespace deleted?
  kubectl cozy-etcd history namespace/shop -n tenant-a --control-plane prod

  # The changes of a Deployment in the last two hours
  kubectl cozy-etcd history deploy/web -n tenant-a -N shop --since 2h`,
		Args: cobra.MatchAll(needsArgs(1, "an object, such as namespace/shop"), cobra.MaximumNArgs(2)),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if cmd.Flags().Changed("since") {
				h.since, err = moment.ParseTime(since, env.Now())
				if err != nil {
					return command.Errorf(command.ExitUsage, "--since %w", err)
				}
			}
			return h.explainMove(cmd.Context(), args, h.run(cmd.Context(), args))
		},
	}
	const sourceCount = 0
	h.addObjectFlags(cmd, sourceCount)
	cmd.Flags().StringVar(&since, "since", "",
		"Show only what happened after this `time`, such as 2h or 2026-12-24T14:00:00Z")
	return cmd
}

// objectHistory is the output of "history -o json".
type objectHistory struct {
	ControlPlane string `json:"controlPlane"`
	catalog.Ref
	// From and Through bound what the change log covers.
	From    time.Time        `json:"from"`
	Through time.Time        `json:"through"`
	Exists  bool             `json:"exists"`
	Items   []timeline.Entry `json:"items"`
	// MovedTo is the control plane's etcd as NAMESPACE/NAME, if that is another one now. The steps in Transfer then
	// precede Undelete or Restore.
	MovedTo  string      `json:"movedTo,omitempty"`
	Transfer []hint.Step `json:"transfer,omitempty"`
	// Undelete and Restore are two ways to undo the object's deletion. An undelete disturbs less.
	Undelete *hint.Step  `json:"undelete,omitempty"`
	Restore  *suggestion `json:"restore,omitempty"`
	// EndUnverified means that the newest log was read without its head, which is the controller's record of where the
	// log ends.
	EndUnverified bool     `json:"endUnverified,omitempty"`
	Warnings      []string `json:"warnings,omitempty"`

	// adviceUnsafe means that Undelete and Restore are not printed, because their state may be too late.
	adviceUnsafe bool
	// undeleteArgs are the arguments of Undelete, without those that select the control plane.
	undeleteArgs []string
}

// suggestion is the restore to the moment before a deletion. It gives that moment as a time if possible. Otherwise it
// gives a revision, and the Backup to apply the log to.
type suggestion struct {
	hint.Step
	Time     time.Time `json:"time,omitzero"`
	Revision int64     `json:"revision,omitempty"`
	Backup   string    `json:"backup,omitempty"`

	// selection has the flags that narrow the restore. At the time intactAt, the deletion had not begun.
	selection []string
	intactAt  time.Time
}

func (h *historyRun) run(ctx context.Context, args []string) error {
	query, err := parseHistoryQuery(args, h.namespaces)
	if err != nil {
		return err
	}
	h.log, err = h.sourceOptions.OpenLog(ctx, h.env, h.controlPlane)
	if err != nil {
		return err
	}
	defer h.close()

	if err := h.readLogs(ctx, query); err != nil {
		return err
	}
	object, err := h.findObject(ctx, query)
	if err != nil {
		return err
	}
	if err := h.findRestores(ctx, object); err != nil {
		return err
	}

	result := h.buildResult(object)
	h.adviseAfterMove(ctx, &result)
	var printErr error
	if h.output != "" {
		printErr = h.env.PrintAs(h.output, result)
	} else {
		h.printRest(result)
	}
	for _, warning := range result.Warnings {
		h.env.Notef("%s %s\n", terminal.Yellow("Warning:"), warning)
	}
	return printErr
}

// parseHistoryQuery returns a query that has exactly one term, with a name.
func parseHistoryQuery(args, namespaces []string) (catalog.Query, error) {
	query, err := catalog.ParseQuery(args, namespaces)
	if err != nil {
		return query, command.Errorf(command.ExitUsage, "%w", err)
	}
	if len(query.Terms) != 1 || !query.Named() {
		return query, command.Errorf(command.ExitUsage, "history needs one object, as TYPE/NAME or TYPE NAME")
	}
	if resource := query.Terms[0].Resource; resource == "events" || resource == "leases" {
		return query, command.Errorf(command.ExitUsage,
			"the change log does not record %s. Read them from a Backup with get", resource)
	}
	return query, nil
}

// startTime returns when the history begins: at --since, but not before the first window that was read. A window is a
// period in which the log recorded every change.
func (h *historyRun) startTime() time.Time {
	start := h.recorder.Windows[0].Start
	if h.since.After(start) {
		start = h.since
	}
	return start.UTC()
}

// entriesToShow returns the entries from --since on, with their times in UTC. The result is never nil, so that -o
// prints a list.
func (h *historyRun) entriesToShow(history timeline.History) []timeline.Entry {
	entries := []timeline.Entry{}
	for _, entry := range history.Entries {
		if entry.Time.Before(h.since) {
			continue
		}
		entry.Time = entry.Time.UTC()
		entry.NotBefore = entry.NotBefore.UTC()
		entries = append(entries, entry)
	}
	return entries
}

// buildResult returns the complete history of an object, with its warnings and the restore that undoes its deletion.
func (h *historyRun) buildResult(object catalog.Object) objectHistory {
	history := h.recorder.History(object)
	lastWindow := h.recorder.Windows[len(h.recorder.Windows)-1]
	result := objectHistory{
		ControlPlane:  h.controlPlaneAt(object.Prefix).String(),
		Ref:           object.Ref,
		From:          h.startTime(),
		Through:       lastWindow.End.UTC(),
		Exists:        history.Exists,
		Items:         h.entriesToShow(history),
		EndUnverified: h.endUnverified,
	}

	logEnd := "The change log ends at " + moment.Describe(result.Through.Truncate(time.Second), h.env.Now()) + ". "
	if lastWindow.Cause != "" {
		result.warn(logEnd + "Later changes cannot be shown (" + lastWindow.Cause + ").")
	} else {
		result.warn(logEnd + awaitingFlush)
	}

	h.addRestoreAdvice(&result, object, history)
	if history.Opaque {
		result.warn("The object or its Namespace is encrypted at rest or cannot be decoded. " +
			"Its changed fields are unknown, and a deletionTimestamp shows as Changed.")
	}
	if h.endUnverified {
		result.warn(source.EndUnverified)
	}
	return result
}

func (r *objectHistory) warn(warning string) { r.Warnings = append(r.Warnings, warning) }

// addRestoreAdvice adds to the result the commands that undo the object's deletion. It adds a warning instead if the
// start of the deletion is unknown, or if a recent RestoreJob may have undone it already.
func (h *historyRun) addRestoreAdvice(result *objectHistory, object catalog.Object, history timeline.History) {
	if job := h.unrecordedRestore(result.Through); job != "" {
		result.warn("RestoreJob " + job + " may have restored the object after that time.")
		return
	}

	showsDeletion := slices.ContainsFunc(result.Items, func(entry timeline.Entry) bool {
		return entry.Type == timeline.Removed || entry.Type == timeline.Terminating
	})
	if !showsDeletion || history.Deletion.Undone {
		return
	}
	result.Undelete, result.undeleteArgs = h.suggestUndelete(object, history)
	if history.NamespaceOpaque {
		result.adviceUnsafe = true
		result.warn("Its Namespace may have been Terminating before the object was removed. " +
			"To undo that, restore the whole control plane to a time before the deletion was requested.")
	}
	if history.Deletion.Before == nil {
		result.warn("The part of the change log that was read does not show when the deletion began. " +
			"Try an earlier --since, or look for the last complete state with ls --at.")
		return
	}
	result.Restore = h.suggestRestore(object, history)
}

// suggestUndelete returns the undelete that brings an object back, or nil if none can. An undelete needs the name of
// the control plane, and replaces no object. It does fill a namespace that was created again.
func (h *historyRun) suggestUndelete(object catalog.Object, history timeline.History) (*hint.Step, []string) {
	controlPlane := h.controlPlaneAt(object.Prefix)
	nameIsTaken := history.Exists && object.Resource != "namespaces"
	if controlPlane.Name == "" || nameIsTaken || !selection.CanUndelete(object.Resource) {
		return nil, nil
	}

	text := "To bring it back, usually without downtime:"
	args := []string{"undelete", object.Resource + "/" + object.Name}
	switch {
	case history.Deletion.WithNamespace:
		text = "To bring it back with its namespace, usually without downtime:"
		args = []string{"undelete", "namespaces/" + object.Namespace}
	case object.Namespace != "":
		args = append(args, "-N", object.Namespace)
	}

	undelete := h.commandOnEtcd(slices.Concat(args, []string{"--control-plane", controlPlane.Name}))
	return &hint.Step{Text: text, Command: undelete}, args
}

// commandOnEtcd returns a command of the plugin for the etcd whose history is shown.
func (h *historyRun) commandOnEtcd(args []string) string {
	if h.sourceOptions.Etcd != "" {
		args = append(args, "--etcd", h.log.Etcd)
	}
	return hint.NewScope(h.env.Flags, h.log.Namespace).Plugin(args...)
}

// suggestRestore returns the restore to the last state before an object's deletion. That state must be known.
func (h *historyRun) suggestRestore(object catalog.Object, history timeline.History) *suggestion {
	before := history.Deletion.Before
	restore := &suggestion{Time: before.Time, intactAt: before.Time}
	args := []string{"restore"}
	if before.Time.IsZero() {
		restore.intactAt = history.Deletion.Began.NotBefore
		restore.Revision = before.Revision
		restore.Backup = newestBaseUpTo(h.windows[before.Window], before.Revision)
		args = append(args, restore.Backup, "--to-revision", fmt.Sprint(restore.Revision))
	} else {
		args = append(args, "--to", text.ExactTime(before.Time))
	}

	controlPlane := h.controlPlaneAt(object.Prefix)
	if controlPlane.Name != "" {
		args = append(args, "--control-plane", controlPlane.Name)
	} else {
		args = append(args, "--prefix", controlPlane.Prefix)
	}

	restore.Text, restore.selection = whatToRestore(object, history)
	restore.Command = h.commandOnEtcd(append(args, restore.selection...))
	return restore
}

// whatToRestore returns the narrowest restore that undoes the deletion, in words and as flags.
func whatToRestore(object catalog.Object, history timeline.History) (what string, flags []string) {
	if history.Deletion.WithNamespace {
		what = fmt.Sprintf(
			"It was deleted with its namespace, which began at %s. To restore namespace %s as it was before:",
			text.ExactTime(history.Deletion.Began.Time), object.Namespace)
		return what, []string{"--only-namespace", object.Namespace}
	}
	if object.Resource == "namespaces" {
		what = "To restore the namespace as it was before its deletion began:"
		return what, []string{"--only-namespace", object.Name}
	}

	flags = []string{"--only-resource", object.Resource}
	others := object.Resource
	if object.Namespace != "" {
		flags = append(flags, "--only-namespace", object.Namespace)
		others += " in its namespace"
	}
	if history.Exists {
		what = "It exists now. To restore it and all other " + others + " as they were before its deletion began:"
		return what, flags
	}
	what = "To recreate it, and any other missing " + others + ", as of before its deletion began:"
	return what, append(flags, "--add-only")
}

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
)

func historyCommand(env *command.Env) *cobra.Command {
	h := &history{selection: selection{env: env}}
	var since string
	cmd := &cobra.Command{
		Use:   "history (TYPE/NAME | TYPE NAME)",
		Short: "Show when an object was created, changed and deleted",
		Long: `Show when an object was created, changed, got its deletionTimestamp (Terminating) or was removed, from the change log.

Each time can be given to --to and --at, and then includes that change. "~" marks a change that may have happened earlier.
For a deleted object, it suggests the restore to the moment before the deletion began. No value is printed.

The log is read with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or else with the strategy's Secret if you may read it.
A Backup is downloaded only if the log does not tell whether the object exists.` + namespaceHelp,
		Example: `  # When was the namespace deleted?
  kubectl cozy-etcd history namespace/shop -n tenant-a --control-plane prod

  # The changes of a Deployment in the last two hours
  kubectl cozy-etcd history deploy/web -n tenant-a -N shop --since 2h`,
		Args: cobra.MatchAll(needs(1, "an object, such as namespace/shop"), cobra.MaximumNArgs(2)),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if cmd.Flags().Changed("since") {
				if h.since, err = moment.ParseTime(since, env.Now()); err != nil {
					return command.Errorf(command.ExitUsage, "--since %w", err)
				}
			}
			return h.run(cmd.Context(), args)
		},
	}
	h.addObjectFlags(cmd, 0)
	cmd.Flags().StringVar(&since, "since", "", "Show only what happened after this `time`, such as 2h or 2026-12-24T14:00:00Z")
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
	Restore *suggestion      `json:"restore,omitempty"`
	// EndUnverified means that the head of the newest log was not read.
	EndUnverified bool     `json:"endUnverified,omitempty"`
	Warnings      []string `json:"warnings,omitempty"`
}

// suggestion is the restore to the moment before a deletion. It has a time, or else a revision and its base.
type suggestion struct {
	hint.Step
	Time     time.Time `json:"time,omitzero"`
	Revision int64     `json:"revision,omitempty"`
	Backup   string    `json:"backup,omitempty"`
}

func (h *history) run(ctx context.Context, args []string) error {
	q, err := catalog.ParseQuery(args, h.namespaces)
	switch {
	case err != nil:
		return command.Errorf(command.ExitUsage, "%w", err)
	case len(q.Terms) != 1 || !q.Named():
		return command.Errorf(command.ExitUsage, "history needs one object, as TYPE/NAME or TYPE NAME")
	case q.Terms[0].Resource == "events" || q.Terms[0].Resource == "leases":
		return command.Errorf(command.ExitUsage, "the change log does not record %s. Read them from a Backup with get", q.Terms[0].Resource)
	}
	if h.log, err = h.source.OpenLog(ctx, h.env); err != nil {
		return err
	}
	defer h.close()
	if err := h.readLogs(ctx, q); err != nil {
		return err
	}
	o, err := h.find(ctx, q)
	if err != nil {
		return err
	}
	if err := h.findRestores(ctx, o); err != nil {
		return err
	}
	result := h.describe(o)
	if h.output != "" {
		err = h.env.PrintAs(h.output, result)
	} else {
		h.print(result)
	}
	for _, warning := range result.Warnings {
		h.env.Notef("%s %s\n", terminal.Yellow("Warning:"), warning)
	}
	return err
}

func (h *history) from() time.Time {
	return slices.MaxFunc([]time.Time{h.recorder.Windows[0].Start, h.since}, time.Time.Compare).UTC()
}

// items returns the entries in the time asked for.
func (h *history) items(found timeline.History) []timeline.Entry {
	items := []timeline.Entry{}
	for _, e := range found.Entries {
		if e.Time, e.NotBefore = e.Time.UTC(), e.NotBefore.UTC(); !e.Time.Before(h.since) {
			items = append(items, e)
		}
	}
	return items
}

func (h *history) describe(o catalog.Object) objectHistory {
	found, windows := h.recorder.History(o), h.recorder.Windows
	result := objectHistory{
		ControlPlane: h.controlPlaneAt(o.Prefix).String(), Ref: o.Ref, Exists: found.Exists, EndUnverified: h.endUnverified,
		From: h.from(), Through: windows[len(windows)-1].End.UTC(), Items: h.items(found),
	}
	end := "The change log ends at " + moment.Describe(result.Through.Truncate(time.Second), h.env.Now()) + ". "
	if cause := windows[len(windows)-1].Cause; cause != "" {
		result.Warnings = append(result.Warnings, end+"Later changes cannot be shown ("+cause+").")
	} else {
		result.Warnings = append(result.Warnings, end+awaitingFlush)
	}
	deletes := func(e timeline.Entry) bool { return e.Type == timeline.Removed || e.Type == timeline.Terminating }
	switch job := h.unrecordedRestore(result.Through); {
	case job != "":
		result.Warnings = append(result.Warnings, "RestoreJob "+job+" may have restored the object after that time.")
	case !slices.ContainsFunc(result.Items, deletes), found.Deletion.Undone:
	case found.Deletion.Before == nil:
		result.Warnings = append(result.Warnings, "The part of the change log that was read does not show when the deletion began. "+
			"Try an earlier --since, or look for the last complete state with ls --at.")
	default:
		result.Restore = h.suggest(o, found)
	}
	if found.Opaque {
		result.Warnings = append(result.Warnings, "The object or its Namespace is encrypted at rest or cannot be decoded. "+
			"Its changed fields are unknown, and a deletionTimestamp shows as Changed.")
	}
	if h.endUnverified {
		result.Warnings = append(result.Warnings, source.EndUnverified)
	}
	return result
}

func (h *history) suggest(o catalog.Object, found timeline.History) *suggestion {
	s, before, p := &suggestion{}, found.Deletion.Before, h.controlPlaneAt(o.Prefix)
	args := []string{"restore"}
	if s.Time = before.Time; s.Time.IsZero() {
		s.Revision, s.Backup = before.Revision, baseOf(h.spans[before.Window], before.Revision)
		args = append(args, s.Backup, "--to-revision", fmt.Sprint(s.Revision))
	} else {
		args = append(args, "--to", moment.Format(s.Time))
	}
	if p.Name != "" {
		args = append(args, "--control-plane", p.Name)
	} else {
		args = append(args, "--prefix", p.Prefix)
	}
	var selection []string
	s.Text, selection = whatToRestore(o, found)
	if args = append(args, selection...); h.source.Etcd != "" {
		args = append(args, "--etcd", h.log.Etcd)
	}
	s.Command = hint.NewScope(h.env.Flags, h.log.Namespace).Plugin(args...)
	return s
}

// whatToRestore returns the narrowest restore that undoes the deletion, in words and as flags.
func whatToRestore(o catalog.Object, found timeline.History) (text string, flags []string) {
	switch {
	case found.Deletion.WithNamespace:
		return fmt.Sprintf("It was deleted with its namespace, which began at %s. To restore namespace %s as it was before:",
			moment.Format(found.Deletion.Began.Time), o.Namespace), []string{"--only-namespace", o.Namespace}
	case o.Resource == "namespaces":
		return "To restore the namespace as it was before its deletion began:", []string{"--only-namespace", o.Name}
	}
	flags, others := []string{"--only-resource", o.Resource}, o.Resource
	if o.Namespace != "" {
		flags, others = append(flags, "--only-namespace", o.Namespace), others+" in its namespace"
	}
	if found.Exists {
		return "It exists now. To restore it and all other " + others + " as they were before its deletion began:", flags
	}
	return "To recreate it, and any other missing " + others + ", as of before its deletion began:", append(flags, "--add-only")
}

package objects

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

type diff struct {
	selection
	names, showSecrets bool
	sources            []string // old and new
}

func diffCommand(env *command.Env) *cobra.Command {
	d := &diff{selection: selection{env: env}}
	cmd := &cobra.Command{
		Use:   "diff (OLD NEW | [OLD] --at TIME | --at TIME --at TIME) [TYPE[,TYPE...] [NAME...] | TYPE/NAME...]",
		Short: "Compare the objects in two Backups, snapshot files or points in time",
		Long: `Compare the objects in two sources. A single --at without a source is compared with the end of the change log.

It counts the differences by control plane, resource and namespace. With a type, -N or --names, it lists
each object that differs. With a name, it prints a unified diff. The status and the fields that the
API server sets are ignored, and so are Events and Leases unless you name their type.

The exit code is 0 without differences and 3 with differences. Any other code is an error.`,
		Example: `  # What changed between two Backups
  kubectl cozy-etcd diff monday tuesday -n tenant-a

  # Which objects of a namespace changed
  kubectl cozy-etcd diff monday tuesday -n tenant-a -N shop

  # What changed in the last hour, and between two times
  kubectl cozy-etcd diff --at "1h ago" -n tenant-a
  kubectl cozy-etcd diff --at "14:00 UTC" --at "14:05 UTC" -n tenant-a -N shop

  # How one object changed
  kubectl cozy-etcd diff old.db new.db deploy/web -N shop`,
		Args: d.needsSources(2, 0, "two Backups or snapshot files, or --at"),
		RunE: func(cmd *cobra.Command, args []string) error { return d.run(cmd.Context(), args) },
	}
	d.addFlags(cmd, 2)
	cmd.Flags().BoolVar(&d.names, "names", false, "List each object that differs instead of counts or a unified diff")
	cmd.Flags().BoolVar(&d.showSecrets, "show-secrets", false, "Print the values of Secrets")
	return cmd
}

func (d *diff) run(ctx context.Context, args []string) error {
	defer d.close()
	inputs, q, err := d.parse(ctx, args, 2)
	if err != nil {
		return err
	}
	var catalogs [2]*catalog.Catalog
	for i, in := range inputs {
		d.sources = append(d.sources, in.String())
		if catalogs[i], err = d.open(ctx, in, q); err != nil {
			return err
		}
	}
	pairs, err := catalog.Pairs(catalogs[0], catalogs[1], d.controlPlane)
	if err != nil {
		return err
	}
	if q, err = d.resolve(ctx, pairs, q); err != nil {
		return err
	}
	show := d.printChanges
	if !d.names && len(q.Terms) == 0 && len(q.Namespaces) == 0 {
		show = d.printCounts
	}
	switch differ, err := show(ctx, pairs, q); {
	case err != nil:
		return err
	case differ:
		return command.Exit(command.ExitFailed)
	}
	d.env.Notef("No differences.\n")
	return nil
}

// resolve resolves the query's types, and rejects a name that neither snapshot has: it would look like an object that has not changed.
func (d *diff) resolve(ctx context.Context, pairs []catalog.Pair, q catalog.Query) (catalog.Query, error) {
	var controlPlanes []catalog.ControlPlane
	for _, p := range pairs {
		controlPlanes = append(controlPlanes, p.Old, p.New)
		if p.Old.Prefix != p.New.Prefix {
			d.env.Notef("Comparing the key prefix %s with %s.\n", p.Old.Prefix, p.New.Prefix)
		}
	}
	q, err := q.Resolve(controlPlanes...)
	if err != nil || !q.Named() {
		return q, err
	}
	objects, err := listObjects(ctx, controlPlanes, q)
	if err != nil {
		return q, err
	}
	return q, checkNames(q, objects, strings.Join(d.sources, " or "))
}

type changeCount struct {
	ControlPlane string `json:"controlPlane"`
	keyspace.Place
	Added   int64 `json:"added"`
	Removed int64 `json:"removed"`
	Changed int64 `json:"changed"`
}

func (d *diff) printCounts(ctx context.Context, pairs []catalog.Pair, q catalog.Query) (differ bool, err error) {
	tally := &keyspace.Tally{}
	for _, p := range pairs {
		for c, err := range changes(ctx, p, q) {
			if err != nil {
				return false, err
			}
			tally.Add(p.String(), c.Key, c.Verdict)
		}
	}
	groups := tally.Groups()
	if tally.Rest.Sum() > 0 {
		groups = append(groups, keyspace.Group{Place: keyspace.Place{Resource: "others"}, Counts: tally.Rest})
	}
	var rows []changeCount
	table := d.env.Table("CONTROL PLANE", "RESOURCE", "NAMESPACE", "ADDED", "REMOVED", "CHANGED")
	for _, g := range groups {
		rows = append(rows, changeCount{ControlPlane: g.Prefix, Place: g.Place, Added: g.Appear, Removed: g.Vanish, Changed: g.Change})
		table.Row(orDash(g.Prefix), g.Resource, orDash(g.Namespace), g.Appear, g.Vanish, g.Change)
	}
	if d.output != "" {
		return len(rows) > 0, d.env.PrintAs(d.output, list(rows))
	}
	if len(rows) > 0 {
		table.Print()
	}
	return len(rows) > 0, nil
}

type objectChange struct {
	ControlPlane string `json:"controlPlane"`
	catalog.Ref
	Change string `json:"change"`
	Diff   string `json:"diff,omitempty"`
}

var verdicts = map[keyspace.Verdict]terminal.Colored{
	keyspace.Appears: terminal.Green("added"), keyspace.Vanishes: terminal.Red("removed"), keyspace.Changes: terminal.Yellow("changed"),
}

func (d *diff) printChanges(ctx context.Context, pairs []catalog.Pair, q catalog.Query) (differ bool, err error) {
	var rows []objectChange
	unified := q.Named() && !d.names
	table := d.env.Table("CONTROL PLANE", "RESOURCE", "NAMESPACE", "NAME", "CHANGE")
	for _, p := range pairs {
		for c, err := range changes(ctx, p, q) {
			row := objectChange{ControlPlane: p.String(), Ref: catalog.RefOf(c.Key), Change: verdicts[c.Verdict].String()}
			if err == nil && unified {
				row.Diff, err = d.unified(p, c)
			}
			if err != nil {
				return false, err
			}
			rows = append(rows, row)
			table.Row(row.ControlPlane, row.Resource, orDash(row.Namespace), row.Name, verdicts[c.Verdict])
		}
	}
	switch {
	case d.output != "":
		err = d.env.PrintAs(d.output, list(rows))
	case unified:
		for _, row := range rows {
			d.printUnified(row.Diff)
		}
	case len(rows) > 0:
		table.Print()
	}
	return len(rows) > 0, err
}

func (d *diff) printUnified(text string) {
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case strings.Contains(line, "\t"): // only Lines keeps tabs
			d.env.Printf("%s\n", terminal.Lines(line))
		case strings.HasPrefix(line, "+"):
			d.env.Printf("%s\n", terminal.Green(line))
		case strings.HasPrefix(line, "-"):
			d.env.Printf("%s\n", terminal.Red(line))
		default:
			d.env.Printf("%s\n", line)
		}
	}
}

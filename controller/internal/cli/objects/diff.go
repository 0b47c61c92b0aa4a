package objects

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// diffRun is one run of the command diff.
type diffRun struct {
	session
	// names asks for a list of the objects that differ, instead of counts or a unified diff.
	names       bool
	showSecrets bool
	// oldName and newName name the two inputs in messages.
	oldName string
	newName string
}

// diffInputs is the number of states that diff reads: the old and the new one.
const diffInputs = 2

func diffCommand(env *command.Env) *cobra.Command {
	d := &diffRun{env: env}
	cmd := &cobra.Command{
		Use: "diff (OLD NEW | [OLD [BASE]] --at TIME | --at TIME --at TIME) " +
			"[TYPE[,TYPE...] [NAME...] | TYPE/NAME...]",
		Short: "Compare the objects in two Backups, snapshot files or points in time",
		Long: `Compare the objects in two sources. A single --at without a source is compared with the end of the change log.

It counts the differences by control plane, resource and namespace. With a type, -N or --names, it lists
each object that differs. With a name, it prints a unified diff. The status and the fields that the
API server sets are ignored, and so are Events and Leases unless you name their type. The list
only counts the objects that have a controller, such as Pods, unless you name their type or use -o.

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
		Args: d.needsSources(diffInputs, 0, "two Backups or snapshot files, or --at"),
		RunE: func(cmd *cobra.Command, args []string) error { return d.run(cmd.Context(), args) },
	}
	d.addFlags(cmd, diffInputs)
	cmd.Flags().BoolVar(&d.names, "names", false, "List each object that differs instead of counts or a unified diff")
	cmd.Flags().BoolVar(&d.showSecrets, "show-secrets", false, "Print the values of Secrets")
	return cmd
}

func (d *diffRun) run(ctx context.Context, args []string) error {
	defer d.close()
	inputs, query, err := d.parseArgs(ctx, args, diffInputs)
	if err != nil {
		return err
	}
	d.oldName = inputs[0].String()
	d.newName = inputs[1].String()

	oldContents, err := d.openCatalog(ctx, inputs[0], query)
	if err != nil {
		return err
	}
	newContents, err := d.openCatalog(ctx, inputs[1], query)
	if err != nil {
		return err
	}
	pairs, err := catalog.Pairs(oldContents, newContents, d.controlPlane)
	if err != nil {
		return err
	}
	query, err = d.resolveQuery(ctx, pairs, query)
	if err != nil {
		return err
	}

	printDifferences := d.printChanges
	if !d.names && selectsEverything(query) {
		printDifferences = d.printCounts
	}
	differ, err := printDifferences(ctx, pairs, query)
	if err != nil {
		return err
	}
	if differ {
		return command.Exit(command.ExitFailed)
	}
	d.env.Notef("No differences.\n")
	return nil
}

// resolveQuery resolves the query's types. It rejects a name that neither snapshot has, because a misspelled name would
// look like an object that has not changed.
func (d *diffRun) resolveQuery(ctx context.Context, pairs []catalog.Pair, query catalog.Query) (catalog.Query, error) {
	var controlPlanes []catalog.ControlPlane
	for _, pair := range pairs {
		controlPlanes = append(controlPlanes, pair.Old, pair.New)
		if pair.Old.Prefix != pair.New.Prefix {
			d.env.Notef("Comparing the key prefix %s with %s.\n", pair.Old.Prefix, pair.New.Prefix)
		}
	}

	query, err := query.Resolve(controlPlanes...)
	if err != nil {
		return query, err
	}
	if !query.Named() {
		return query, nil
	}

	objects, err := listObjects(ctx, controlPlanes, query)
	if err != nil {
		return query, err
	}
	return query, checkNames(query, objects, d.oldName+" or "+d.newName)
}

// changeCount is one row of the counts.
type changeCount struct {
	ControlPlane string `json:"controlPlane"`
	keyspace.Place
	Added   int64 `json:"added"`
	Removed int64 `json:"removed"`
	Changed int64 `json:"changed"`
}

// printCounts prints how many objects differ, by control plane, resource and namespace. It reports whether any differ.
func (d *diffRun) printCounts(ctx context.Context, pairs []catalog.Pair, query catalog.Query) (differ bool, err error) {
	rows, err := countChanges(ctx, pairs, query)
	if err != nil {
		return false, err
	}

	differ = len(rows) > 0
	if d.output != "" {
		return differ, d.env.PrintAs(d.output, asItems(rows))
	}
	if differ {
		table := d.env.Table("CONTROL PLANE", "RESOURCE", "NAMESPACE", "ADDED", "REMOVED", "CHANGED")
		for _, row := range rows {
			table.Row(orDash(row.ControlPlane), row.Resource, orDash(row.Namespace),
				row.Added, row.Removed, row.Changed)
		}
		table.Print()
	}
	return differ, nil
}

func countChanges(ctx context.Context, pairs []catalog.Pair, query catalog.Query) ([]changeCount, error) {
	tally := &keyspace.Tally{}
	for _, pair := range pairs {
		for change, err := range changesOf(ctx, pair, query) {
			if err != nil {
				return nil, err
			}
			// Add uses its prefix only to group the counts, so the control plane's name can take that place.
			tally.Add(pair.String(), change.Key, change.Verdict)
		}
	}

	// The tally keeps a limited number of groups. Rest counts the changes that fit in none of them.
	groups := tally.Groups()
	if tally.Rest.Sum() > 0 {
		groups = append(groups, keyspace.Group{Resource: "others", Counts: tally.Rest})
	}

	var rows []changeCount
	for _, group := range groups {
		rows = append(rows, changeCount{
			ControlPlane: group.Prefix,
			Place:        group.Place,
			Added:        group.Appear,
			Removed:      group.Vanish,
			Changed:      group.Change,
		})
	}
	return rows, nil
}

// objectChange is one row of the list of objects that differ.
type objectChange struct {
	ControlPlane string `json:"controlPlane"`
	catalog.Ref
	Change string `json:"change"`
	Diff   string `json:"diff,omitempty"`
}

// verdictLabels has the word for each kind of difference.
var verdictLabels = map[keyspace.Verdict]terminal.Colored{
	keyspace.Appears:  terminal.Green("added"),
	keyspace.Vanishes: terminal.Red("removed"),
	keyspace.Changes:  terminal.Yellow("changed"),
}

// printChanges prints each object that differs: as a unified diff if the query names objects, or else as a row of a
// table. It reports whether any object differs.
func (d *diffRun) printChanges(
	ctx context.Context, pairs []catalog.Pair, query catalog.Query,
) (differ bool, err error) {
	unified := query.Named() && !d.names
	folds := len(query.Terms) == 0 && d.output == ""
	foldedByResource := map[string]int{}
	var rows []objectChange
	table := d.env.Table("CONTROL PLANE", "RESOURCE", "NAMESPACE", "NAME", "CHANGE")
	for _, pair := range pairs {
		for change, err := range changesOf(ctx, pair, query) {
			if err != nil {
				return false, err
			}
			label := verdictLabels[change.Verdict]
			row := objectChange{ControlPlane: pair.String(), Ref: catalog.RefOf(change.Key), Change: label.String()}
			if folds && hasController(pair, change) {
				foldedByResource[row.Resource]++
				continue
			}
			if unified {
				row.Diff, err = d.unifiedDiff(pair, change)
				if err != nil {
					return false, err
				}
			}
			rows = append(rows, row)
			table.Row(row.ControlPlane, row.Resource, orDash(row.Namespace), row.Name, label)
		}
	}

	differ = len(rows) > 0 || len(foldedByResource) > 0
	switch {
	case d.output != "":
		return differ, d.env.PrintAs(d.output, asItems(rows))
	case unified:
		for _, row := range rows {
			d.printUnified(row.Diff)
		}
	case len(rows) > 0:
		table.Print()
	}
	d.printFolded(foldedByResource)
	return differ, nil
}

// printFolded prints the one line that stands for all objects with a controller, if there are any.
func (d *diffRun) printFolded(countByResource map[string]int) {
	var counts []string
	for _, resource := range slices.Sorted(maps.Keys(countByResource)) {
		counts = append(counts, fmt.Sprintf("%s (%d)", resource, countByResource[resource]))
	}
	if len(counts) > 0 {
		d.env.Printf("Objects with a controller differ: %s. Name their type to list them.\n", catalog.List(counts))
	}
}

// printUnified prints a unified diff, with colors for the added and removed lines.
func (d *diffRun) printUnified(text string) {
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case strings.Contains(line, "\t"):
			// Such a line gets no color, because only terminal.Lines prints a tab without escaping it.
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

package objects

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// lsRun is one run of the command ls.
type lsRun struct {
	session
	// names asks for a list of the objects instead of counts.
	names bool
}

func lsCommand(env *command.Env) *cobra.Command {
	l := &lsRun{env: env}
	cmd := &cobra.Command{
		Use:   "ls (SOURCE | --at TIME) [TYPE[,TYPE...] [NAME...] | TYPE/NAME...]",
		Short: "List the objects in a Backup or snapshot file",
		Long: `List the objects in a Backup or snapshot file.

It counts them by control plane, resource and namespace. With a type, -N or --names, it lists each object.`,
		Example: `  # What is in a Backup
  kubectl cozy-etcd ls nightly -n tenant-a

  # All objects in one namespace, keeping the download for further commands
  kubectl cozy-etcd ls nightly -n tenant-a --control-plane prod -N shop --download-dir ~/snapshots

  # What a namespace held ten minutes ago
  kubectl cozy-etcd ls --at "10m ago" -n tenant-a -N shop

  # The ConfigMaps in a file
  kubectl cozy-etcd ls snapshot.db cm`,
		Args: l.needsSources(1, 0, "a Backup or snapshot file, or --at"),
		RunE: func(cmd *cobra.Command, args []string) error { return l.run(cmd.Context(), args) },
	}
	l.addFlags(cmd, 1)
	cmd.Flags().BoolVar(&l.names, "names", false, "List each object instead of counts")
	return cmd
}

// objectCount is one row of the counts.
type objectCount struct {
	ControlPlane string `json:"controlPlane"`
	keyspace.Place
	Objects int `json:"objects"`
}

// objectInfo is one row of the list of objects.
type objectInfo struct {
	ControlPlane string `json:"controlPlane"`
	catalog.Ref
	// Revision is the object's resourceVersion.
	Revision   int64  `json:"revision"`
	SizeBytes  int64  `json:"sizeBytes"`
	Encryption string `json:"encryption,omitempty"`
}

func (l *lsRun) run(ctx context.Context, args []string) error {
	defer l.close()
	inputs, query, err := l.parseArgs(ctx, args, 1)
	if err != nil {
		return err
	}
	contents, err := l.openCatalog(ctx, inputs[0], query)
	if err != nil {
		return err
	}
	controlPlanes, err := contents.SelectAll(l.controlPlane)
	if err != nil {
		return err
	}

	if !l.names && selectsEverything(query) {
		return l.printCounts(ctx, controlPlanes)
	}

	query, err = query.Resolve(controlPlanes...)
	if err != nil {
		return err
	}
	objects, err := listObjects(ctx, controlPlanes, query)
	if err != nil {
		return err
	}
	if err := checkNames(query, objects, inputs[0].String()); err != nil {
		return err
	}
	return l.printObjects(objects)
}

// checkNames returns an error if the query has a name that is not among the objects.
func checkNames(query catalog.Query, objects []objectInfo, where string) error {
	type typeAndName struct{ resource, name string }
	found := map[typeAndName]bool{}
	for _, object := range objects {
		found[typeAndName{resource: object.Resource, name: object.Name}] = true
	}
	for _, term := range query.Terms {
		if term.Name != "" && !found[typeAndName{resource: term.Resource, name: term.Name}] {
			return notFoundError(query, term, where)
		}
	}
	return nil
}

func (l *lsRun) printCounts(ctx context.Context, controlPlanes []catalog.ControlPlane) error {
	var rows []objectCount
	for _, controlPlane := range controlPlanes {
		counts, err := countObjects(ctx, controlPlane)
		if err != nil {
			return err
		}
		rows = append(rows, counts...)
	}

	if l.output != "" {
		return l.env.PrintAs(l.output, asItems(rows))
	}
	table := l.env.Table("CONTROL PLANE", "RESOURCE", "NAMESPACE", "OBJECTS")
	for _, row := range rows {
		table.Row(row.ControlPlane, row.Resource, orDash(row.Namespace), row.Objects)
	}
	table.Print()
	return nil
}

// countObjects counts the objects of a control plane by resource and namespace, and sorts the rows in that order.
func countObjects(ctx context.Context, controlPlane catalog.ControlPlane) ([]objectCount, error) {
	counts := map[keyspace.Place]int{}
	everything := catalog.Query{}
	for entry, err := range controlPlane.Objects(ctx, everything) {
		if err != nil {
			return nil, err
		}
		counts[keyspace.PlaceOf(entry.Key)]++
	}

	places := slices.SortedFunc(maps.Keys(counts), func(a, b keyspace.Place) int {
		return cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Namespace, b.Namespace))
	})
	var rows []objectCount
	for _, place := range places {
		rows = append(rows, objectCount{ControlPlane: controlPlane.String(), Place: place, Objects: counts[place]})
	}
	return rows, nil
}

// listObjects describes each object that a resolved query selects in the control planes.
func listObjects(ctx context.Context, controlPlanes []catalog.ControlPlane, query catalog.Query) ([]objectInfo, error) {
	var objects []objectInfo
	for _, controlPlane := range controlPlanes {
		for entry, err := range controlPlane.Objects(ctx, query) {
			if err != nil {
				return nil, err
			}
			value, err := entry.Value()
			if err != nil {
				return nil, err
			}
			objects = append(objects, objectInfo{
				ControlPlane: controlPlane.String(),
				Ref:          catalog.RefOf(entry.Key),
				Revision:     entry.Revision,
				SizeBytes:    int64(len(value)),
				Encryption:   database.EncryptionKeyOf(value),
			})
		}
	}
	return objects, nil
}

func (l *lsRun) printObjects(objects []objectInfo) error {
	if l.output != "" {
		return l.env.PrintAs(l.output, asItems(objects))
	}
	if len(objects) == 0 {
		l.env.Notef("No objects found.\n")
		return nil
	}

	table := l.env.Table("CONTROL PLANE", "RESOURCE", "NAMESPACE", "NAME", "REVISION", "SIZE", "ENCRYPTION")
	for _, o := range objects {
		table.Row(o.ControlPlane, o.Resource, orDash(o.Namespace), o.Name,
			o.Revision, text.Size(o.SizeBytes), orDash(o.Encryption))
	}
	table.Print()
	return nil
}

// asItems wraps rows for -o, as kubectl does. Without rows, items is an empty list and not null.
func asItems[T any](rows []T) map[string][]T {
	return map[string][]T{"items": append([]T{}, rows...)}
}

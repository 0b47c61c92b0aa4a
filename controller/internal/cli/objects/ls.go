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

type ls struct {
	selection
	names bool
}

func lsCommand(env *command.Env) *cobra.Command {
	l := &ls{selection: selection{env: env}}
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

type objectCount struct {
	ControlPlane string `json:"controlPlane"`
	keyspace.Place
	Objects int `json:"objects"`
}

type objectInfo struct {
	ControlPlane string `json:"controlPlane"`
	catalog.Ref
	// Revision is the object's resourceVersion.
	Revision   int64  `json:"revision"`
	SizeBytes  int64  `json:"sizeBytes"`
	Encryption string `json:"encryption,omitempty"`
}

func (l *ls) run(ctx context.Context, args []string) error {
	defer l.close()
	inputs, q, err := l.parse(ctx, args, 1)
	if err != nil {
		return err
	}
	c, err := l.open(ctx, inputs[0], q)
	if err != nil {
		return err
	}
	controlPlanes, err := c.SelectAll(l.controlPlane)
	if err != nil {
		return err
	}
	if !l.names && len(q.Terms) == 0 && len(q.Namespaces) == 0 {
		return l.printCounts(ctx, controlPlanes)
	}
	if q, err = q.Resolve(controlPlanes...); err != nil {
		return err
	}
	objects, err := listObjects(ctx, controlPlanes, q)
	if err != nil {
		return err
	}
	if err := checkNames(q, objects, inputs[0].String()); err != nil {
		return err
	}
	return l.printObjects(objects)
}

// checkNames returns an error if the query has a name that is not among the objects.
func checkNames(q catalog.Query, objects []objectInfo, where string) error {
	for _, t := range q.Terms {
		if t.Name != "" && !slices.ContainsFunc(objects, func(o objectInfo) bool { return o.Resource == t.Resource && o.Name == t.Name }) {
			return notFound(q, t, where)
		}
	}
	return nil
}

func (l *ls) printCounts(ctx context.Context, controlPlanes []catalog.ControlPlane) error {
	var rows []objectCount
	for _, p := range controlPlanes {
		counts := map[keyspace.Place]int{}
		for e, err := range p.Objects(ctx, catalog.Query{}) {
			if err != nil {
				return err
			}
			counts[keyspace.PlaceOf(e.Key)]++
		}
		for _, place := range slices.SortedFunc(maps.Keys(counts), func(a, b keyspace.Place) int {
			return cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Namespace, b.Namespace))
		}) {
			rows = append(rows, objectCount{ControlPlane: p.String(), Place: place, Objects: counts[place]})
		}
	}
	if l.output != "" {
		return l.env.PrintAs(l.output, list(rows))
	}
	table := l.env.Table("CONTROL PLANE", "RESOURCE", "NAMESPACE", "OBJECTS")
	for _, r := range rows {
		table.Row(r.ControlPlane, r.Resource, orDash(r.Namespace), r.Objects)
	}
	table.Print()
	return nil
}

func listObjects(ctx context.Context, controlPlanes []catalog.ControlPlane, q catalog.Query) (objects []objectInfo, err error) {
	for _, p := range controlPlanes {
		for e, err := range p.Objects(ctx, q) {
			if err != nil {
				return nil, err
			}
			value, err := e.Value()
			if err != nil {
				return nil, err
			}
			objects = append(objects, objectInfo{
				ControlPlane: p.String(), Ref: catalog.RefOf(e.Key), Revision: e.Revision, SizeBytes: int64(len(value)),
				Encryption: database.EncryptionKeyOf(value),
			})
		}
	}
	return objects, nil
}

func (l *ls) printObjects(objects []objectInfo) error {
	if l.output != "" {
		return l.env.PrintAs(l.output, list(objects))
	}
	if len(objects) == 0 {
		l.env.Notef("No objects found.\n")
		return nil
	}
	table := l.env.Table("CONTROL PLANE", "RESOURCE", "NAMESPACE", "NAME", "REVISION", "SIZE", "ENCRYPTION")
	for _, o := range objects {
		table.Row(o.ControlPlane, o.Resource, orDash(o.Namespace), o.Name, o.Revision, text.Size(o.SizeBytes), orDash(o.Encryption))
	}
	table.Print()
	return nil
}

// list wraps rows for -o, as kubectl does. Without rows, items is an empty list and not null.
func list[T any](rows []T) map[string][]T { return map[string][]T{"items": append([]T{}, rows...)} }

package objects

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

type get struct {
	selection
	showSecrets bool
}

func getCommand(env *command.Env) *cobra.Command {
	g := &get{selection: selection{env: env, output: command.YAML}}
	cmd := &cobra.Command{
		Use:   "get (SOURCE | --at TIME) (TYPE[,TYPE...] [NAME...] | TYPE/NAME...)",
		Short: "Print objects from a Backup or snapshot file, ready for kubectl apply",
		Long: `Print objects from a Backup or snapshot file, ready for kubectl apply.

The status, the fields that the API server sets, and owner references are left out.
Warnings about an object go to stderr.`,
		Example: `  # Recreate a deleted ConfigMap
  kubectl cozy-etcd get nightly -n tenant-a configmap/settings -N shop | kubectl --kubeconfig prod.kubeconfig apply -f -

  # All Deployments and Services of a namespace, from one of several control planes
  kubectl cozy-etcd get nightly -n tenant-a --control-plane prod deploy,svc -N shop

  # A Deployment as it was at 14:02
  kubectl cozy-etcd get --at 2026-12-24T14:02:00Z -n tenant-a deploy/web -N shop

  # A Secret with its values, from a file
  kubectl cozy-etcd get snapshot.db secret database -N shop --show-secrets`,
		Args: g.needsSources(1, 1, "a Backup, a snapshot file or --at, and a type such as configmap"),
		RunE: func(cmd *cobra.Command, args []string) error { return g.run(cmd.Context(), args) },
	}
	g.addFlags(cmd, 1)
	cmd.Flags().BoolVar(&g.showSecrets, "show-secrets", false, "Print the values of Secrets")
	return cmd
}

func (g *get) run(ctx context.Context, args []string) error {
	defer g.close()
	inputs, q, err := g.parse(ctx, args, 1)
	if err != nil {
		return err
	}
	if len(q.Terms) == 0 {
		return command.Errorf(command.ExitUsage, "get needs a type such as configmap")
	}
	c, err := g.open(ctx, inputs[0], q)
	if err != nil {
		return err
	}
	p, err := c.Select(g.controlPlane)
	if err != nil {
		return err
	}
	if q, err = q.Resolve(p); err != nil {
		return err
	}
	entries, err := find(ctx, p, q, fmt.Sprintf("control plane %s of %s", p, inputs[0]))
	if err != nil {
		return err
	}
	if p.HalfRestored {
		g.warn(p, "was half restored when the snapshot was taken, so its objects are from two points in time")
	}
	if p.Name == "" && g.controlPlane != "" && strings.Trim(g.controlPlane, "/") != strings.Trim(p.Prefix, "/") {
		g.env.Notef("Using the key prefix %s for control plane %s.\n", p.Prefix, g.controlPlane)
	}
	return g.print(ctx, p, entries, q.Named() && len(q.Terms) == 1)
}

// creationOrder has the types that must be applied before others. A token Secret is deleted if its ServiceAccount does not exist yet.
var creationOrder = map[string]int{"namespaces": -2, "serviceaccounts": -1}

// find returns the objects in creationOrder, and otherwise in that of the terms. Each name must identify exactly one, so that a typo
// applies nothing.
func find(ctx context.Context, p catalog.ControlPlane, q catalog.Query, where string) (entries []keyspace.Entry, err error) {
	seen := map[int]bool{}
	for _, t := range q.Terms {
		var namespaces []string
		for e, err := range p.Objects(ctx, q.Only(t)) {
			if err != nil {
				return nil, err
			}
			namespaces = append(namespaces, catalog.RefOf(e.Key).Namespace)
			if !seen[e.Number] {
				e.Key = slices.Clone(e.Key)
				entries, seen[e.Number] = append(entries, e), true
			}
		}
		switch {
		case t.Name == "":
		case len(namespaces) == 0:
			return nil, notFound(q, t, where)
		case len(namespaces) > 1:
			return nil, command.Errorf(command.ExitUsage, "%s %q exists in several namespaces. Set -N to one of: %s",
				t.Resource, t.Name, catalog.List(namespaces))
		}
	}
	if len(entries) == 0 {
		return nil, notFound(q, q.Terms[0], where)
	}
	rank := func(e keyspace.Entry) int { return creationOrder[keyspace.PlaceOf(e.Key).Resource] }
	slices.SortStableFunc(entries, func(a, b keyspace.Entry) int { return rank(a) - rank(b) })
	return entries, nil
}

// print prints every object that can be decoded, and reports the others. YAML is printed as a stream, and JSON as a List unless single.
func (g *get) print(ctx context.Context, p catalog.ControlPlane, entries []keyspace.Entry, single bool) error {
	items, printed, failed, hidden := []any{}, 0, 0, 0
	for _, e := range entries {
		if err := ctx.Err(); err != nil {
			return err
		}
		o, definition, err := p.Decode(e)
		if err != nil {
			g.env.Notef("%s %v cannot be printed: %v\n", terminal.Red("error:"), catalog.RefOf(e.Key), err)
			failed++
			continue
		}
		g.warn(catalog.RefOf(e.Key), append(o.PrepareForApply(definition), o.Losses...)...)
		if !g.showSecrets && o.HideSecret() {
			hidden++
		}
		if g.output == command.JSON && !single {
			items = append(items, o.Object)
			continue
		}
		if printed++; printed > 1 {
			g.env.Printf("---\n")
		}
		if err := g.env.PrintAs(g.output, o.Object); err != nil {
			return err
		}
	}
	return g.finish(items, hidden, failed)
}

func (g *get) finish(items []any, hidden, failed int) error {
	if len(items) > 0 {
		if err := g.env.JSON(map[string]any{"apiVersion": "v1", "kind": "List", "items": items}); err != nil {
			return err
		}
	}
	if hidden > 0 {
		g.warn("The values of", text.Count(hidden, "Secret")+" are hidden, and cannot be applied. Add --show-secrets to print them")
	}
	if failed > 0 {
		return command.Exit(command.ExitError)
	}
	return nil
}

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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// getRun is one run of the command get.
type getRun struct {
	session
	showSecrets bool
}

func getCommand(env *command.Env) *cobra.Command {
	g := &getRun{env: env, output: command.YAML}
	cmd := &cobra.Command{
		Use:   "get (SOURCE | --at TIME) (TYPE[,TYPE...] [NAME...] | TYPE/NAME...)",
		Short: "Print objects from a Backup or snapshot file, ready for kubectl apply",
		Long: `Print objects from a Backup or snapshot file, ready for kubectl apply.

The status, the fields that the API server sets, and owner references are left out.
Warnings about an object go to stderr.

To revert an object that still exists, use kubectl replace. kubectl apply keeps the fields that were added since.`,
		Example: `  # Recreate a deleted ConfigMap
  kubectl cozy-etcd get nightly -n tenant-a configmap/settings -N shop | kubectl --kubeconfig prod.kubeconfig apply -f -

  # Revert a Deployment
  kubectl cozy-etcd get nightly -n tenant-a deploy/web -N shop | kubectl --kubeconfig prod.kubeconfig replace -f -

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

func (g *getRun) run(ctx context.Context, args []string) error {
	defer g.close()
	inputs, query, err := g.parseArgs(ctx, args, 1)
	if err != nil {
		return err
	}
	if len(query.Terms) == 0 {
		return command.Errorf(command.ExitUsage, "get needs a type such as configmap")
	}

	contents, err := g.openCatalog(ctx, inputs[0], query)
	if err != nil {
		return err
	}
	controlPlane, err := contents.Select(g.controlPlane)
	if err != nil {
		return err
	}
	query, err = query.Resolve(controlPlane)
	if err != nil {
		return err
	}
	where := fmt.Sprintf("control plane %s of %s", controlPlane, inputs[0])
	entries, err := findObjects(ctx, controlPlane, query, where)
	if err != nil {
		return err
	}

	if controlPlane.HalfRestored {
		g.warn(controlPlane,
			"was half restored when the snapshot was taken, so its objects are from two points in time")
	}
	if g.wasGuessed(controlPlane) {
		g.env.Notef("Using the key prefix %s for control plane %s.\n", controlPlane.Prefix, g.controlPlane)
	}
	singleObject := query.Named() && len(query.Terms) == 1
	return g.printObjects(ctx, controlPlane, entries, singleObject)
}

// wasGuessed reports whether the control plane's name is unknown, and its prefix merely resembles the name that the
// user gave.
func (g *getRun) wasGuessed(controlPlane catalog.ControlPlane) bool {
	if controlPlane.Name != "" || g.controlPlane == "" {
		return false
	}
	return strings.Trim(g.controlPlane, "/") != strings.Trim(controlPlane.Prefix, "/")
}

// creationOrder ranks the types that must be applied before all others, which have the rank 0. ServiceAccounts come
// early because Kubernetes deletes a token Secret whose ServiceAccount does not exist yet.
var creationOrder = map[string]int{"namespaces": -2, "serviceaccounts": -1}

// findObjects returns the objects that a query selects, in creationOrder and otherwise in the order of the terms. Each
// name must identify exactly one object, so that a command with a typo prints nothing that could be applied. The
// parameter where names the snapshot in errors.
func findObjects(
	ctx context.Context, controlPlane catalog.ControlPlane, query catalog.Query, where string,
) ([]keyspace.Entry, error) {
	entriesOfTerm := make([][]keyspace.Entry, len(query.Terms))
	for entry, err := range controlPlane.Objects(ctx, query) {
		if err != nil {
			return nil, err
		}
		// The key is valid only until the next entry.
		entry.Key = slices.Clone(entry.Key)
		for _, i := range query.TermsFor(entry.Key) {
			entriesOfTerm[i] = append(entriesOfTerm[i], entry)
		}
	}

	var entries []keyspace.Entry
	seen := map[int]bool{} // Several terms may select one key. Its Number is its position in the snapshot.
	for i, term := range query.Terms {
		var namespaces []string
		for _, entry := range entriesOfTerm[i] {
			namespaces = append(namespaces, catalog.RefOf(entry.Key).Namespace)
			if !seen[entry.Number] {
				seen[entry.Number] = true
				entries = append(entries, entry)
			}
		}

		if term.Name == "" {
			continue
		}
		if len(namespaces) == 0 {
			return nil, notFoundError(query, term, where)
		}
		if len(namespaces) > 1 {
			return nil, command.Errorf(command.ExitUsage, "%s %q exists in several namespaces. Set -N to one of: %s",
				term.Resource, term.Name, catalog.List(namespaces))
		}
	}
	if len(entries) == 0 {
		return nil, notFoundError(query, query.Terms[0], where)
	}

	rank := func(entry keyspace.Entry) int { return creationOrder[keyspace.PlaceOf(entry.Key).Resource] }
	slices.SortStableFunc(entries, func(a, b keyspace.Entry) int { return rank(a) - rank(b) })
	return entries, nil
}

// printObjects prints every object that can be decoded, and reports the others. YAML is printed as a stream of
// documents. JSON is printed as a List, unless the user has asked for a single object.
func (g *getRun) printObjects(
	ctx context.Context, controlPlane catalog.ControlPlane, entries []keyspace.Entry, singleObject bool,
) error {
	asList := g.output == command.JSON && !singleObject
	var listItems []any
	var printed, failed, hiddenSecrets int
	for _, entry := range entries {
		if err := ctx.Err(); err != nil {
			return err
		}
		ref := catalog.RefOf(entry.Key)
		object, definition, err := controlPlane.Decode(entry)
		if err != nil {
			g.env.Notef("%s %v cannot be printed: %v\n", terminal.Red("error:"), ref, err)
			failed++
			continue
		}

		if kind := object.GroupVersionKind(); definition == nil && !resources.Stable(kind.Version) {
			served, err := controlPlane.ServedVersions(kind.Group)
			if err != nil {
				return err
			}
			object.UseServedVersion(served)
		}
		g.warn(ref, object.PrepareForApply(definition)...)
		g.warn(ref, object.Losses...)
		if !g.showSecrets && object.HideSecret() {
			hiddenSecrets++
		}

		if asList {
			listItems = append(listItems, object.Object)
			continue
		}
		if printed > 0 {
			g.env.Printf("---\n")
		}
		if err := g.env.PrintAs(g.output, object.Object); err != nil {
			return err
		}
		printed++
	}

	if len(listItems) > 0 {
		if err := g.env.JSON(map[string]any{"apiVersion": "v1", "kind": "List", "items": listItems}); err != nil {
			return err
		}
	}
	if hiddenSecrets > 0 {
		g.env.Notef("%s The values of %s are hidden, and cannot be applied. Add --show-secrets to print them.\n",
			terminal.Yellow("Warning:"), text.Count(hiddenSecrets, "Secret"))
	}
	if failed > 0 {
		return command.Exit(command.ExitError)
	}
	return nil
}

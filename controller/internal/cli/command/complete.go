package command

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// completionTimeout keeps an unreachable cluster from blocking the shell.
const completionTimeout = 5 * time.Second

// CompleteNames completes the names of the objects of a kind in the namespace. emptyList only selects the kind.
// Errors are not shown.
func (e *Env) CompleteNames(emptyList client.ObjectList) cobra.CompletionFunc {
	return e.Complete(func(ctx context.Context, r client.Reader, namespace string) ([]string, error) {
		var names []string
		err := Each(ctx, r, emptyList, func(object client.Object) {
			names = append(names, object.GetName())
		}, client.InNamespace(namespace))
		return names, err
	})
}

// Complete completes the names that find returns. Errors are not shown.
func (e *Env) Complete(
	find func(ctx context.Context, r client.Reader, namespace string) ([]string, error),
) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		// A deadline in the context would not be enough, because the client's discovery requests take no context.
		e.LimitRequests(completionTimeout)
		c, namespace, err := e.Connect()
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		names, _ := find(cmd.Context(), c, namespace)
		return withPrefix(names, prefix), cobra.ShellCompDirectiveNoFileComp
	}
}

// FirstArg applies a completion to the first argument only.
func FirstArg(complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return complete(cmd, args, prefix)
	}
}

func (e *Env) completeContexts(_ *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
	kubeconfig, _ := e.Flags.ToRawKubeConfigLoader().RawConfig()
	contexts := slices.Sorted(maps.Keys(kubeconfig.Contexts))
	return withPrefix(contexts, prefix), cobra.ShellCompDirectiveNoFileComp
}

// withPrefix removes the names that do not start with a prefix.
func withPrefix(names []string, prefix string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

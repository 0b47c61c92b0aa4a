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

// CompleteNames completes the names of the objects of a kind in the namespace. Errors yield no suggestions.
func (e *Env) CompleteNames(empty client.ObjectList) cobra.CompletionFunc {
	return e.Complete(func(ctx context.Context, r client.Reader, namespace string) (names []string, err error) {
		err = Each(ctx, r, empty, func(o client.Object) { names = append(names, o.GetName()) }, client.InNamespace(namespace))
		return names, err
	})
}

// Complete completes what find returns. Errors yield no suggestions.
func (e *Env) Complete(find func(ctx context.Context, r client.Reader, namespace string) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		e.LimitRequests(completionTimeout) // discovery takes no context
		c, namespace, err := e.Connect()
		if err != nil {
			return matching(nil, prefix)
		}
		names, _ := find(cmd.Context(), c, namespace)
		return matching(names, prefix)
	}
}

// FirstArg applies a completion to the first argument only.
func FirstArg(complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return matching(nil, prefix)
		}
		return complete(cmd, args, prefix)
	}
}

func (e *Env) completeContexts(_ *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
	raw, _ := e.Flags.ToRawKubeConfigLoader().RawConfig()
	return matching(slices.Sorted(maps.Keys(raw.Contexts)), prefix)
}

func matching(names []string, prefix string) ([]string, cobra.ShellCompDirective) {
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) }), cobra.ShellCompDirectiveNoFileComp
}

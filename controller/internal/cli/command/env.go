// Package command has what all commands of the plugin share: the connection to the cluster, common flags, errors
// and exit codes.
package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// Name is how users call the plugin.
const Name = "kubectl cozy-etcd"

// FieldManager owns the fields that the plugin writes.
const FieldManager = "kubectl-cozy-etcd"

// Env is the environment of one run of the plugin. Commands print only through its Terminal.
type Env struct {
	*terminal.Terminal
	// Flags are kubectl's connection flags.
	Flags *genericclioptions.ConfigFlags
	// Client returns a client without a cache. The first call reads the kubeconfig. Tests may replace it.
	Client func() (client.WithWatch, error)
	// Now returns the current time. Tests may replace it.
	Now func() time.Time
}

// NewEnv returns an Env that connects to the cluster that its flags select.
func NewEnv(t *terminal.Terminal) *Env {
	const usePersistentConfig = false
	e := &Env{Terminal: t, Flags: genericclioptions.NewConfigFlags(usePersistentConfig), Now: time.Now}
	// The plugin caches nothing, so it does not offer --cache-dir.
	e.Flags.CacheDir = nil
	e.Client = sync.OnceValues(e.newClient)
	return e
}

// AddFlags adds the connection flags to the root command.
func (e *Env) AddFlags(root *cobra.Command) {
	e.Flags.AddFlags(root.PersistentFlags())
	cobra.CheckErr(root.RegisterFlagCompletionFunc("namespace", e.CompleteNames(&corev1.NamespaceList{})))
	cobra.CheckErr(root.RegisterFlagCompletionFunc("context", e.completeContexts))
}

// ErrNoCluster means that the kubeconfig is missing or selects no cluster.
var ErrNoCluster = errors.New(
	"no cluster is configured. Set KUBECONFIG or --kubeconfig, and select a context with --context")

// RESTConfig returns the connection that the flags select. Unlike kubectl, it does not fall back to localhost:8080.
func (e *Env) RESTConfig() (*rest.Config, error) {
	config, err := e.Flags.ToRESTConfig()
	if clientcmd.IsEmptyConfig(err) || errors.Is(err, genericclioptions.ErrEmptyConfig) {
		return nil, ErrNoCluster
	}
	if err != nil {
		return nil, fmt.Errorf("read the kubeconfig: %w", err)
	}
	isDefaultServer := config.Host == clientcmd.ClusterDefaults.Server
	if isDefaultServer && !e.userSelectedServer(config.Host) {
		return nil, ErrNoCluster
	}

	// The client needs no rate limit: a command makes few requests, and the API server has its own flow control.
	config.QPS = -1
	config.UserAgent = FieldManager
	config.WarningHandler = rest.NewWarningWriter(e.Err, rest.WarningWriterOptions{Deduplicate: true})
	return config, nil
}

// LimitRequests sets the default of --request-timeout. Do not use it in a command that watches, because the timeout
// would also end the watch. Call it before the client is created.
func (e *Env) LimitRequests(timeout time.Duration) {
	const noTimeout = "0" // This is the default of kubectl's flag.
	if *e.Flags.Timeout == noTimeout {
		*e.Flags.Timeout = timeout.String()
	}
}

// userSelectedServer reports whether the user has selected a server, by a flag or through the kubeconfig.
func (e *Env) userSelectedServer(server string) bool {
	kubeconfig, err := e.Flags.ToRawKubeConfigLoader().RawConfig()
	if err != nil {
		return false
	}
	if *e.Flags.APIServer != "" {
		return true
	}

	// Unlike the overrides of kubectl's flags, these have no default server.
	overrides := &clientcmd.ConfigOverrides{CurrentContext: *e.Flags.Context}
	overrides.Context.Cluster = *e.Flags.ClusterName
	config, err := clientcmd.NewDefaultClientConfig(kubeconfig, overrides).ClientConfig()
	if err != nil {
		return false
	}
	return config.Host == server
}

func (e *Env) newClient() (client.WithWatch, error) {
	config, err := e.RESTConfig()
	if err != nil {
		return nil, err
	}
	c, err := client.NewWithWatch(config, client.Options{Scheme: api.NewScheme(), FieldOwner: FieldManager})
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", config.Host, err)
	}
	return creatorRecorder{WithWatch: c}, nil
}

// Namespace returns the namespace of -n, or else that of the kubeconfig's context.
func (e *Env) Namespace() (string, error) {
	if *e.Flags.Namespace != "" {
		return *e.Flags.Namespace, nil
	}
	namespace, _, err := e.Flags.ToRawKubeConfigLoader().Namespace()
	if err != nil {
		return "", fmt.Errorf("read the kubeconfig: %w", err)
	}
	return namespace, nil
}

// Connect returns the client and the namespace.
func (e *Env) Connect() (client.WithWatch, string, error) {
	c, err := e.Client()
	if err != nil {
		return nil, "", err
	}
	namespace, err := e.Namespace()
	return c, namespace, err
}

// Confirm prompts like Terminal.Confirm. It first names the kubeconfig's context, because different management clusters
// often have tenants of the same name.
func (e *Env) Confirm(ctx context.Context, prompt, want string) error {
	e.noteKubeconfigContext()
	return e.Terminal.Confirm(ctx, prompt, want)
}

func (e *Env) noteKubeconfigContext() {
	// Without a readable kubeconfig, there is no current context to name.
	kubeconfig, _ := e.Flags.ToRawKubeConfigLoader().RawConfig()
	name := cmp.Or(*e.Flags.Context, kubeconfig.CurrentContext)
	if name == "" {
		return
	}

	clusterIsOverridden := *e.Flags.APIServer != "" || *e.Flags.ClusterName != ""
	if clusterIsOverridden {
		e.Notef("Kubeconfig context: %s, with the cluster of --server or --cluster\n", name)
	} else {
		e.Notef("Kubeconfig context: %s\n", terminal.Bold(name))
	}
}

// Package cluster tests the product on a real Kubernetes cluster. See README.md.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/tests/env/helm"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

// patience limits each wait. It detects hangs and is not a performance goal.
var patience = readPatience()

func readPatience() time.Duration {
	limit, err := time.ParseDuration(setting("PATIENCE", "8m"))
	if err != nil {
		panic("PATIENCE must be a duration such as 3m: " + err.Error())
	}
	return limit
}

// setting reads a variable of `make test-cluster`.
func setting(name, fallback string) string {
	if value := os.Getenv("TEST_CLUSTER_" + name); value != "" {
		return value
	}
	return fallback
}

// cluster is the Kubernetes cluster under test.
type cluster struct {
	client.Client
	config *rest.Config
	helm   *helm.Client
}

// connect skips the test unless a cluster was named.
func connect(t *testing.T) *cluster {
	t.Helper()
	kubeconfig := setting("KUBECONFIG", "")
	if kubeconfig == "" {
		t.Skip("needs a real cluster: make test-cluster KUBECONFIG=…")
	}
	config, err := loadContext(kubeconfig, setting("CONTEXT", ""))
	require.NoError(t, err)
	config.QPS = -1
	log.SetLogger(logr.Discard())
	klog.SetLogger(logr.Discard())
	c := &cluster{config: config}
	c.Client, err = client.New(config, client.Options{Scheme: api.NewScheme()})
	require.NoError(t, err)
	c.helm, err = helm.New(config)
	require.NoError(t, err)
	require.True(t, c.serves(t, "etcd-operator.cozystack.io", "EtcdCluster"), "install the etcd-operator first")
	require.True(t, c.serves(t, "cert-manager.io", "Certificate"), "install cert-manager first")
	require.True(t, c.serves(t, "ops.cozy-etcd.io", "EtcdOpsRequest"), "install charts/etcd-controller first")
	return c
}

// connectParallel is for tests that leave the nodes and the controller alone, and tolerate a busy machine. They run after the others.
func connectParallel(t *testing.T) *cluster {
	t.Helper()
	c := connect(t)
	t.Parallel()
	return c
}

func loadContext(path, name string) (*rest.Config, error) {
	file, err := loadKubeconfig(path, name)
	if err != nil {
		return nil, err
	}
	return clientcmd.NewNonInteractiveClientConfig(*file, file.CurrentContext, &clientcmd.ConfigOverrides{}, nil).ClientConfig()
}

// loadKubeconfig overwrites current-context, which may point anywhere: the file has one context, or the caller names one.
func loadKubeconfig(path, name string) (*clientcmdapi.Config, error) {
	file, err := clientcmd.LoadFromFile(path)
	if err != nil {
		return nil, fmt.Errorf("KUBECONFIG=%s: %w", path, err)
	}
	names := slices.Sorted(maps.Keys(file.Contexts))
	if name == "" && len(names) == 1 {
		name = names[0]
	}
	if !slices.Contains(names, name) {
		return nil, fmt.Errorf("CONTEXT=%q is not a context of %s: set CONTEXT to one of [%s]", name, path, strings.Join(names, ", "))
	}
	if target := file.Clusters[file.Contexts[name].Cluster]; target == nil || target.Server == "" {
		return nil, fmt.Errorf("context %q of %s names no server", name, path)
	}
	file.CurrentContext = name
	return file, clientcmd.ResolveLocalPaths(file)
}

func (c *cluster) serves(t *testing.T, group, kind string) bool {
	t.Helper()
	_, err := c.RESTMapper().RESTMapping(schema.GroupKind{Group: group, Kind: kind})
	if meta.IsNoMatchError(err) {
		return false
	}
	require.NoError(t, err)
	return true
}

// eventually repeats an attempt until it succeeds, and fails the test with its last error.
func eventually(t *testing.T, what string, attempt func(context.Context) error) {
	t.Helper()
	poll.Until(t, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		if err := attempt(ctx); err != nil {
			return fmt.Errorf("waiting for %s: %w", what, err)
		}
		return nil
	}, patience, time.Second)
}

// unless returns an error with the message if the condition is false.
func unless(condition bool, format string, args ...any) error {
	if condition {
		return nil
	}
	return errors.New(strings.TrimSpace(fmt.Sprintf(format, args...)))
}

func TestOnlyAnExplicitContextIsUsed(t *testing.T) {
	kubeconfig := func(contexts ...string) string {
		file := clientcmdapi.NewConfig()
		for _, name := range contexts {
			file.Clusters[name] = &clientcmdapi.Cluster{Server: "https://" + name + ".invalid"}
			file.Contexts[name] = &clientcmdapi.Context{Cluster: name}
			file.CurrentContext = name
		}
		path := filepath.Join(t.TempDir(), "kubeconfig")
		require.NoError(t, clientcmd.WriteToFile(*file, path))
		return path
	}
	_, err := loadContext(kubeconfig("staging", "production"), "")
	require.ErrorContains(t, err, "set CONTEXT to one of [production, staging]")
	_, err = loadContext(kubeconfig("staging"), "production")
	require.ErrorContains(t, err, "set CONTEXT to one of [staging]")
	_, err = loadContext(kubeconfig(), "")
	require.Error(t, err)

	config, err := loadContext(kubeconfig("staging", "production"), "staging")
	require.NoError(t, err)
	require.Equal(t, "https://staging.invalid", config.Host)
	config, err = loadContext(kubeconfig("staging"), "")
	require.NoError(t, err)
	require.Equal(t, "https://staging.invalid", config.Host)
}

// Package plugin tests the binary of "kubectl cozy-etcd" against the controller, in the local environment.
package plugin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// platform is shared, and has the example's BackupClass. Each test uses its own namespace, and starts the controller if it needs one.
var platform *harness.Platform

var pluginBinary string

func TestMain(m *testing.M) {
	os.Exit(stage.Main(m, "plugin", func(ctx context.Context, p *harness.Platform) error {
		platform = p
		var err error
		if pluginBinary, err = p.Plugin(ctx); err != nil {
			return err
		}
		return p.InstallBackupClass(ctx)
	}))
}

// user runs the plugin with one kubeconfig.
type user struct {
	t          *testing.T
	kubeconfig string
	stdin      string
	variables  []string // the plugin inherits none of the user's
}

// result is the outcome of one run of the plugin.
type result struct {
	stdout, stderr string
	code           int
}

func (r result) String() string {
	return fmt.Sprintf("exit code %d\nstdout:\n%sstderr:\n%s", r.code, r.stdout, r.stderr)
}

// admin returns a cluster administrator whose context has the namespace.
func admin(t *testing.T, namespace string) user {
	t.Helper()
	return userWithToken(t, namespace, platform.Config.BearerToken)
}

// tenantUser returns a user who has only the Role of examples/backup/tenant-role.yaml, in an existing namespace.
func tenantUser(t *testing.T, namespace string) user {
	t.Helper()
	ctx := t.Context()
	objects, err := harness.Example(platform.Root, "backup", "tenant-role.yaml")
	require.NoError(t, err)
	role := objects[0]
	role.SetNamespace(namespace)
	require.NoError(t, platform.Apply(ctx, role))
	account := &corev1.ServiceAccount{Namespace: namespace, Name: "tenant-user"}
	require.NoError(t, client.IgnoreAlreadyExists(platform.Client.Create(ctx, account)))
	require.NoError(t, client.IgnoreAlreadyExists(platform.Client.Create(ctx, &rbacv1.RoleBinding{
		Namespace: namespace, Name: account.Name,
		RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: role.GetName()},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: namespace, Name: account.Name}},
	})))
	require.Eventually(t, func() bool {
		review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
			User: "system:serviceaccount:" + namespace + ":" + account.Name,
			ResourceAttributes: &authorizationv1.ResourceAttributes{
				Namespace: namespace, Verb: "list", Group: "backups.cozystack.io", Resource: "backups",
			},
		}}
		return platform.Client.Create(ctx, review) == nil && review.Status.Allowed
	}, time.Minute, 20*time.Millisecond, "the RoleBinding has no effect")
	request := &authenticationv1.TokenRequest{}
	require.NoError(t, platform.Client.SubResource("token").Create(ctx, account, request))
	return userWithToken(t, namespace, request.Status.Token)
}

func userWithToken(t *testing.T, namespace, token string) user {
	t.Helper()
	config := clientcmdapi.NewConfig()
	config.Clusters["env"] = &clientcmdapi.Cluster{Server: platform.Config.Host, CertificateAuthorityData: platform.Config.CAData}
	config.AuthInfos["user"] = &clientcmdapi.AuthInfo{Token: token}
	config.Contexts["env"] = &clientcmdapi.Context{Cluster: "env", AuthInfo: "user", Namespace: namespace}
	config.CurrentContext = "env"
	u := user{t: t, kubeconfig: filepath.Join(t.TempDir(), "kubeconfig")}
	require.NoError(t, clientcmd.WriteToFile(*config, u.kubeconfig))
	return u
}

// typing returns the same user with text on stdin.
func (u user) typing(stdin string) user {
	u.stdin = stdin
	return u
}

// with returns the same user with these environment variables, as NAME=VALUE.
func (u user) with(variables ...string) user {
	u.variables = variables
	return u
}

// command prepares a run, for a test that needs the process. The process is killed when the test ends.
func (u user) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(u.t.Context(), pluginBinary, args...)
	home := filepath.Dir(u.kubeconfig)
	cmd.Env = append(process.Environ("KUBECONFIG="+u.kubeconfig, "HOME="+home, "TMPDIR="+home), u.variables...)
	cmd.Stdin = strings.NewReader(u.stdin)
	return cmd
}

// run runs the plugin to its end.
func (u user) run(args ...string) result {
	u.t.Helper()
	var stdout, stderr strings.Builder
	cmd := u.command(args...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err, exit := cmd.Run(), (*exec.ExitError)(nil); !errors.As(err, &exit) {
		require.NoError(u.t, err)
	}
	r := result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
	require.True(u.t, referenceAllows(u.t, args[0], r.code), "the reference lacks this exit code of %s: %s", args[0], r)
	return r
}

// exits runs the plugin, and requires the exit code.
func (u user) exits(code int, args ...string) result {
	u.t.Helper()
	r := u.run(args...)
	require.Equal(u.t, code, r.code, "%s: %s", strings.Join(args, " "), r)
	return r
}

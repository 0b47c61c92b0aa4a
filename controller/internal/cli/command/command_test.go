package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// The test only reads kubeconfigs. It connects to nothing.
func TestAKubeconfigMustSelectAServer(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	const unselected = `
clusters: [{name: c, cluster: {server: "http://localhost:8080"}}]
contexts: [{name: c, context: {cluster: c}}]
`
	for kubeconfig, want := range map[string]error{"": ErrNoCluster, unselected: ErrNoCluster, unselected + "current-context: c": nil} {
		env := NewEnv(terminal.New(strings.NewReader(""), io.Discard, io.Discard))
		*env.Flags.KubeConfig = filepath.Join(t.TempDir(), "kubeconfig")
		require.NoError(t, os.WriteFile(*env.Flags.KubeConfig, []byte(kubeconfig), 0o600))
		_, err := env.RESTConfig()
		require.Equal(t, want, err, kubeconfig)
	}
}

func TestErrorsAreExplained(t *testing.T) {
	forbidden := func(message string) error {
		return apierrors.NewForbidden(schema.GroupResource{Resource: "pods"}, "", errors.New(message))
	}
	for _, c := range []struct {
		err     error
		code    int
		message string
	}{
		{fmt.Errorf("ask: %w", forbidden(`User "u" cannot create resource "pods/portforward" in API group "" in the namespace "a"`)),
			ExitForbidden, "ask: you lack the RBAC permission to create pods/portforward in namespace a."},
		{forbidden(`User "u" cannot list resource "plans" in API group "backups.cozystack.io" at the cluster scope`),
			ExitForbidden, "permission to list plans.backups.cozystack.io cluster-wide"},
		{forbidden("ValidatingAdmissionPolicy 'p' denied request"), ExitForbidden, "ValidatingAdmissionPolicy 'p' denied request"},
		{&meta.NoKindMatchError{GroupKind: schema.GroupKind{Group: "g", Kind: "K"}}, ExitNotFound, "the CRD of K.g is not installed"},
		{fmt.Errorf("wait: %w", Errorf(ExitFailed, "it failed")), ExitFailed, "wait: it failed"},
		{errors.New("refused"), ExitError, "refused"},
	} {
		require.Equal(t, c.code, ExitCode(c.err), c.message)
		require.Contains(t, Explain(c.err), c.message)
	}
}

func TestFindEtcd(t *testing.T) {
	cluster := func(name string) client.Object { return builder.Cluster("a", name).Build() }
	backup := func(kind, name string) client.Object { return builder.Backup("a", name).Of(kind, name).Build() }
	for _, c := range []struct {
		objects []client.Object
		name    string
		code    int
	}{
		{[]client.Object{cluster("one"), backup("Etcd", "deleted")}, "one", ExitOK},
		{[]client.Object{backup("Etcd", "restoring"), backup("Postgres", "other")}, "restoring", ExitOK},
		{[]client.Object{cluster("one"), cluster("two")}, "", ExitUsage},
		{nil, "", ExitNotFound},
	} {
		name, err := FindEtcd(t.Context(), fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(c.objects...).Build(), "a", "")
		require.Equal(t, []any{c.name, c.code}, []any{name, ExitCode(err)})
	}
}

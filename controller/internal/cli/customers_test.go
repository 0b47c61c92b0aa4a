package cli

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

// hostOf returns a tenant whose etcd has the control plane "prod" of a customer's namespace.
func hostOf(namespace, customer string) *fleettest.Tenant {
	host := fleettest.NewTenant(namespace)
	store := &kamajiv1alpha1.DataStore{Name: namespace}
	store.Spec.Driver = kamajiv1alpha1.DriverEtcd
	store.Spec.Endpoints = []string{"etcd." + namespace + ".svc:2379"}
	controlPlane := &kamajiv1alpha1.TenantControlPlane{Namespace: customer, Name: "prod"}
	controlPlane.Spec.DataStore = store.Name
	host.Others = append(host.Others, store, controlPlane)
	host.Backup.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = backupstrategy.ControlPlanes{
		{Namespace: customer, Name: "prod", DataStoreSchema: backupstrategy.Schema(customer + "_prod")},
	}.Encode()
	return host
}

func addRestore(tenant *fleettest.Tenant, name, options string) {
	job := &backupsv1alpha1.RestoreJob{Namespace: tenant.Backup.Namespace, Name: name}
	job.Spec.BackupRef.Name = tenant.Backup.Name
	job.Spec.Options = &runtime.RawExtension{Raw: []byte(options)}
	tenant.Others = append(tenant.Others, job)
}

func TestACustomersNamespaceLeadsToItsEtcd(t *testing.T) {
	cluster := fleettest.Builder(hostOf("a", "shop")).Build()
	for args, advised := range map[string]string{
		"status":                       "status --etcd=etcd",
		"restores --etcd wrong":        "restores --control-plane=shop/prod --etcd=etcd",
		"restores":                     "restores --control-plane=shop/prod --etcd=etcd",
		"restore last-night --yes":     "restore last-night --control-plane=shop/prod --etcd=etcd",
		"undelete cm/settings -N shop": "undelete cm/settings --control-plane=shop/prod --etcd=etcd --object-namespace=shop",
		"history cm/settings":          "history cm/settings --control-plane=shop/prod --etcd=etcd",
		"ops defrag":                   "ops defrag --etcd=etcd",
	} {
		output, code := runOn(t, cluster, args+" -n shop")
		require.Equal(t, command.ExitNotFound, code, "%s: %s", args, output)
		require.Contains(t, output, "Control plane shop/prod uses etcd a/etcd, which others may share:\n"+
			"kubectl cozy-etcd "+advised+" -n a --kubeconfig "+os.DevNull, args)
	}

	for _, args := range []string{"status -n empty", "restore typo -n a", "restores -n shop --control-plane other"} {
		output, _ := runOn(t, cluster, args)
		require.NotContains(t, output, "uses etcd", args)
	}
}

func TestAnEtcdIsNotNamedToAUserWhoMayNotReadItsDataStore(t *testing.T) {
	forbidStores := func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
		if _, isStore := o.(*kamajiv1alpha1.DataStore); isStore {
			return apierrors.NewForbidden(schema.GroupResource{Resource: "datastores"}, key.Name, errors.New("no"))
		}
		return c.Get(ctx, key, o)
	}
	cluster := fleettest.Builder(hostOf("a", "shop")).WithInterceptorFuncs(interceptor.Funcs{Get: forbidStores}).Build()

	output, code := runOn(t, cluster, "status -n shop")

	require.Equal(t, command.ExitNotFound, code)
	require.Regexp(t, "^error: no etcd found in namespace shop[^\n]*$", output)
}

func TestRestoresListsThoseOfOneCustomerOnAllEtcds(t *testing.T) {
	a, b := hostOf("a", "shop"), hostOf("b", "bank")
	addRestore(a, "bare", `{"controlPlane":"prod"}`)
	addRestore(a, "whole", `{}`)
	addRestore(a, "prefix", `{"prefix":"shop_prod"}`)
	addRestore(a, "other-prefix", `{"prefix":"/vault/"}`)
	addRestore(a, "neighbour", `{"controlPlane":"shop/dev"}`)
	addRestore(a, "mistyped", `{"controlPlan":"prod"}`)
	addRestore(b, "moved", `{"controlPlane":"shop/prod"}`)
	addRestore(b, "namesake", `{"controlPlane":"prod"}`)
	addRestore(b, "other-etcd", `{}`)
	cluster := fleettest.Builder(a, b).Build()
	listed := func(args string) string {
		output, code := runOn(t, cluster, "restores -A "+args)
		require.Zero(t, code, output)
		return strings.Join(regexp.MustCompile(`(?m)^\S+ \S+`).FindAllString(output, -1), ", ")
	}

	require.Equal(t, "NAMESPACE NAME, a whole, a prefix, b moved, a bare", listed("--control-plane shop/prod"))
	require.Equal(t, "NAMESPACE NAME, a whole, a prefix, b other-etcd, b namesake, b moved, a bare", listed("--control-plane prod"))
	require.Equal(t, 9, strings.Count(listed(""), ","))
}

func TestRestoresDoesNotGuessTheScopeOfAJobWithAMistypedOption(t *testing.T) {
	a := fleettest.NewTenant("a")
	addRestore(a, "prefix", `{"prefix":"/shop/","safetySnapshots":false}`)
	addRestore(a, "mistyped-dry-run", `{"dryrun":true}`)
	addRestore(a, "dry-run", `{"dryRun":true,"prefx":"/shop/"}`)

	table := listOf(t, a, "restores")

	require.Regexp(t, `BY\nprefix .* unknown last-night Pending -\nmistyped-dry-run .* unknown last-night Pending -$`, table)
}

func TestRestoresRefusesATargetThatDoesNotExist(t *testing.T) {
	a, erased := fleettest.NewTenant("a"), fleettest.NewTenant("erased")
	addRestore(erased, "outlived", `{}`)
	cluster := fleettest.Builder(a).WithObjects(erased.Others...).Build()

	for args, want := range map[string]int{
		"-n nope": command.ExitNotFound, "-n a --etcd nope": command.ExitNotFound, "-n a --kubernetes nope": command.ExitNotFound,
		"-n erased --etcd nope": command.ExitNotFound, "-n erased": 0, "-n a": 0, "-n a --etcd etcd": 0, "-A": 0,
	} {
		output, code := runOn(t, cluster, "restores "+args)
		require.Equal(t, want, code, "%s: %s", args, output)
	}
}

package restorejob

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

func (r *reviewFixture) patchControlPlane(ns, patch string) {
	require.NoError(r.t, r.admin.Patch(r.t.Context(), r.controlPlane(ns), client.RawPatch(types.MergePatchType, []byte(patch))))
}

// storedKubeadmConfig returns that ConfigMap as an API server stores it.
func storedKubeadmConfig(t *testing.T, serviceRange string) string {
	configMap := &corev1.ConfigMap{Data: map[string]string{
		"ClusterConfiguration": "kind: ClusterConfiguration\nnetworking:\n  dnsDomain: cluster.local\n  serviceSubnet: " + serviceRange + "\n",
	}}
	stored := kubetest.At("configmaps", "kube-system/kubeadm-config", kubetest.Stored{Object: configMap})
	return string(kubetest.Encode(t, false, kubetest.Objects{stored})[kubetest.Prefix+stored.Key])
}

func TestDataOfAnotherServiceRangeAreRefused(t *testing.T) {
	t.Parallel()
	r := newReviewFixture(t)
	ns, _ := r.createKube("a", 0)
	r.put("{}", adminRoleOf("a_kube"), "/a_kube/namespaces/default")
	r.put(storedKubeadmConfig(t, "10.96.0.0/16"), "/a_kube/configmaps/kube-system/kubeadm-config")
	r.backUp(nil, ns)
	named := `"dryRun":true,"controlPlane":"` + ns + `/kube"`
	included := `,"includeControlPlanes":["kube"]`
	reasonOf := func(options string) string {
		job, _ := r.restore(options)
		if condition(job, "Ready") == "False/"+backupsv1alpha1.ReasonNetworkMismatch {
			require.Contains(t, job.Status.Message, "spec.networkProfile.serviceCidr is 10.95.0.0/16, but the data need 10.96.0.0/16")
		}
		return condition(job, "Ready")
	}
	const accepted, refused = "True/DryRun", "False/" + backupsv1alpha1.ReasonNetworkMismatch
	setRange := func(cidr string) { r.patchControlPlane(ns, `{"spec":{"networkProfile":{"serviceCidr":"`+cidr+`"}}}`) }

	setRange("10.95.0.0/16")
	require.Equal(t, refused, reasonOf(named))
	require.Equal(t, accepted, reasonOf(named+included), "a control plane can always get its own data back")

	r.recreate(ns)
	setRange("10.95.0.0/16")
	require.Equal(t, refused, reasonOf(named+included))
	require.Equal(t, accepted, reasonOf(dryReplace+included), "without a quorum, it cannot be created again")
	r.memberStatus = func(_ string, status etcd.Status) (etcd.Status, error) {
		status.Leader = 1
		return status, nil
	}
	require.Equal(t, refused, reasonOf(dryReplace+included))
	require.Equal(t, accepted, reasonOf(named+`,"onlyResources":["configmaps"]`))

	setRange("10.96.0.0/16")
	require.Equal(t, accepted, reasonOf(named))
}

func TestEachEtcdRestoresItsPartOfAControlPlaneWithOverrides(t *testing.T) {
	t.Parallel()
	for _, hasMainStore := range []bool{true, false} {
		t.Run(fmt.Sprint("has the main DataStore: ", hasMainStore), func(t *testing.T) {
			t.Parallel()
			r := newReviewFixture(t)
			ns, _ := r.createKube("a", 0)
			main, override, key, want := r.ns, "other", adminRoleOf("a_kube"), `keeps /configmaps in DataStore "other"`
			if !hasMainStore {
				main, override, key, want = "other", r.ns, "/a_kube/configmaps/shop/a", `keeps most objects in DataStore "other"`
			}
			r.patchControlPlane(ns, fmt.Sprintf(`{"spec":{"dataStore":%q,"dataStoreOverrides":[{"resource":"/configmaps","dataStore":%q}]}}`,
				main, override))
			controlPlane := r.controlPlane(ns)
			controlPlane.Status.Storage.DataStoreName = main
			require.NoError(t, r.admin.Status().Update(t.Context(), controlPlane))
			r.put("{}", key)
			r.backUp(map[string]any{"dataStore": main}, ns)
			r.put(`{"changed":true}`, key)

			job, _ := r.restore(`"controlPlane":"kube"`)

			require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
			require.Equal(t, "{}", r.values()[key])
			require.Contains(t, job.Status.Message, "the part of "+ns+"/kube that this etcd holds is as in the Backup")
			require.Contains(t, job.Status.Message, want)
		})
	}
}

func TestNoObjectIsDeletedBecauseAnotherEtcdHeldItsResourceAtTheBackup(t *testing.T) {
	t.Parallel()
	r := newReviewFixture(t)
	ns, _ := r.createKube("a", 0)
	r.put(`{"metadata":{"uid":"1"}}`, adminRoleOf("a_kube"), "/a_kube/namespaces/shop", "/a_kube/secrets/shop/a")
	r.backUp(map[string]any{"overrides": map[string]string{"/configmaps": "other"}}, ns)
	const moved, named = "/a_kube/configmaps/shop/a", `"controlPlane":"kube"`
	r.put(`{"metadata":{"uid":"2"}}`, moved)

	for _, options := range []string{named, named + `,"onlyNamespaces":["shop"]`, `"method":"Live"`, dryReplace} {
		job, _ := r.restore(options)
		require.Equal(t, "False/"+backupsv1alpha1.ReasonControlPlaneMoved, condition(job, "Ready"), "%s: %s", options, job.Status.Message)
		require.Contains(t, job.Status.Message, `/configmaps (then in DataStore "other") of `+ns+"/kube")
	}
	job, _ := r.restore(named + `,"onlyResources":["secrets"]`)
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Contains(t, r.values(), moved)

	job, _ = r.restore(named + `,"includeControlPlanes":["kube"]`)
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Contains(t, job.Status.Message, "which lacks /configmaps")
}

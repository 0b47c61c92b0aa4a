package restorecleanup

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

const (
	dataStore = `{apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: parent},
		spec: {driver: etcd, endpoints: ["etcd.parent.svc:2379"]}}`
	pausedOwner = `{apiVersion: controlplane.cluster.x-k8s.io/v1alpha1, kind: KamajiControlPlane, metadata: {namespace: child,
		name: kube, annotations: {cluster.x-k8s.io/paused: "true", cozy-etcd.io/asleep-for: job}}}`
	halfRestored = `{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane, metadata: {namespace: child, name: kube,
		finalizers: [finalizer.kamaji.clastix.io/datastore],
		annotations: {kamaji.clastix.io/paused: PAUSE, cozy-etcd.io/asleep-for: job, cozy-etcd.io/half-restored: job},
		ownerReferences: [{apiVersion: controlplane.cluster.x-k8s.io/v1alpha1, kind: KamajiControlPlane, name: kube, uid: owner,
		controller: true}]}, spec: {controlPlane: {deployment: {replicas: 0}}}, status: {storage: {dataStoreName: parent}}}`
	runningRequest = `{apiVersion: ops.cozy-etcd.io/v1alpha1, kind: EtcdOpsRequest,
		metadata: {namespace: parent, name: migrate, uid: job}, status: {phase: Progressing}}`
)

func runningRestore(options string) string {
	return `{apiVersion: backups.cozystack.io/v1alpha1, kind: RestoreJob,
		metadata: {namespace: parent, name: r, finalizers: [cozy-etcd.io/restore]}, spec: {options: ` + options + `}}`
}

func TestThePauseIsLiftedFromADeletedControlPlane(t *testing.T) {
	const ours = "cozy-etcd.io"
	for name, c := range map[string]struct {
		pause, operation string
		kept, lifted     bool
	}{
		"its job is gone":            {pause: ours, lifted: true},
		"a neighbor is restored":     {pause: ours, operation: runningRestore("{controlPlane: other/kube}"), lifted: true},
		"it is not deleted":          {pause: ours, kept: true},
		"a user has paused it":       {pause: "maintenance"},
		"it is being restored":       {pause: ours, operation: runningRestore("{controlPlane: child/kube}")},
		"its name has more slashes":  {pause: ours, operation: runningRestore("{controlPlane: /child/kube/}")},
		"the whole etcd is restored": {pause: ours, operation: runningRestore("{}")},
		"a request has stopped it":   {pause: ours, operation: runningRequest},
	} {
		t.Run(name, func(t *testing.T) {
			fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
			create := func(manifest string) *unstructured.Unstructured {
				u := &unstructured.Unstructured{}
				require.NoError(t, yaml.Unmarshal([]byte(strings.ReplaceAll(manifest, "\t", " ")), u))
				require.NoError(t, fakeAPI.Create(t.Context(), u))
				return u
			}
			create(dataStore)
			owner := create(pausedOwner)
			controlPlane := create(strings.Replace(halfRestored, "PAUSE", c.pause, 1))
			if c.operation != "" {
				create(c.operation)
			}
			if !c.kept {
				require.NoError(t, fakeAPI.Delete(t.Context(), controlPlane))
			}

			key := client.ObjectKeyFromObject(controlPlane)
			result, err := (&Unpauser{Common: depstest.New(fakeAPI, nil, nil)}).Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
			require.NoError(t, err)
			require.Equal(t, c.operation != "" && !c.lifted, result.RequeueAfter > 0)

			require.NoError(t, fakeAPI.Get(t.Context(), key, controlPlane))
			require.NoError(t, fakeAPI.Get(t.Context(), key, owner))
			require.Equal(t, c.lifted, controlPlane.GetAnnotations()["kamaji.clastix.io/paused"] == "")
			require.Equal(t, c.lifted, len(owner.GetAnnotations()) == 0)
			replicas, _, _ := unstructured.NestedFieldNoCopy(controlPlane.Object, "spec", "controlPlane", "deployment", "replicas")
			require.EqualValues(t, 0, replicas, "no API server starts on half-restored data")
		})
	}
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// workerTenantLabel on a worker's Job and Pod has the namespace that it works for.
const workerTenantLabel = "cozy-etcd.io/namespace"

// TestWorkers needs a controller with the default values for its workers, memory and scratch space.
func TestWorkers(t *testing.T) {
	c := connect(t)
	t.Run("many-keys", func(t *testing.T) {
		t.Parallel()
		tn := c.installWithBackups(t, 1, c.newClass(t, backupsv1alpha1.VerificationRestorable, ""), content{600_000, 100}, nil)[0]
		backup := &backupsv1alpha1.Backup{}
		require.NoError(t, tn.Get(t.Context(), tn.key(generatedBackup), backup))
		restorable := meta.FindStatusCondition(backup.Status.Conditions, backupsv1alpha1.ConditionRestorable)
		require.NotNil(t, restorable)
		require.EqualValues(t, "True", restorable.Status)
		require.Contains(t, restorable.Message, "600001")
		t.Log(restorable.Message)
		tn.awaitNoWorker()
	})
	t.Run("dry-run", func(t *testing.T) {
		t.Parallel()
		tn := c.installWithBackups(t, 1, c.newClass(t, backupsv1alpha1.VerificationStored, ""), mebibytes(4608), map[string]any{"size": "12Gi"})[0]
		for _, method := range []string{"Replace", "Live"} {
			h := tn.watchRestore(map[string]any{"method": method, "dryRun": true})
			h.mustSucceed()
			t.Logf("%s:%s", method, h)
			tn.awaitNoWorker()
		}
		tn.checkData(prefixed{tn}, false)
	})
	t.Run("live", func(t *testing.T) {
		t.Parallel()
		tn := c.installWithBackups(t, 1, c.newClass(t, backupsv1alpha1.VerificationStored, ""), mebibytes(100), nil)[0]
		before := tn.identity()
		for range 2 { // the second time, the safety snapshots are large too
			h := tn.watchRestore(map[string]any{"method": "Live"})
			h.mustSucceed()
			t.Log(h)
			tn.checkGenerated(mebibytes(100))
			tn.changeData()
		}
		require.Equal(t, before, tn.identity())
		tn.awaitNoWorker()
	})
	t.Run("pod-deleted", func(t *testing.T) {
		t.Parallel()
		w := c.newWorkerIncident(t, nil)
		download := w.proxy.drip(w.tenant)
		w.start()
		require.NoError(t, w.Delete(t.Context(), w.awaitDownload(download)))
		w.survive("its Pod was deleted", download.end)
	})
	t.Run("unschedulable", func(t *testing.T) {
		t.Parallel()
		w := c.newWorkerIncident(t, nil)
		repair := w.patchWorkers(`JSONPatch{op: "add", path: "/spec/nodeSelector", value: {"no-such-label": "true"}}`)
		w.start()
		w.survive("cannot be scheduled.*node affinity/selector", repair)
	})
	t.Run("image-missing", func(t *testing.T) {
		t.Parallel()
		w := c.newWorkerIncident(t, nil)
		repair := w.patchWorkers(`JSONPatch{op: "add", path: "/spec/initContainers/0/image", value: "missing.invalid/worker:1"},
			JSONPatch{op: "add", path: "/spec/initContainers/0/imagePullPolicy", value: "Never"}`)
		w.start()
		w.survive("cannot pull its image.*missing.invalid/worker", repair)
	})
	t.Run("out-of-memory", func(t *testing.T) {
		t.Parallel()
		w := c.newWorkerIncident(t, nil)
		repair := w.patchWorkers(`JSONPatch{op: "add", path: "/spec/containers/0/resources", value: {"limits": {"memory": "8Mi"}}}`)
		w.start()
		w.survive("OOM", repair)
	})
	t.Run("node-dead", func(t *testing.T) {
		node := setting("NODE", "")
		if node == "" || setting("STOP_NODE", "") == "" || setting("START_NODE", "") == "" {
			t.Skip("needs NODE, STOP_NODE and START_NODE")
		}
		var elsewhere map[string]any
		require.NoError(t, yaml.Unmarshal(fmt.Appendf(nil, `affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {
    nodeSelectorTerms: [{matchExpressions: [{key: %s, operator: NotIn, values: [%s]}]}]}}}`, corev1.LabelHostname, node), &elsewhere))
		w := c.newWorkerIncident(t, elsewhere)
		// Later workers need that node too, so the restore waits until it is back.
		w.patchWorkers(fmt.Sprintf(`JSONPatch{op: "add", path: "/spec/nodeSelector", value: {%q: %q}}`, corev1.LabelHostname, node))
		download := w.proxy.drip(w.tenant)
		w.start()
		require.Equal(t, node, w.awaitDownload(download).Spec.NodeName)
		repair := sync.OnceFunc(func() { stopNode(t, c, false) })
		t.Cleanup(repair)
		stopNode(t, c, true)
		download.end()
		w.survive("lost its connection.*"+node, repair)
	})
}

// workerIncident is the restore of a large snapshot whose worker fails, beside a tenant with a tiny one.
type workerIncident struct {
	*tenant
	proxy     *slowStore
	neighbour *tenant
	before    []string
	restoring *history
}

const incidentMebibytes = 64

func (c *cluster) newWorkerIncident(t *testing.T, values map[string]any) *workerIncident {
	proxy := c.startSlowStore(t)
	class := c.newClass(t, backupsv1alpha1.VerificationStored, proxy.endpoint)
	return &workerIncident{
		proxy: proxy, tenant: c.installWithBackups(t, 1, class, mebibytes(incidentMebibytes), values)[0],
		neighbour: c.installWithBackups(t, 1, class, content{}, values)[0],
	}
}

func (w *workerIncident) start() {
	w.before = w.identity()
	w.restoring = w.watchRestore(map[string]any{"method": "Replace"})
}

// awaitDownload returns the worker's Pod, once it is in the middle of its download.
func (w *workerIncident) awaitDownload(d *drip) *corev1.Pod {
	select {
	case <-d.begun:
	case <-w.restoring.ended:
		w.t.Fatalf("no download has begun:%s", w.restoring)
	}
	pods := &corev1.PodList{}
	require.NoError(w.t, w.List(w.t.Context(), pods, client.MatchingLabels{workerTenantLabel: w.namespace}))
	require.Len(w.t, pods.Items, 1)
	return &pods.Items[0]
}

// survive expects a message that matches the cause, and no harm until the repair. The restore must then succeed.
func (w *workerIncident) survive(cause string, repair func()) {
	t := w.t
	t.Cleanup(func() { t.Log(w.restoring) })
	pattern := regexp.MustCompile(cause)
	eventually(t, "a message that matches "+cause, func(context.Context) error {
		return unless(!w.restoring.running() || pattern.MatchString(w.restoring.String()), "there is none")
	})
	require.Regexp(t, pattern, w.restoring.String())
	t.Logf("the neighbour's restore took %.1f s", w.neighbour.timeRestore().seconds())
	w.neighbour.checkGenerated(content{})
	require.True(t, w.restoring.running())
	require.Equal(t, w.before, w.identity())
	w.checkData(prefixed{w.tenant}, false)

	repair()
	repaired := time.Now()
	w.restoring.mustSucceed()
	t.Logf("the restore succeeded %.1f s after the repair", time.Since(repaired).Seconds())
	w.checkGenerated(mebibytes(incidentMebibytes))
	w.awaitNoWorker()
}

// identity changes if the EtcdCluster is edited or replaced, or its member restarts.
func (tn *tenant) identity() []string {
	etcd := &etcdv1alpha2.EtcdCluster{}
	member := tn.members()[0]
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(release), etcd))
	return []string{string(etcd.UID), fmt.Sprint(etcd.Generation), string(member.UID), member.Status.ContainerStatuses[0].ContainerID}
}

func (tn *tenant) awaitNoWorker() {
	tn.t.Helper()
	eventually(tn.t, "the workers to be deleted", func(ctx context.Context) error {
		jobs := &batchv1.JobList{}
		pods := &corev1.PodList{}
		own := client.MatchingLabels{workerTenantLabel: tn.namespace}
		return errors.Join(tn.List(ctx, jobs, own), tn.List(ctx, pods, own),
			unless(len(jobs.Items)+len(pods.Items) == 0, "%d Jobs and %d Pods are left", len(jobs.Items), len(pods.Items)))
	})
}

const workerPolicy = `
metadata: {name: %[1]s}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    objectSelector: {matchLabels: {%[2]s: %[1]s}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
  mutations: [{patchType: JSONPatch, jsonPatch: {expression: %[3]q}}]
---
metadata: {name: %[1]s}
spec: {policyName: %[1]s}
`

// createMutatingPolicy creates a policy and its binding, which stay until the test ends or calls the result.
func (tn *tenant) createMutatingPolicy(documents string) (remove func()) {
	t := tn.t
	group := "admissionregistration.k8s.io"
	if !tn.serves(t, group, "MutatingAdmissionPolicy") {
		t.Skip("needs a cluster that serves MutatingAdmissionPolicies")
	}
	manifests := strings.Split(documents, "---")
	var created []client.Object
	remove = sync.OnceFunc(func() {
		for _, object := range created {
			require.NoError(t, tn.Delete(context.Background(), object))
		}
	})
	t.Cleanup(remove)
	for i, kind := range []string{"MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding"} {
		mapping, err := tn.RESTMapper().RESTMapping(schema.GroupKind{Group: group, Kind: kind})
		require.NoError(t, err)
		object := &unstructured.Unstructured{}
		require.NoError(t, yaml.Unmarshal([]byte(manifests[i]), &object.Object))
		object.SetGroupVersionKind(mapping.GroupVersionKind)
		require.NoError(t, tn.Create(t.Context(), object))
		created = append(created, object)
	}
	return remove
}

// patchWorkers has admission change the Pods of this tenant's workers, until the test ends or calls the result.
func (tn *tenant) patchWorkers(patches string) (remove func()) {
	expression := `[JSONPatch{op: "add", path: "/metadata/labels/patched", value: "true"}, ` + patches + `]`
	remove = tn.createMutatingPolicy(fmt.Sprintf(workerPolicy, tn.namespace, workerTenantLabel, expression))
	eventually(tn.t, "the policy to take effect", func(ctx context.Context) error {
		pod := &corev1.Pod{ObjectMeta: tn.meta("dry-run"), Spec: corev1.PodSpec{
			InitContainers: []corev1.Container{{Name: "init", Image: "none"}}, Containers: []corev1.Container{{Name: "main", Image: "none"}},
		}}
		pod.Labels = map[string]string{workerTenantLabel: tn.namespace}
		return errors.Join(tn.Create(ctx, pod, client.DryRunAll), unless(pod.Labels["patched"] != "", "the Pod is unchanged"))
	})
	return remove
}

package monitoring

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const timeout = 4 * time.Minute

// startFleet runs the controller and three tenants that together have every problem that a panel shows. It returns their Prometheus.
func startFleet(t *testing.T, prometheusBinary string) promv1.API {
	t.Helper()
	stage.Silence()
	// The environment must outlive the test's context, which ends before the cleanups.
	e, err := env.Start(context.Background(), env.Options{Name: "monitoring", Operator: etcdoperator.Options{Fsync: true}})
	require.NoError(t, err)
	t.Cleanup(e.Stop)
	p, err := harness.Prepare(t.Context(), e)
	require.NoError(t, err)
	require.NoError(t, p.InstallBackupClass(t.Context()))
	c := stage.Controller(t, p, "--leader-elect=true") // as in the chart

	automatic := stage.Tenant(t, p, "tenant-a", time.Hour, with(harness.Quick(3), "changes", "Automatic"))
	gitOps := stage.Tenant(t, p, "tenant-b", time.Hour, gitOpsValues())
	manual := stage.Tenant(t, p, "tenant-c", time.Hour, manualValues())
	prometheus := startPrometheus(t, prometheusBinary,
		controllerScrape(t, c), memberScrape(t, automatic), memberScrape(t, gitOps), memberScrape(t, manual))
	// Rates need a sample from before the first job.
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		assert.NoError(c, returnsData(t.Context(), prometheus, "min(up) == 1 and count(up) == 6", "", []choice{{}}))
	}, timeout, time.Second)

	require.NoError(t, gitOps.SetValues(t.Context(), with(gitOpsValues(), "resources", moreMemory))) // denied: one member
	require.NoError(t, manual.SetValues(t.Context(), with(manualValues(), "resources", moreMemory)))
	shrinkBackups(t, automatic)
	damageBackup(t, automatic)
	_, err = automatic.Restore(t.Context(), "refused", "small", map[string]any{"noSuchOption": true})
	require.NoError(t, err)
	abandonControlPlane(t, automatic)
	failAutomaticChange(t, automatic)
	createInvalidMirror(t, p)

	// Without the operator no member is added, so this request keeps running.
	p.Operator.Crash()
	scaling := createRequest(t, manual, opsv1alpha1.EtcdOpsRequestSpec{
		Type: opsv1alpha1.HorizontalScaling, HorizontalScaling: &opsv1alpha1.HorizontalScalingSpec{Replicas: 3},
		Timeout: &metav1.Duration{Duration: time.Hour},
	})
	awaitRequest(t, manual, scaling, opsv1alpha1.Progressing)
	return prometheus
}

// createInvalidMirror makes all Backups wait for a copy.
func createInvalidMirror(t *testing.T, p *harness.Platform) {
	t.Helper()
	m := &mirrorv1alpha1.BackupMirror{Name: "offsite"}
	m.Spec.Destination.S3 = mirrorv1alpha1.S3{
		Endpoint: p.S3.Endpoint, Bucket: "none", CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: "none"},
	}
	m.Spec.Encryption.Recipients = []mirrorv1alpha1.Recipient{"age1invalid"}
	require.NoError(t, p.Client.Create(t.Context(), m))
}

var moreMemory = map[string]any{"memory": "700Mi"}

func with(values map[string]any, name string, value any) map[string]any {
	values[name] = value
	return values
}

func gitOpsValues() map[string]any {
	return with(harness.Quick(1), "gitops", map[string]any{"enabled": true})
}

func manualValues() map[string]any { return with(harness.Quick(1), "allowDowntime", true) }

// shrinkBackups takes the Backup "damaged", then "large", and "small" after the data was lost.
func shrinkBackups(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	stage.Backup(t, tenant, "damaged")
	etcd := stage.Login(t, tenant)
	for range 4 {
		_, err := etcd.Put(t.Context(), "/data", strings.Repeat("x", 1<<20))
		require.NoError(t, err)
	}
	stage.Backup(t, tenant, "large")
	deleted, err := etcd.Delete(t.Context(), "/data")
	require.NoError(t, err)
	_, err = etcd.Compact(t.Context(), deleted.Header.Revision, clientv3.WithCompactPhysical())
	require.NoError(t, err)
	awaitRequest(t, tenant, createRequest(t, tenant, opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.Defragment}), opsv1alpha1.Successful)
	stage.Backup(t, tenant, "small")
}

func damageBackup(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	backup := &backupsv1alpha1.Backup{}
	require.NoError(t, tenant.Client.Get(t.Context(), client.ObjectKey{Namespace: tenant.Namespace, Name: "damaged"}, backup))
	key, ok := tenant.S3.Key(backup.Status.Artifact.URI)
	require.True(t, ok)
	require.NoError(t, tenant.S3.Delete(t.Context(), key))
	annotate(t, tenant, backup, backupsv1alpha1.AnnotationNextVerification, "now")
	require.NoError(t, tenant.AwaitProof(t.Context(), backup.Name, backupsv1alpha1.VerificationFailed, timeout))
}

// abandonControlPlane annotates a control plane as a RestoreJob leaves it whose finalizer is removed.
func abandonControlPlane(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	annotate(t, tenant, stage.ControlPlane(t, tenant, "kube", "kube"), backupsv1alpha1.AnnotationAsleepFor, "uid-of-a-deleted-job")
}

// failAutomaticChange commits a change with which the first member crashes, and waits until it was rolled back.
func failAutomaticChange(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	tenant.Operator.Faults.Update(func(p *etcdoperator.Plan) {
		p.HoldContainer = func(namespace, name, _ string) bool {
			pod := &corev1.Pod{}
			err := tenant.Client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: name}, pod)
			return err == nil && pod.Spec.Containers[0].Resources.Limits.Memory().String() == moreMemory["memory"]
		}
	})
	require.NoError(t, tenant.SetValues(t.Context(), with(with(harness.Quick(3), "changes", "Automatic"), "resources", moreMemory)))
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		requests := &opsv1alpha1.EtcdOpsRequestList{}
		require.NoError(c, tenant.Client.List(t.Context(), requests, client.InNamespace(tenant.Namespace),
			client.HasLabels{opsv1alpha1.LabelEdited}))
		require.Len(c, requests.Items, 1)
		assert.Equal(c, opsv1alpha1.Failed, requests.Items[0].Status.Phase, requests.Items[0].Status.Message)
	}, timeout, 200*time.Millisecond)
}

func annotate(t *testing.T, tenant *harness.Tenant, o client.Object, name, value string) {
	t.Helper()
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, name, value)
	require.NoError(t, tenant.Client.Patch(t.Context(), o, client.RawPatch(types.MergePatchType, patch)))
}

func createRequest(t *testing.T, tenant *harness.Tenant, spec opsv1alpha1.EtcdOpsRequestSpec) *opsv1alpha1.EtcdOpsRequest {
	t.Helper()
	spec.ClusterRef.Name = harness.ReleaseName
	r := &opsv1alpha1.EtcdOpsRequest{Namespace: tenant.Namespace, GenerateName: "ops-", Spec: spec}
	require.NoError(t, tenant.Client.Create(t.Context(), r))
	return r
}

func awaitRequest(t *testing.T, tenant *harness.Tenant, r *opsv1alpha1.EtcdOpsRequest, phase opsv1alpha1.Phase) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		require.NoError(c, tenant.Client.Get(t.Context(), client.ObjectKeyFromObject(r), r))
		assert.Equal(c, phase, r.Status.Phase, r.Status.Message)
	}, timeout, 200*time.Millisecond)
}

package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/uuid"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// One tenant's objects, present when the controller starts, must not block the backups of other tenants.
func TestTenantIsolation(t *testing.T) {
	const maxHeap = 20.0 * 1024 * 1024
	platform.Variables = []string{"GOGC=10"} // free garbage quickly
	defer func() { platform.Variables = nil }()
	tenant := stage.Tenant(t, platform, "beside", time.Hour, harness.Quick(1))
	for i, c := range []struct {
		name  string
		setup func(*testing.T, string)
		flags []string
	}{
		{"a Backup that Go cannot read", createUnreadableBackup, nil},
		{"a Lease named like that of the built-in driver", createLease, nil},
		{"slow snapshots in all slots", createSlowSnapshots, []string{"--max-running-snapshots=2"}},
		{"years of finished jobs", createOldJobs, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			namespace := fmt.Sprint("neighbour-", i)
			require.NoError(t, platform.Env.Namespace(t.Context(), namespace))
			c.setup(t, namespace)
			controller := stage.Controller(t, platform, c.flags...)
			backUp(t, tenant, fmt.Sprint("beside-", i))
			heap := func() float64 { return metric(t, controller, "go_memstats_heap_alloc_bytes") }
			for end := time.Now().Add(waitTimeout); heap() > maxHeap && time.Now().Before(end); {
				time.Sleep(harness.Poll)
			}
			require.Less(t, heap(), maxHeap, "finished jobs stay in memory")
		})
	}
}

// create creates an object and deletes it when the test ends.
func create(t *testing.T, o client.Object) {
	t.Helper()
	require.NoError(t, platform.Client.Create(t.Context(), o))
	t.Cleanup(func() { _ = platform.Client.Delete(context.Background(), o) })
}

// The API server accepts a timestamp with a lowercase t, but Go does not.
func createUnreadableBackup(t *testing.T, namespace string) {
	t.Helper()
	odd := &unstructured.Unstructured{Object: map[string]any{
		"metadata": map[string]any{"namespace": namespace, "name": "odd"},
		"spec": map[string]any{
			"applicationRef": map[string]any{"kind": "Etcd", "name": "etcd"}, "takenAt": "2026-01-01t00:00:00z",
			"strategyRef": map[string]any{"apiGroup": backupstrategy.StrategyRef("").APIGroup, "kind": "Etcd", "name": "s"},
		},
	}}
	odd.SetGroupVersionKind(backupsv1alpha1.GroupVersion.WithKind("Backup"))
	create(t, odd)
}

func createLease(t *testing.T, namespace string) {
	t.Helper()
	holder := "me"
	seconds := int32(3600)
	now := metav1.NowMicro()
	create(t, &coordinationv1.Lease{
		Namespace: namespace, Name: "strategy.backups.cozystack.io",
		Spec: coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: &seconds, AcquireTime: &now, RenewTime: &now},
	})
}

func createSlowSnapshots(t *testing.T, namespace string) {
	t.Helper()
	hold(t, snapshots, namespace)
	for _, name := range []string{"slow-1", "slow-2"} {
		s := &etcdv1alpha2.EtcdSnapshot{
			Namespace: namespace, Name: name, Labels: map[string]string{backupsv1alpha1.LabelBackupJobNamespace: namespace}}
		s.Spec.ClusterRef.Name = harness.ReleaseName
		s.Spec.Destination.S3 = &etcdv1alpha2.S3Location{
			Endpoint: store.Endpoint, Bucket: platform.S3.Bucket, CredentialsSecretRef: corev1.LocalObjectReference{Name: "creds"},
		}
		create(t, s)
		backdate(t, s, etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot"), "etcdsnapshots", 2*time.Minute)
	}
}

// metric returns the value of one controller metric, or 0 if it is missing.
func metric(t *testing.T, c *harness.Controller, name string) float64 {
	t.Helper()
	answer, err := http.Get(c.Metrics + "/metrics")
	require.NoError(t, err)
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	require.NoError(t, err)
	found := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + ` (\S+)$`).FindSubmatch(text)
	if found == nil {
		return 0
	}
	n, err := strconv.ParseFloat(string(found[1]), 64)
	require.NoError(t, err)
	return n
}

// BackupJobs are not deleted by default. These few use as much memory as several years of them.
func createOldJobs(t *testing.T, namespace string) {
	t.Helper()
	job := &backupsv1alpha1.BackupJob{APIVersion: backupsv1alpha1.GroupVersion.String(), Kind: "BackupJob"}
	job.Namespace = namespace
	job.Annotations = map[string]string{"example.com/notes": strings.Repeat("x", 1_200_000)}
	job.Spec = backupsv1alpha1.BackupJobSpec{ApplicationRef: application(), BackupClassName: "etcd-s3"}
	ended := metav1.NewTime(time.Now().Add(-24 * time.Hour))
	job.CreationTimestamp = ended
	job.Status = backupsv1alpha1.BackupJobStatus{
		Phase: backupsv1alpha1.BackupJobSucceeded, StartedAt: &ended, CompletedAt: &ended,
	}
	for i := range 15 {
		job.Name = fmt.Sprint("night-", i)
		job.UID = uuid.NewUUID()
		raw, err := json.Marshal(job)
		require.NoError(t, err)
		require.NoError(t, platform.Kube.Plant(t.Context(), map[string]json.RawMessage{
			backupsv1alpha1.GroupVersion.Group + "/backupjobs/" + namespace + "/" + job.Name: raw,
		}))
	}
	t.Cleanup(func() {
		_ = platform.Client.DeleteAllOf(context.Background(), &backupsv1alpha1.BackupJob{}, client.InNamespace(namespace))
	})
}

func application() corev1.TypedLocalObjectReference {
	group := backupsv1alpha1.DefaultApplicationGroup
	return corev1.TypedLocalObjectReference{APIGroup: &group, Kind: backupsv1alpha1.EtcdApplicationKind, Name: harness.ReleaseName}
}

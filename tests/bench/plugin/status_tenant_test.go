package plugin

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

const (
	modelNamespace   = "tenant-00000"
	backupsPerTenant = 10
	modelSpec        = `
version: 3.6.11
replicas: 3
storage: {size: 4Gi, storageClassName: replicated}
resources: {requests: {cpu: "1", memory: 512Mi}, limits: {cpu: "1", memory: 512Mi}}
options: {quotaBackendBytes: 4080218931, autoCompactionMode: periodic, autoCompactionRetention: 5m, snapshotCount: 10000}
tls:
  client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}
  peer: {secretRef: {name: etcd-peer-tls}}
topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: etcd}}}
`
)

func trueConditions(types ...string) (conditions []metav1.Condition) {
	for _, kind := range types {
		conditions = append(conditions, metav1.Condition{
			Type: kind, Status: metav1.ConditionTrue, Reason: "Succeeded", LastTransitionTime: metav1.Now(),
			Message: "the sha256, etcd's own hash and all pages are intact; etcd 3.6, revision 1234567, 12345 keys",
		})
	}
	return conditions
}

// createModelTenant creates a healthy EtcdCluster, a Plan and verified Backups with the fields that the controller writes.
func createModelTenant(b *testing.B, c client.Client) []client.Object {
	ctx := b.Context()
	ref := corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: "etcd"}
	cluster := &etcdv1alpha2.EtcdCluster{Namespace: modelNamespace, Name: "etcd"}
	require.NoError(b, yaml.Unmarshal([]byte(modelSpec), &cluster.Spec))
	require.NoError(b, c.Create(ctx, cluster))
	cluster.Status = etcdv1alpha2.EtcdClusterStatus{ReadyMembers: 3, ClusterID: "1f", Conditions: trueConditions("Available", "Progressing")}
	require.NoError(b, c.Status().Update(ctx, cluster))
	spec, err := json.Marshal(cluster.Spec)
	require.NoError(b, err)
	plan := &backupsv1alpha1.Plan{Namespace: modelNamespace, Name: "nightly"}
	plan.Spec = backupsv1alpha1.PlanSpec{ApplicationRef: ref, BackupClassName: "s3", Schedule: backupsv1alpha1.PlanSchedule{Cron: "@daily"}}
	require.NoError(b, c.Create(ctx, plan))
	objects := []client.Object{cluster, plan}
	for i := range backupsPerTenant {
		at := time.Now().AddDate(0, 0, -i)
		name := fmt.Sprint("nightly-", at.Unix()/60)
		prefix := "example/" + modelNamespace + "/etcd/"
		backup, err := backupstrategy.NewBackup(backupstrategy.BackupRequest{
			Name: name, Namespace: modelNamespace, ApplicationRef: ref, PlanRef: &corev1.LocalObjectReference{Name: plan.Name},
			Strategy: "s3", Snapshot: name, TakenAt: metav1.NewTime(at),
			Parameters:  map[string]string{"installation": "example", "endpoint": "https://s3.example.org", "bucket": "etcd"},
			Destination: backupstrategy.Destination{Endpoint: "https://s3.example.org", Bucket: "etcd", Prefix: prefix, CredentialsSecretName: "s3"},
			Artifact: backupsv1alpha1.BackupArtifact{
				URI: "s3://etcd/" + prefix + name + ".db", SizeBytes: 1 << 26, Checksum: "sha256:" + strings.Repeat("0", 64),
			},
			Facts: backupstrategy.Facts{
				Version: "3.6.11", ClusterID: "1f", ClusterUID: string(cluster.UID), Lineage: string(cluster.UID), Revision: "1234567",
				ClusterSpec: string(spec),
				ControlPlanes: backupstrategy.ControlPlanes{
					{Namespace: modelNamespace, Name: "kube", DataStore: modelNamespace, DataStoreSchema: "kube", KubernetesVersion: "v1.34.0"},
				}.Encode(),
			},
		})
		require.NoError(b, err)
		metav1.SetMetaDataLabel(&backup.ObjectMeta, backupsv1alpha1.LabelVerification, backupsv1alpha1.VerificationVerified)
		backup.Status.Conditions = append(backup.Status.Conditions, trueConditions("Stored", "Verified", "KeysSealed")...)
		require.NoError(b, c.Create(ctx, backup))
		objects = append(objects, backup)
	}
	return objects
}

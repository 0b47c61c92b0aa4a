package report

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

// Read returns the report of a job, both as data and as text for people.
func Read(
	ctx context.Context, c client.Reader, job *backupsv1alpha1.RestoreJob,
) (findings *Report, text string, err error) {
	data, err := readData(ctx, c, job)
	if err != nil {
		return nil, "", fmt.Errorf("read the report: %w", err)
	}

	findings = &Report{}
	if err := json.Unmarshal([]byte(data[KeyJSON]), findings); err != nil {
		return nil, "", fmt.Errorf("decode the report in ConfigMap %s: %w", ConfigMapName(job.Name), err)
	}
	return findings, data[KeyText], nil
}

// readData returns the data of the report's ConfigMap. For a user who may not read ConfigMaps, and for a
// Kubernetes application, it prefers the job's EtcdRestoreReport, which has the same keys.
func readData(ctx context.Context, c client.Reader, job *backupsv1alpha1.RestoreJob) (map[string]string, error) {
	configMap := &corev1.ConfigMap{}
	key := client.ObjectKey{Namespace: job.Namespace, Name: ConfigMapName(job.Name)}
	configMapErr := c.Get(ctx, key, configMap)

	if apierrors.IsForbidden(configMapErr) || job.IsDelegated() {
		published := &protectionv1alpha1.EtcdRestoreReport{}
		if err := c.Get(ctx, client.ObjectKeyFromObject(job), published); err == nil {
			return published.Data, checkOwner(published, job)
		}
	}
	return configMap.Data, cmp.Or(configMapErr, checkOwner(configMap, job))
}

// checkOwner returns NotFound for a report that an earlier job of the same name has left.
func checkOwner(stored metav1.Object, job *backupsv1alpha1.RestoreJob) error {
	if owner := metav1.GetControllerOf(stored); owner != nil && owner.UID != job.UID {
		return apierrors.NewNotFound(schema.GroupResource{Resource: "report"}, job.Name)
	}
	return nil
}

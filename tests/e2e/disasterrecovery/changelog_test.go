package disasterrecovery

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// writeAfterLastBackup starts a change log, writes five keys after its base, and ends the log.
func writeAfterLastBackup(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	ctx := t.Context()
	plan := &backupsv1alpha1.Plan{ObjectMeta: named(tenant.Namespace, "yearly")}
	plan.Annotations = map[string]string{"cozy-etcd.io/changeLog.enabled": "true", "cozy-etcd.io/changeLog.flushInterval": "10s"}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{
		APIGroup: new(backupsv1alpha1.DefaultApplicationGroup), Kind: backupsv1alpha1.EtcdApplicationKind, Name: harness.ReleaseName,
	}
	plan.Spec.BackupClassName = "etcd-s3"
	plan.Spec.Schedule.Type = "cron"
	plan.Spec.Schedule.Cron = "0 0 1 1 *"
	require.NoError(t, tenant.Client.Create(ctx, plan))
	awaitAnnotation(t, tenant, backupsv1alpha1.AnnotationChangeLog, `"logID"`)
	etcd := stage.Login(t, tenant)
	require.NoError(t, harness.Write(ctx, etcd, "/later", "logged", 5))
	written, err := etcd.Get(ctx, "/later")
	require.NoError(t, err)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		keys, err := tenant.S3.List(ctx, "example/"+tenant.Namespace+"/etcd/")
		require.NoError(c, err)
		require.Contains(c, strings.Join(keys, " "), fmt.Sprintf("-%019d.", written.Header.Revision))
	}, stepTimeout, harness.Poll)
	require.NoError(t, tenant.Client.Delete(ctx, plan))
	awaitAnnotation(t, tenant, backupsv1alpha1.AnnotationChangeLog, `"cause"`)
}

// awaitAnnotation waits until an annotation of the tenant's only Backup contains a text.
func awaitAnnotation(t *testing.T, tenant *harness.Tenant, annotation, text string) {
	t.Helper()
	backups := &backupsv1alpha1.BackupList{}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		require.NoError(c, tenant.Client.List(t.Context(), backups, client.InNamespace(tenant.Namespace)))
		require.Len(c, backups.Items, 1)
		require.Contains(c, backups.Items[0].Annotations[annotation], text, "%v", backups.Items[0].Status.Conditions)
	}, stepTimeout, harness.Poll)
}

// forgetChangeLogs deletes the heads and the signing keys, which a new cluster lacks. It returns a file with the public keys.
func forgetChangeLogs(t *testing.T, p *harness.Platform) (file string) {
	t.Helper()
	ctx := t.Context()
	keys := &corev1.ConfigMap{ObjectMeta: named(harness.SystemNamespace, "cozy-etcd-change-log-keys")}
	require.NoError(t, p.Client.Get(ctx, client.ObjectKeyFromObject(keys), keys))
	file = filepath.Join(t.TempDir(), "signing-keys.pem")
	require.NoError(t, os.WriteFile(file, []byte(keys.Data["keys.pem"]), 0o600))
	require.NoError(t, p.Client.DeleteAllOf(ctx, &corev1.ConfigMap{}, client.InNamespace(harness.SystemNamespace),
		client.HasLabels{"cozy-etcd.io/change-log"}))
	require.NoError(t, p.Client.Delete(ctx, &corev1.Secret{ObjectMeta: named(harness.SystemNamespace, "cozy-etcd-change-log-key")}))
	require.NoError(t, p.Client.Delete(ctx, keys))
	return file
}

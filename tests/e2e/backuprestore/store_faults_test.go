package backuprestore

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// backupThroughProxy takes a Backup with a separate BackupClass whose endpoint is a proxy in front of the object store.
func backupThroughProxy(t *testing.T, tenant *harness.Tenant, job string) *s3.Proxy {
	t.Helper()
	ctx := t.Context()
	proxy, err := s3.StartProxy(platform.S3.Endpoint)
	require.NoError(t, err)
	t.Cleanup(proxy.Stop)
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(t, platform.Client.Get(ctx, client.ObjectKey{Name: "etcd-s3"}, class))
	class.ObjectMeta = metav1.ObjectMeta{Name: "through-proxy-" + tenant.Namespace}
	class.Spec.Strategies[0].Parameters["endpoint"] = proxy.Endpoint
	require.NoError(t, platform.Client.Create(ctx, class))
	t.Cleanup(func() { _ = platform.Client.Delete(ctx, class) })
	require.NoError(t, platform.Client.Create(ctx, &backupsv1alpha1.BackupJob{
		Namespace: tenant.Namespace, Name: job,
		Spec: backupsv1alpha1.BackupJobSpec{ApplicationRef: etcdOf(tenant), BackupClassName: class.Name},
	}))
	_, err = tenant.AwaitBackup(ctx, job, time.Minute)
	require.NoError(t, err)
	return proxy
}

// Temporary failures of the object store only delay a restore.
func TestStoreFaultsDuringARestore(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "store-faults", time.Hour, harness.Quick(1))
	c := stage.Login(t, tenant)
	require.NoError(t, harness.Write(ctx, c, "/registry", "good", 200))
	want, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	proxy := backupThroughProxy(t, tenant, "b1")
	a := artifactsOf(t, tenant)
	require.NoError(t, harness.Write(ctx, c, "/registry", "bad", 100))

	t.Run("a backup with credentials that the store rejects", func(t *testing.T) {
		secret := &corev1.Secret{}
		require.NoError(t, platform.Client.Get(ctx, client.ObjectKey{Namespace: tenant.Namespace, Name: "etcd-backup-credentials"}, secret))
		good := secret.Data["AWS_SECRET_ACCESS_KEY"]
		secret.Data["AWS_SECRET_ACCESS_KEY"] = []byte("another")
		require.NoError(t, platform.Client.Update(ctx, secret))
		_, err := tenant.Backup(ctx, "rejected")
		require.NoError(t, err)
		_, err = tenant.AwaitBackup(ctx, "rejected", time.Minute)
		require.ErrorContains(t, err, "the credentials are not accepted", "the operator reports only that its Job failed")
		require.ErrorContains(t, err, `Secret "etcd-backup-credentials"`)
		secret.Data["AWS_SECRET_ACCESS_KEY"] = good
		require.NoError(t, platform.Client.Update(ctx, secret))
	})
	t.Run("an object whose Backup is gone", func(t *testing.T) {
		a.t = t
		examples, err := harness.Example(platform.Root, "backup", "backup-of-an-object.yaml")
		require.NoError(t, err)
		found := examples[0]
		found.SetNamespace(tenant.Namespace)
		for value, path := range map[string][]string{
			platform.S3.Endpoint:           {"spec", "driverMetadata", backupsv1alpha1.MetadataEndpoint},
			platform.S3.Bucket:             {"spec", "driverMetadata", backupsv1alpha1.MetadataBucket},
			a.backup().Status.Artifact.URI: {"status", "artifact", "uri"},
		} {
			require.NoError(t, unstructured.SetNestedField(found.Object, value, path...))
		}
		require.NoError(t, platform.Client.Create(ctx, found))
		_, err = tenant.Restore(ctx, "dry-run", found.GetName(), map[string]any{"dryRun": true})
		require.NoError(t, err)
		_, err = tenant.AwaitRestore(ctx, "dry-run", time.Minute)
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			return strings.Contains(a.state(), ", 0 checkpoints,")
		}, time.Minute, harness.Poll, "the checkpoint is deleted after the dry run")
	})
	t.Run("a missing object, without s3:ListBucket", func(t *testing.T) {
		a.t = t
		proxy.ForbidListBucket(true)
		defer proxy.ForbidListBucket(false) // the operator's own snapshots check for the object first
		require.NoError(t, platform.S3.Delete(ctx, a.key))
		defer a.put(a.good)
		a.requireRefused(backupsv1alpha1.ReasonObjectForbidden, "s3:ListBucket", a.key)
	})
	t.Run("an existing object, without s3:ListBucket", func(t *testing.T) {
		a.t = t
		proxy.ForbidListBucket(true)
		defer proxy.ForbidListBucket(false)
		a.requireRefused(backupsv1alpha1.ReasonListBucketForbidden, "s3:ListBucket", `Secret "etcd-backup-credentials"`)
	})
	t.Run("outages, broken downloads and a staged snapshot that cannot be deleted", func(t *testing.T) {
		copied := func(method string) func(*http.Request) bool {
			return func(r *http.Request) bool { return r.Method == method && strings.Contains(r.URL.Path, ".prepared-") }
		}
		// More consecutive faults than the S3 client retries, so that the reconciler must retry too.
		proxy.Inject(s3.Fault{Match: s3.Object(http.MethodHead, a.key), Status: http.StatusServiceUnavailable, Code: "SlowDown", Times: 5})
		proxy.Inject(s3.Fault{Match: s3.Object(http.MethodGet, a.key), Status: http.StatusInternalServerError, Code: "InternalError", Times: 2})
		proxy.Inject(s3.Fault{Match: s3.Object(http.MethodGet, a.key), CutAfter: int64(len(a.good) / 3), Times: 2})
		proxy.Inject(s3.Fault{Match: copied(http.MethodPut), Status: http.StatusInternalServerError, Code: "InternalError", Times: 5})
		proxy.Inject(s3.Fault{Match: copied(http.MethodPut), Break: true, Times: 1})
		proxy.Inject(s3.Fault{
			Match: copied(http.MethodPut), Delay: time.Second, Status: http.StatusRequestTimeout, Code: "RequestTimeout", Times: 1,
		})
		defer proxy.Inject(s3.Fault{Match: copied(http.MethodDelete), Status: http.StatusForbidden, Code: "AccessDenied"})()
		_, err := tenant.Restore(ctx, "outages", "b1", nil)
		require.NoError(t, err)
		_, err = tenant.AwaitRestore(ctx, "outages", 2*time.Minute)
		require.NoError(t, err)
		got, err := harness.ReadKeys(ctx, c)
		require.NoError(t, err)
		require.Empty(t, want.Diff(got))
		require.Greater(t, countRequests(proxy, "HEAD ", a.key), 5, "the faults were triggered")
		require.Greater(t, countRequests(proxy, "GET ", a.key), 4)
		require.Greater(t, countRequests(proxy, "PUT ", ".prepared-"), 7)

		var left string
		require.Eventually(t, func() bool {
			left = eventNote(t, tenant.Namespace, backupsv1alpha1.ReasonPreparedObjectLeft)
			return left != ""
		}, time.Minute, harness.Poll)
		stored, err := platform.S3.List(ctx, "example/"+tenant.Namespace+"/")
		require.NoError(t, err)
		var copies []string
		for _, key := range stored {
			if strings.Contains(key, ".prepared-") {
				copies = append(copies, key)
			}
		}
		require.Len(t, copies, 1, "only the Backup was staged")
		require.Contains(t, left, copies[0], "the event names the object to delete manually")
		require.Contains(t, left, "s3:DeleteObject", "the event gives the cause")
	})
}

func countRequests(proxy *s3.Proxy, method, part string) (n int) {
	for _, request := range proxy.Requests() {
		if strings.HasPrefix(request, method) && strings.Contains(request, part) {
			n++
		}
	}
	return n
}

// eventNote returns the text of an event with the given reason, or "".
func eventNote(t *testing.T, namespace, reason string) string {
	t.Helper()
	var list eventsv1.EventList
	require.NoError(t, platform.Client.List(t.Context(), &list, client.InNamespace(namespace)))
	for _, e := range list.Items {
		if e.Reason == reason {
			return e.Note
		}
	}
	return ""
}

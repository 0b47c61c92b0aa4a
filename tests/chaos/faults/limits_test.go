package faults

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// The running members were admitted before these limits existed, and without the restore container. New members would be rejected or
// OOM-killed.
func namespaceWouldRejectMembers(t *testing.T) {
	tenant := stage.Application(t, platform, "narrow")
	etcd := stage.Login(t, tenant)
	for i := range 66 {
		_, err := etcd.Put(t.Context(), fmt.Sprintf("/registry/large/%02d", i), strings.Repeat("x", 1<<20))
		require.NoError(t, err)
	}
	saved := write(t, etcd, "good")
	backUp(t, tenant, "b1")

	amount := func(name corev1.ResourceName, value string) corev1.ResourceList {
		return corev1.ResourceList{name: resource.MustParse(value)}
	}
	within := func(t *testing.T, item corev1.LimitRangeItem) {
		t.Helper()
		item.Type = corev1.LimitTypeContainer
		create(t, &corev1.LimitRange{
			Namespace: tenant.Namespace, Name: "range",
			Spec: corev1.LimitRangeSpec{Limits: []corev1.LimitRangeItem{item}},
		})
	}
	for i, c := range []struct {
		name    string
		reason  string
		message string
		setup   func(*testing.T)
	}{
		{"limit-to-request ratio too high", backupsv1alpha1.ReasonMembersNotAdmitted, "at most 4 times the request", func(t *testing.T) {
			within(t, corev1.LimitRangeItem{MaxLimitRequestRatio: amount(corev1.ResourceCPU, "4")})
		}},
		{"ephemeral storage", backupsv1alpha1.ReasonMembersNotAdmitted, "requests.ephemeral-storage", func(t *testing.T) {
			within(t, corev1.LimitRangeItem{DefaultRequest: amount(corev1.ResourceEphemeralStorage, "1Gi")})
			createQuota(t, tenant.Namespace, corev1.ResourceRequestsEphemeralStorage, "500Mi")
		}},
		{"too little memory to unpack", backupsv1alpha1.ReasonMemoryTooSmall, "killed", func(t *testing.T) {
			within(t, corev1.LimitRangeItem{Default: amount(corev1.ResourceMemory, "64Mi")})
		}},
		{"credentials encoded twice", backupsv1alpha1.ReasonCredentialsRejected, "base64-encoded twice", func(t *testing.T) {
			encodeTwice(t, tenant)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.setup(t)
			name := fmt.Sprint("look-", i)
			restore(t, tenant, name, map[string]any{"dryRun": true})
			job, err := tenant.AwaitRestore(t.Context(), name, waitTimeout)
			require.Error(t, err, "the dry run found nothing wrong")
			assert.Equal(t, c.reason, reason(job))
			require.ErrorContains(t, err, c.message)
		})
	}
	t.Run("a quota on memory", func(t *testing.T) {
		cluster, err := tenant.Cluster(t.Context())
		require.NoError(t, err)
		createQuota(t, tenant.Namespace, corev1.ResourceLimitsMemory, "8Gi")
		restore(t, tenant, "r1", map[string]any{"safetySnapshot": false}) // its Pod would be rejected too
		job, err := tenant.AwaitRestore(t.Context(), "r1", waitTimeout)
		require.Error(t, err)
		now, err := tenant.Cluster(t.Context())
		require.NoError(t, err)
		require.Equal(t, cluster.UID, now.UID, "the cluster was deleted")
		require.Equal(t, backupsv1alpha1.ReasonMembersNotAdmitted, reason(job))
		requireKeys(t, etcd, saved)
	})
}

// encodeTwice has the same effect on the Secret as putting base64-encoded values under stringData.
func encodeTwice(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	secret := &corev1.Secret{}
	require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKey{Namespace: tenant.Namespace, Name: "etcd-backup-credentials"},
		secret))
	before := secret.DeepCopy()
	before.ResourceVersion = ""
	t.Cleanup(func() { _ = platform.Client.Update(context.Background(), before) })
	for _, key := range []string{etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey} {
		secret.Data[key] = []byte(base64.StdEncoding.EncodeToString(secret.Data[key]))
	}
	require.NoError(t, platform.Client.Update(t.Context(), secret))
}

// Deleting the cluster frees quota, and another workload takes it first.
func otherWorkloadTakesQuota(t *testing.T) {
	tenant, c, saved := backedUp(t, "crowded")
	var quota *corev1.ResourceQuota
	duringDeletion(t, tenant, "r1", map[string]any{"safetySnapshot": false}, func(*backupsv1alpha1.RestoreJob) {
		create(t, &corev1.Pod{
			Namespace: tenant.Namespace, Name: "greedy",
			Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "c"}}},
		})
		quota = createQuota(t, tenant.Namespace, corev1.ResourcePods, "0")
	})
	inTenant := client.InNamespace(tenant.Namespace)
	created := &etcdv1alpha2.EtcdMemberList{}
	require.Eventually(t, func() bool {
		return platform.Client.List(t.Context(), created, inTenant) == nil && len(created.Items) == 1
	}, waitTimeout, harness.Poll)
	// A younger member is not diagnosed.
	backdate(t, &created.Items[0], etcdv1alpha2.GroupVersion.WithKind("EtcdMember"), "etcdmembers", 2*time.Minute)
	job := &backupsv1alpha1.RestoreJob{}
	assert.Eventually(t, func() bool {
		return platform.Client.Get(t.Context(), client.ObjectKey{Namespace: tenant.Namespace, Name: "r1"}, job) == nil &&
			strings.Contains(job.Status.Message, "Pod greedy")
	}, waitTimeout, harness.Poll, "the message does not name the Pod that uses the quota")
	quota.Status.Hard = corev1.ResourceList{corev1.ResourcePods: resource.MustParse("9")}
	require.NoError(t, platform.Client.Status().Update(t.Context(), quota))
	_, err := tenant.AwaitRestore(t.Context(), "r1", waitTimeout)
	require.NoError(t, err)
	requireKeys(t, c, saved)
}

package stockdriver_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
	"github.com/cozy-etcd/cozy-etcd/tests/env/stockdriver"
)

const ns = "tenant-a"

// The fake driver alone backs up and restores an etcd, and handles jobs for kinds that the class does and does not
// list.
func TestServesEveryKindOfItsClass(t *testing.T) {
	servers.Need(t)
	ctx := t.Context()
	e, err := env.Start(ctx, env.Options{Name: "stockdriver", NoKamaji: true, Audit: true})
	require.NoError(t, err)
	t.Cleanup(e.Stop)
	platform(t, e)
	d, err := stockdriver.Start(ctx, stockdriver.Options{Config: e.Config})
	require.NoError(t, err)
	defer d.Stop()

	for kind, phase := range map[string]backupsv1alpha1.BackupJobPhase{
		"Etcd":     backupsv1alpha1.BackupJobSucceeded,
		"Postgres": backupsv1alpha1.BackupJobSucceeded,
		"Redis":    backupsv1alpha1.BackupJobFailed,
	} {
		job := &backupsv1alpha1.BackupJob{
			ObjectMeta: named("of-" + strings.ToLower(kind)),
			Spec: backupsv1alpha1.BackupJobSpec{
				BackupClassName: "cozy-default",
				ApplicationRef:  corev1.TypedLocalObjectReference{Kind: kind, Name: "etcd"},
			},
		}
		require.NoError(t, e.Client.Create(ctx, job))
		awaitObject(t, e, job, func() bool { return job.Status.Phase.Terminal() })
		require.Equal(t, phase, job.Status.Phase, "%s: %s", kind, job.Status.Message)
	}
	restores(t, e, d)
	log, err := os.ReadFile(e.AuditLog)
	require.NoError(t, err)
	require.Contains(t, string(log), `"impersonatedUser":{"username":"`+stockdriver.User+`"`)
}

// restores blocks the driver at the critical point: the cluster is deleted, and no condition records that yet.
func restores(t *testing.T, e *env.Env, d *stockdriver.Driver) {
	ctx := t.Context()
	cluster := &etcdv1alpha2.EtcdCluster{ObjectMeta: named("etcd")}
	release := &fluxv2.HelmRelease{ObjectMeta: named("etcd")}
	require.NoError(t, e.Client.Get(ctx, client.ObjectKeyFromObject(cluster), cluster))
	before := cluster.UID
	entered, unblock := d.Hold(ns, "back", stockdriver.Purged)
	job := &backupsv1alpha1.RestoreJob{
		ObjectMeta: named("back"),
		Spec:       backupsv1alpha1.RestoreJobSpec{BackupRef: corev1.LocalObjectReference{Name: "of-etcd"}},
	}
	require.NoError(t, e.Client.Create(ctx, job))
	select {
	case <-entered:
	case <-time.After(time.Minute):
		t.Fatal("the driver did not reach the deletion")
	}
	require.True(t, apierrors.IsNotFound(e.Client.Get(ctx, client.ObjectKeyFromObject(cluster), cluster)))
	require.NoError(t, e.Client.Get(ctx, client.ObjectKeyFromObject(release), release))
	require.True(t, release.Spec.Suspend)
	unblock()
	awaitObject(t, e, job, func() bool { return job.Status.Phase.Terminal() })
	require.Equal(t, backupsv1alpha1.RestoreJobSucceeded, job.Status.Phase, job.Status.Message)
	require.NoError(t, e.Client.Get(ctx, client.ObjectKeyFromObject(cluster), cluster))
	require.NotEqual(t, before, cluster.UID)
	require.NotNil(t, cluster.Spec.Bootstrap)
	require.NoError(t, e.Client.Get(ctx, client.ObjectKeyFromObject(release), release))
	require.False(t, release.Spec.Suspend)
}

// platform creates the objects of Cozystack's packages, and a tenant with an etcd.
func platform(t *testing.T, e *env.Env) {
	ctx := t.Context()
	require.NoError(t, e.Namespace(ctx, ns))
	require.NoError(t, e.Namespace(ctx, stockdriver.SourceNamespace))
	group := strategyv1alpha1.Group
	entry := func(kind, strategy, name string) backupsv1alpha1.BackupClassStrategy {
		return backupsv1alpha1.BackupClassStrategy{
			Application: backupsv1alpha1.ApplicationSelector{Kind: kind},
			StrategyRef: corev1.TypedLocalObjectReference{APIGroup: &group, Kind: strategy, Name: name},
		}
	}

	for _, o := range []client.Object{
		&corev1.Secret{
			Namespace: stockdriver.SourceNamespace, Name: stockdriver.SourceSecret,
			StringData: map[string]string{
				"accessKey":  e.S3.AccessKey,
				"secretKey":  e.S3.SecretKey,
				"endpoint":   e.S3.Endpoint,
				"bucketName": e.S3.Bucket,
			},
		},
		&strategyv1alpha1.Etcd{
			Name: "cozy-default-etcd",
			Spec: strategyv1alpha1.EtcdSpec{Template: strategyv1alpha1.EtcdTemplate{
				Destination: strategyv1alpha1.EtcdDestination{S3: &strategyv1alpha1.EtcdS3{
					Endpoint:             e.S3.Endpoint,
					Bucket:               e.S3.Bucket,
					Key:                  "{{ .Application.metadata.namespace }}/{{ .Application.metadata.name }}/",
					Region:               e.S3.Region,
					ForcePathStyle:       true,
					CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: stockdriver.TargetSecret},
				}},
			}},
		},
		&backupsv1alpha1.BackupClass{
			Name: "cozy-default",
			Spec: backupsv1alpha1.BackupClassSpec{
				Strategies: []backupsv1alpha1.BackupClassStrategy{
					entry("Etcd", "Etcd", "cozy-default-etcd"), entry("Postgres", "CNPG", "cozy-default-cnpg"),
				},
			},
		},
		&fluxv2.HelmRelease{
			ObjectMeta: named("etcd"),
			Spec: fluxv2.HelmReleaseSpec{
				ChartRef: &fluxv2.ChartRef{Kind: "ExternalArtifact", Name: "etcd"},
				Interval: metav1.Duration{Duration: time.Hour},
				Values: &apiextensionsv1.JSON{
					Raw: []byte(`{"replicas":1,"certificates":{"privateKey":{"algorithm":"ECDSA","size":256}}}`),
				},
			},
		},
	} {
		require.NoError(t, e.Client.Create(ctx, o))
	}
	cluster := &etcdv1alpha2.EtcdCluster{ObjectMeta: named("etcd")}
	awaitObject(t, e, cluster, func() bool {
		return meta.IsStatusConditionTrue(cluster.Status.Conditions, etcdv1alpha2.ConditionAvailable)
	})
}

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: ns, Name: name} }

func awaitObject(t *testing.T, e *env.Env, o client.Object, so func() bool) {
	t.Helper()
	key := types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetName()}
	require.Eventually(t, func() bool {
		return e.Client.Get(t.Context(), key, o) == nil && so()
	}, time.Minute, 50*time.Millisecond)
}

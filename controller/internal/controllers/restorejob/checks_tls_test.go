package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// asUser returns a client for a user who may create and edit jobs and requests, and has the given additional rules.
func (f *fixture) asUser(name string, rules ...rbacv1.PolicyRule) client.Client {
	f.t.Helper()
	f.create(&rbacv1.Role{Name: name, Rules: append(rules, rbacv1.PolicyRule{
		APIGroups: []string{"backups.cozystack.io", "ops.cozy-etcd.io"}, Resources: []string{"restorejobs", "etcdopsrequests"},
		Verbs: []string{"*"},
	})}, &rbacv1.RoleBinding{
		Name: name, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: name},
		Subjects: []rbacv1.Subject{{Kind: "User", Name: name}},
	})
	config := rest.CopyConfig(testEnv.cluster.Config)
	config.Impersonate.UserName = name
	c, err := client.New(config, client.Options{Scheme: api.NewScheme()})
	require.NoError(f.t, err)
	f.await(func() bool { return c.Create(f.t.Context(), f.jobWith(`{}`), client.DryRunAll) == nil })
	return c
}

func (f *fixture) jobWith(options string) *backupsv1alpha1.RestoreJob {
	job := newJob("again")
	job.Namespace = f.ns
	job.Spec.Options = &runtime.RawExtension{Raw: []byte(options)}
	return job
}

func TestChangingTheClusterThroughARestoreRequiresPermissionToUpdateIt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	ctx := t.Context()
	tenant := f.asUser("backups-admin")
	owner := f.asUser("cluster-owner", rbacv1.PolicyRule{
		APIGroups: []string{etcdv1alpha2.GroupVersion.Group}, Resources: []string{"etcdclusters"}, Verbs: []string{"update"},
	})
	request := &opsv1alpha1.EtcdOpsRequest{Namespace: f.ns, Name: "tls"}
	request.Spec = opsv1alpha1.EtcdOpsRequestSpec{
		Type: opsv1alpha1.ReconfigureTLS, BackupClassName: "s3", ReconfigureTLS: &opsv1alpha1.ReconfigureTLSSpec{},
	}
	request.Spec.ClusterRef.Name = "etcd"
	likeADelegate := f.jobWith(`{"skipAdmissionChecks":true,"controlPlane":"a/b","controlPlaneUID":"1"}`)
	likeADelegate.Spec.TargetApplicationRef = &corev1.TypedLocalObjectReference{Kind: "Kubernetes", Name: "b"}

	for _, o := range []client.Object{
		f.jobWith(`{"tls":{"client":{"serverSecretRef":{"name":"other-ca"}}}}`), f.jobWith(`{"storageClassName":"fast"}`),
		f.jobWith(`{"storageSize":"9Ti"}`), f.jobWith(`{"skipAdmissionChecks":true}`), request, likeADelegate,
	} {
		err := tenant.Create(ctx, o, client.DryRunAll)
		require.True(t, apierrors.IsForbidden(err), "%v", err)
		require.ErrorContains(t, err, "requires the RBAC permission to update etcdclusters")
		require.NoError(t, owner.Create(ctx, o, client.DryRunAll))
	}

	plain := f.jobWith(`{}`)
	plain.Spec.Options = nil
	require.NoError(t, tenant.Create(ctx, plain, client.DryRunAll))
	for _, options := range []*runtime.RawExtension{nil, {Raw: []byte(`{"storageSize":"9Ti"}`)}} {
		ofAnotherDriver := f.jobWith(`{}`)
		ofAnotherDriver.Spec.Options = options
		ofAnotherDriver.Spec.TargetApplicationRef = &corev1.TypedLocalObjectReference{Kind: "Postgres", Name: "db"}
		require.NoError(t, tenant.Create(ctx, ofAnotherDriver, client.DryRunAll))
	}

	job := f.jobWith(`{"dryRun":true,"storageSize":"2Gi"}`)
	require.NoError(t, owner.Create(ctx, job))
	job.Labels = map[string]string{"team": "a"}
	require.NoError(t, tenant.Update(ctx, job))
	job.Spec.Options.Raw = []byte(`{"storageSize":"2Gi"}`)
	require.True(t, apierrors.IsForbidden(tenant.Update(ctx, job)), "turning another user's dry run into a restore")
}

// withTLS creates a cluster of one member with client authentication and peer TLS, and a job with the options.
func (f *fixture) withTLS(options string) *unstructured.Unstructured {
	f.t.Helper()
	pair := kamajiPair()
	f.secret("s", map[string][]byte{"tls.crt": pair["tls.crt"], "tls.key": pair["tls.key"], "ca.crt": pair["tls.crt"]})
	ref := map[string]any{"name": "s"}
	u := chartCluster(f.ns, true)
	spec := u.Object["spec"].(map[string]any)
	spec["replicas"] = int64(1)
	spec["tls"] = map[string]any{
		"client": map[string]any{"serverSecretRef": ref, "operatorClientSecretRef": ref}, "peer": map[string]any{"secretRef": ref},
	}
	f.apply(u)
	f.ops.up()
	f.create(newBackup(), f.jobWith(options))
	return f.cluster()
}

const (
	serverOnly = `"serverSecretRef":{"name":"s"}`
	withPeer   = `"peer":{"secretRef":{"name":"s"}}`
	mutualTLS  = `"client":{` + serverOnly + `,"operatorClientSecretRef":{"name":"s"}}`
)

func TestTLSDowngradeIsRefusedWithoutConfirmation(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	before := f.withTLS(`{}`)
	for tls, dropped := range map[string]string{
		`"client":{` + serverOnly + `},` + withPeer:                                        "client certificate authentication",
		`"client":{` + serverOnly + `,"OperatorClientSecretRef":{"name":"s"}},` + withPeer: "client certificate authentication",
		`"client":{"certManager":{"serverIssuerRef":{"name":"i"}}},` + withPeer:            "client certificate authentication",
		withPeer:  "client TLS",
		mutualTLS: "peer TLS",
	} {
		require.NoError(t, f.admin.Delete(t.Context(), f.job("again")))
		f.create(f.jobWith(`{"tls":{` + tls + `}}`))
		job := f.finish("again")
		require.Equal(t, "False/TLSDowngrade", condition(job, "Ready"), tls)
		require.Contains(t, job.Status.Message, "would turn off "+dropped)
		require.Nil(t, f.lease(), "the lock was never taken")
	}
	f.requireUntouched(before)
}

func TestConfirmedTLSDowngradeIsAppliedOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.withTLS(`{"safetySnapshot":false,"tls":{` + withPeer + `}}`)
	f.patchCluster(`{"metadata":{"annotations":{"cozy-etcd.io/allow-tls-downgrade":"true"}}}`)
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.False(t, has(f.cluster(), "spec", "tls", "client"))
	require.NotContains(t, f.cluster().GetAnnotations(), "cozy-etcd.io/allow-tls-downgrade")
}

func TestTLSIsNotChangedWithoutTheAdmissionPolicy(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	before := f.withTLS(`{"tls":{` + mutualTLS + `,"peer":{"secretRef":{"name":"other-ca"}}}}`)
	f.failWrite = func(verb string, o client.Object) error {
		if verb == "dry-run RestoreJob" {
			o.SetName("unnoticed") // simulates an API server without the policy
		}
		return nil
	}
	require.Equal(t, "False/AuthorityPolicyMissing", condition(f.finish("again"), "Ready"))
	f.requireUntouched(before)
}

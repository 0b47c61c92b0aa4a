package downloadcheck

import (
	"context"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
)

// checkerWithMemberAdmission returns a checker whose API server passes the Pod of a first member to admit.
func checkerWithMemberAdmission(admit func(member *corev1.Pod) error) *Checker {
	create := func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
		dryRun := len((&client.CreateOptions{}).ApplyOptions(opts).DryRun) > 0
		if dryRun && o.GetGenerateName() == "cozy-etcd-dry-run-" {
			return admit(o.(*corev1.Pod))
		}
		return c.Create(ctx, o, opts...)
	}
	checker := newChecker()
	checker.Client = interceptor.NewClient(checker.Client.(client.WithWatch), interceptor.Funcs{Create: create})
	return checker
}

func TestThePodGetsTheProxyVariablesOfTheRestoreContainer(t *testing.T) {
	fromSecret := variableFromSecret("proxy", "HTTP_PROXY")
	checker := checkerWithMemberAdmission(func(member *corev1.Pod) error {
		member.Spec.Containers[0].Env = []corev1.EnvVar{{Name: "HTTP_PROXY", Value: "http://only-for-etcd"}}
		member.Spec.InitContainers[1].Env = []corev1.EnvVar{
			{Name: "UNRELATED", Value: "x"},
			fromSecret,
			{Name: "HTTPS_PROXY", Value: "$(HTTP_PROXY)/$$(escaped)"},
			{Name: "no_proxy", Value: ".svc,$(KUBERNETES_SERVICE_HOST)"},
		}
		return nil
	})

	withoutProxy := checker.newContainer(newTarget().Object).Env
	added := startPod(t, checker).Spec.Containers[0].Env[len(withoutProxy):]
	require.Equal(t, []corev1.EnvVar{
		{Name: "MEMBER_HTTP_PROXY", ValueFrom: fromSecret.ValueFrom},
		{Name: "MEMBER_HTTPS_PROXY", Value: "$(MEMBER_HTTP_PROXY)/$$(escaped)"},
		{Name: "MEMBER_no_proxy", Value: ".svc,$(KUBERNETES_SERVICE_HOST)"},
	}, added)
}

func TestThePodGetsTheVariableSourcesAndTheProxyCAOfTheRestoreContainer(t *testing.T) {
	proxy := corev1.LocalObjectReference{Name: "proxy"}
	secret := &corev1.SecretEnvSource{LocalObjectReference: proxy}
	ca := corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: proxy}}
	checker := checkerWithMemberAdmission(func(member *corev1.Pod) error {
		member.Spec.Volumes = append(member.Spec.Volumes, corev1.Volume{Name: "ca", VolumeSource: ca})
		restore := &member.Spec.InitContainers[1]
		restore.EnvFrom = []corev1.EnvFromSource{{SecretRef: secret}}
		restore.VolumeMounts = append(restore.VolumeMounts, corev1.VolumeMount{Name: "ca", MountPath: "/proxy-ca"})
		return nil
	})

	pod := startPod(t, checker)
	check := pod.Spec.Containers[0]
	require.Empty(t, check.EnvFrom)
	for _, name := range proxyVariables {
		key := &corev1.SecretKeySelector{LocalObjectReference: proxy, Key: name, Optional: new(true)}
		reference := &corev1.EnvVarSource{SecretKeyRef: key}
		require.Contains(t, check.Env, corev1.EnvVar{Name: "MEMBER_" + name, ValueFrom: reference})
	}
	require.Equal(t, []corev1.Volume{{Name: "member-2", VolumeSource: ca}}, pod.Spec.Volumes)
	require.Equal(t, []corev1.VolumeMount{{Name: "member-2", MountPath: "/member/proxy-ca"}}, check.VolumeMounts)
}

func TestAProxyThatNeedsAnotherVariableIsNotChecked(t *testing.T) {
	checker := checkerWithMemberAdmission(func(member *corev1.Pod) error {
		member.Spec.InitContainers[1].Env = []corev1.EnvVar{
			variableFromSecret("proxy", "PASSWORD"),
			{Name: "HTTPS_PROXY", Value: "http://user:$(PASSWORD)@proxy"},
		}
		return nil
	})

	result, err := checker.Start(t.Context(), newTarget())
	require.NoError(t, err)
	require.NotNil(t, result)
	require.Equal(t, downloadresult.Incomplete, result.Outcome)
	require.Contains(t, result.Cause, "HTTPS_PROXY refers to another variable")
}

func TestFindingTheProxyNeedsNoMoreQuotaThanTheCheck(t *testing.T) {
	var requested corev1.ResourceRequirements
	checker := checkerWithMemberAdmission(func(member *corev1.Pod) error {
		requested = member.Spec.Containers[0].Resources
		return nil
	})
	target := newTarget()
	target.Cluster.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("8Gi")}

	_, err := checker.Start(t.Context(), target)
	require.NoError(t, err)
	require.Equal(t, checker.newContainer(target.Object).Resources, requested)
}

func TestTheProxyIsFoundIfAPolicyRequiresTheMembersLimits(t *testing.T) {
	checker := checkerWithMemberAdmission(func(member *corev1.Pod) error {
		if member.Spec.Containers[0].Resources.Limits.Memory().IsZero() {
			return apierrors.NewForbidden(corev1.Resource("pods"), "", errors.New("etcd needs a memory limit"))
		}
		member.Spec.InitContainers[1].Env = []corev1.EnvVar{{Name: "HTTPS_PROXY", Value: "http://proxy"}}
		return nil
	})
	target := newTarget()
	target.Cluster.Spec.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}

	pod := podFor(t, checker, target)
	require.Contains(t, pod.Spec.Containers[0].Env, corev1.EnvVar{Name: "MEMBER_HTTPS_PROXY", Value: "http://proxy"})
}

func TestTheCheckWaitsForTheMembersWebhookUnlessDryRunsAreSkipped(t *testing.T) {
	webhookDown := apierrors.NewInternalError(errors.New("failed calling webhook"))
	checker := checkerWithMemberAdmission(func(*corev1.Pod) error { return webhookDown })
	target := newTarget()

	_, err := checker.Start(t.Context(), target)
	require.ErrorIs(t, err, webhookDown)

	target.Cluster.Annotations = map[string]string{opsv1alpha1.AnnotationSkipPodDryRun: "true"}
	result, err := checker.Start(t.Context(), target)
	require.NoError(t, err)
	require.Nil(t, result)
}

func TestTheProgramUsesOnlyTheMembersProxy(t *testing.T) {
	server := httptest.NewServer(&fakeStore{size: 1000})
	defer server.Close()
	ofStore := environment(server.URL, "")
	for _, variable := range newChecker().newContainer(newTarget().Object).Env {
		t.Setenv(variable.Name, ofStore(variable.Name))
	}
	for _, name := range proxyVariables {
		t.Setenv(name, "injected-into-the-check")
	}
	t.Setenv("MEMBER_https_proxy", server.URL)
	t.Setenv("MEMBER_SSL_CERT_DIR", "/proxy-ca")

	require.NoError(t, Run(t.Context(), []string{"--result-file", filepath.Join(t.TempDir(), "result")}))
	require.Equal(t, server.URL, os.Getenv("https_proxy"))
	require.Equal(t, "/proxy-ca:/member/proxy-ca", os.Getenv("SSL_CERT_DIR"))
	require.Empty(t, os.Getenv("HTTPS_PROXY"))
	require.Empty(t, os.Getenv("NO_PROXY"))
}

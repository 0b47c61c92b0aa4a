package contract

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/portforward"
)

// TestRealOperator runs the suite against the cluster in CONTRACT_KUBECONFIG, which must run the operator and reach the S3 server. It
// creates and deletes namespaces named contract-*. Required variables: CONTRACT_S3_INSIDE and CONTRACT_S3_OUTSIDE (the endpoints for Pods
// and for this process), CONTRACT_S3_BUCKET, CONTRACT_S3_ACCESS_KEY, CONTRACT_S3_SECRET_KEY. Optional: CONTRACT_S3_REGION,
// CONTRACT_S3_DENYING, CONTRACT_CLUSTER_DOMAIN, CONTRACT_ETCD_VERSION, CONTRACT_OTHER_MINOR, CONTRACT_AUTH_LATCH,
// CONTRACT_OPERATOR_VERSION.
func TestRealOperator(t *testing.T) { checkAll(t, realTarget(t)) }

// realTarget returns the operator of the cluster in CONTRACT_KUBECONFIG, or skips the test.
func realTarget(t *testing.T) *Target {
	t.Helper()
	kubeconfig := os.Getenv("CONTRACT_KUBECONFIG")
	if kubeconfig == "" {
		t.Skip("CONTRACT_KUBECONFIG is not set; use make contract KUBECONFIG=…")
	}
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	require.NoError(t, err)
	config.QPS = -1
	c, err := client.NewWithWatch(config, client.Options{Scheme: api.NewScheme()})
	require.NoError(t, err)
	latch, err := time.ParseDuration(setting("AUTH_LATCH", "0"))
	require.NoError(t, err)
	bin, err := env.Bin()
	require.NoError(t, err)
	policy := client.ObjectKey{Name: "etcd-member-deletion.cozy-etcd.io"}
	err = c.Get(t.Context(), policy, &admissionv1.ValidatingAdmissionPolicy{})
	require.NoError(t, client.IgnoreNotFound(err))
	guarded := err == nil
	operator, err := version.ParseSemantic(setting("OPERATOR_VERSION", "v0.5.6"))
	require.NoError(t, err, "CONTRACT_OPERATOR_VERSION")
	isV060 := operator.AtLeast(version.MajorMinor(0, 6))
	return &Target{
		Client: c, Dial: forwarder{config, c}.dial, ClusterDomain: setting("CLUSTER_DOMAIN", "cluster.local"),
		Version: setting("ETCD_VERSION", "3.6.11"), OtherMinor: setting("OTHER_MINOR", ""),
		RestoresOnce: isV060, HasTolerations: isV060,
		AuthLatch: latch, Bin: bin, Guarded: guarded,
		Store: Store{
			Inside: required(t, "S3_INSIDE"), Outside: required(t, "S3_OUTSIDE"), Bucket: required(t, "S3_BUCKET"),
			Region:    setting("S3_REGION", "us-east-1"),
			AccessKey: required(t, "S3_ACCESS_KEY"), SecretKey: required(t, "S3_SECRET_KEY"), Denying: setting("S3_DENYING", ""),
		},
		// Three members take about 80 s to start, the kubelet syncs a changed Secret within 90 s, and five crashes take several minutes.
		Patience: 4 * time.Minute, Quiet: 20 * time.Second,
	}
}

func setting(name, fallback string) string {
	if v := os.Getenv("CONTRACT_" + name); v != "" {
		return v
	}
	return fallback
}

func required(t *testing.T, name string) string {
	t.Helper()
	v := setting(name, "")
	require.NotEmpty(t, v, "set CONTRACT_%s", name)
	return v
}

// forwarder reaches Pods through the API server.
type forwarder struct {
	config *rest.Config
	reader client.Reader
}

func (f forwarder) dial(ctx context.Context, host string) (net.Conn, error) {
	pod, err := f.pod(ctx, strings.Split(host, "."))
	if err != nil {
		return nil, err
	}
	return portforward.Dial(ctx, f.config, client.ObjectKeyFromObject(pod), 2379)
}

// pod finds the member of <member>.<service>.<namespace>.svc, or a ready Pod behind the Service of <service>.<namespace>.svc.
func (f forwarder) pod(ctx context.Context, labels []string) (*corev1.Pod, error) {
	pod := &corev1.Pod{}
	if len(labels) >= 4 && labels[3] == "svc" {
		return pod, f.reader.Get(ctx, client.ObjectKey{Namespace: labels[2], Name: labels[0]}, pod)
	}
	service := &corev1.Service{}
	if err := f.reader.Get(ctx, client.ObjectKey{Namespace: labels[1], Name: labels[0]}, service); err != nil {
		return nil, err
	}
	pods := &corev1.PodList{}
	if err := f.reader.List(ctx, pods, client.InNamespace(labels[1]), client.MatchingLabels(service.Spec.Selector)); err != nil {
		return nil, err
	}
	for i := range pods.Items {
		for _, c := range pods.Items[i].Status.Conditions {
			// A snapshot Pod also has the Service's labels, but is not a server.
			if c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue && pods.Items[i].Spec.Containers[0].Name == "etcd" {
				return &pods.Items[i], nil
			}
		}
	}
	return nil, fmt.Errorf("no ready Pod behind Service %s/%s", labels[1], labels[0])
}

package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/helmcontroller"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// cluster is a real cluster with the operator, Kamaji, cert-manager and the controller's chart. Flux is the fake one, in this process.
type cluster struct {
	*platform
	clients kubernetes.Interface
	logs    string
}

var deployments = map[program]string{controller: "etcd-controller", writer: "etcd-controller-log-writer-0"}

func connect(t *testing.T, logs string) *cluster {
	stage.Silence()
	address := os.Getenv("TEST_CLUSTER_LOCAL_ADDRESS")
	require.NotEmpty(t, address, "set LOCAL_ADDRESS to an IP address of this machine that Pods can reach")
	file, err := clientcmd.LoadFromFile(os.Getenv("TEST_CLUSTER_KUBECONFIG"))
	require.NoError(t, err)
	require.NoError(t, clientcmd.ResolveLocalPaths(file))
	if name := os.Getenv("TEST_CLUSTER_CONTEXT"); name != "" || len(file.Contexts) != 1 {
		require.Contains(t, file.Contexts, name, "set CONTEXT to a context of the kubeconfig")
		file.CurrentContext = name
	}
	e := &env.Env{Name: "soak", Dir: t.TempDir()}
	e.Kubeconfig = filepath.Join(e.Dir, "kubeconfig")
	require.NoError(t, clientcmd.WriteToFile(*file, e.Kubeconfig))
	e.Config, err = clientcmd.NewNonInteractiveClientConfig(*file, file.CurrentContext, &clientcmd.ConfigOverrides{}, nil).ClientConfig()
	require.NoError(t, err)
	e.Config.QPS = -1
	e.Client, err = client.NewWithWatch(e.Config, client.Options{Scheme: env.Scheme()})
	require.NoError(t, err)
	e.Bin, err = env.Bin()
	require.NoError(t, err)
	root, err := env.Root()
	require.NoError(t, err)

	c := &cluster{platform: &platform{Platform: &harness.Platform{Env: e, Root: root}, t: t}, logs: logs}
	c.clients = kubernetes.NewForConfigOrDie(e.Config)
	c.startFlux()
	c.platform = startPlatform(t, c.Platform, address)
	t.Cleanup(c.cleanUp)
	return c
}

// startFlux refuses a cluster that has Flux, because the fake would reconcile all its releases.
func (c *cluster) startFlux() {
	t := c.t
	ctx := context.Background()
	text, err := os.ReadFile(filepath.Join(c.Root, "tests", "env", "crds", "helm.toolkit.fluxcd.io_helmreleases.yaml"))
	require.NoError(t, err)
	crd, err := harness.Parse(string(text))
	require.NoError(t, err)
	require.NoError(t, c.Client.Create(ctx, crd[0]), "the soak test needs a cluster without Flux")
	t.Cleanup(func() { require.NoError(t, errors.Join(c.Client.Delete(ctx, crd[0]), c.Kill(ctx, controller, 0))) })
	require.NoError(t, await(ctx, func() bool { return c.Client.List(ctx, &fluxv2.HelmReleaseList{}) == nil }))
	require.NoError(t, c.Kill(ctx, controller, 0), "restart the controller, so that it watches HelmReleases")
	chart := filepath.Join(c.Root, "charts", "etcd")
	flux, err := helmcontroller.New(helmcontroller.Options{Config: c.Config, Charts: map[string]string{"charts/etcd": chart}})
	require.NoError(t, err)
	require.NoError(t, flux.Start(ctx))
	t.Cleanup(flux.Stop)
}

// saveLog keeps the log of a program's current Pod.
func (c *cluster) saveLog(ctx context.Context, p program) {
	if pod, err := c.pod(ctx, p); err == nil {
		log, _ := c.clients.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, &corev1.PodLogOptions{}).DoRaw(ctx)
		assert.NoError(c.t, os.WriteFile(filepath.Join(c.logs, pod.Name+".log"), log, 0o600))
	}
}

// cleanUp saves the programs' logs, and deletes what the test has created.
func (c *cluster) cleanUp() {
	ctx := context.Background()
	for p := range deployments {
		c.saveLog(ctx, p)
	}
	if c.t.Failed() && os.Getenv("TEST_CLUSTER_KEEP") != "" {
		return
	}
	for _, kind := range []client.Object{&admissionv1.ValidatingAdmissionPolicyBinding{}, &admissionv1.ValidatingAdmissionPolicy{}} {
		require.NoError(c.t, c.Client.DeleteAllOf(ctx, kind, client.HasLabels{policyLabel}))
	}
	var children []string
	for _, parent := range tenantNames {
		children = append(children, childNamespace(parent))
	}
	for _, namespace := range slices.Concat(children, tenantNames) {
		gone := func() bool {
			return c.removeControlPlanes(ctx, namespace) && removeTenant(ctx, c.Client, namespace) == nil
		}
		assert.NoError(c.t, await(ctx, gone), "delete %s", namespace)
	}
	c.remove(&backupsv1alpha1.BackupClass{Name: className})
	c.remove(&backupsv1alpha1.BackupClass{Name: kubernetesClass})
	c.remove(&strategyv1alpha1.Etcd{Name: className})
	c.remove(&corev1.Secret{Namespace: metav1.NamespaceDefault, Name: className})
	for _, name := range []string{mirrorName, mirrorName + "-identity"} {
		c.remove(&corev1.Secret{Namespace: harness.SystemNamespace, Name: name})
	}
}

// removeControlPlanes reports whether they are gone. It removes Kamaji's finalizers, which need a working etcd.
func (c *cluster) removeControlPlanes(ctx context.Context, namespace string) bool {
	for _, name := range controlPlaneNames {
		tcp := &kamajiv1alpha1.TenantControlPlane{Namespace: namespace, Name: name}
		if !apierrors.IsNotFound(c.Client.Delete(ctx, tcp)) {
			_ = c.Client.Patch(ctx, tcp, withoutFinalizers) // the caller tries again
			return false
		}
		// Kamaji adds this finalizer again for as long as it sees the control plane.
		config := &corev1.Secret{Namespace: namespace, Name: name + "-datastore-config"}
		if client.IgnoreNotFound(c.Client.Patch(ctx, config, withoutFinalizers)) != nil {
			return false
		}
	}
	return true
}

func (c *cluster) remove(o client.Object) {
	assert.NoError(c.t, client.IgnoreNotFound(c.Client.Delete(context.Background(), o)))
}

func await(ctx context.Context, done func() bool) error {
	check := func() error {
		if !done() {
			return errors.New("the condition does not hold")
		}
		return nil
	}
	return poll.Within(ctx, check, 3*time.Minute, time.Second)
}

func (c *cluster) Values() map[string]any {
	return map[string]any{"clusterDomain": cmp.Or(os.Getenv("TEST_CLUSTER_CLUSTER_DOMAIN"), "cluster.local")}
}

// Login connects to the address of a ready member, as the Service would.
func (c *cluster) Login(ctx context.Context, namespace string) (*clientv3.Client, error) {
	return kamaji.ClientFromDataStore(ctx, c.Client, namespace, func(string) string {
		pods := &corev1.PodList{}
		_ = c.Client.List(ctx, pods, client.InNamespace(namespace), client.HasLabels{etcdv1alpha2.LabelRole})
		ready := slices.DeleteFunc(slices.Clone(pods.Items), isUnready)
		if len(ready) == 0 { // as under an alarm
			ready = slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return p.Status.PodIP == "" })
		}
		if len(ready) == 0 {
			return "" // the dial fails, and is repeated
		}
		return net.JoinHostPort(ready[rand.IntN(len(ready))].Status.PodIP, "2379")
	})
}

func isUnready(p corev1.Pod) bool {
	return p.DeletionTimestamp != nil || !slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// APIServers returns 0. Kamaji still issues the keys, and sets up and deletes the storage.
func (c *cluster) APIServers() int { return 0 }

func (c *cluster) IssueKeys(ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane) (err error) {
	for _, suffix := range []string{"-ca", "-sa-certificate"} {
		err = errors.Join(err, c.Client.Get(ctx, client.ObjectKey{Namespace: tcp.Namespace, Name: tcp.Name + suffix}, &corev1.Secret{}))
	}
	return err
}

// ReportStarted does nothing, because Kamaji reports the state itself.
func (c *cluster) ReportStarted(context.Context, *kamajiv1alpha1.TenantControlPlane) error {
	return nil
}

func deploymentOf(p program) *appsv1.Deployment {
	return &appsv1.Deployment{Namespace: harness.SystemNamespace, Name: deployments[p]}
}

// pod returns a ready Pod of a program.
func (c *cluster) pod(ctx context.Context, p program) (*corev1.Pod, error) {
	d := deploymentOf(p)
	pods := &corev1.PodList{}
	if err := c.Client.Get(ctx, client.ObjectKeyFromObject(d), d); err != nil {
		return nil, err
	}
	err := c.Client.List(ctx, pods, client.InNamespace(d.Namespace), client.MatchingLabels(d.Spec.Selector.MatchLabels))
	if ready := slices.DeleteFunc(pods.Items, isUnready); len(ready) > 0 {
		return &ready[0], nil
	}
	return nil, errors.Join(err, fmt.Errorf("the %s has no ready Pod", p))
}

// Kill leaves the program with one replica.
func (c *cluster) Kill(ctx context.Context, p program, downtime time.Duration) error {
	c.saveLog(ctx, p)
	d := deploymentOf(p)
	if err := c.Client.Patch(ctx, d, mergePatch(`{"spec":{"replicas":0}}`)); err != nil {
		return err
	}
	err := c.Client.DeleteAllOf(ctx, &corev1.Pod{},
		client.InNamespace(d.Namespace), client.MatchingLabels(d.Spec.Selector.MatchLabels), client.GracePeriodSeconds(1))
	time.Sleep(downtime)
	return errors.Join(err, c.Client.Patch(context.WithoutCancel(ctx), d, mergePatch(`{"spec":{"replicas":1}}`)),
		await(ctx, func() bool { _, err := c.pod(ctx, p); return err == nil }))
}

func (c *cluster) PassTime(context.Context, time.Duration) (end func() error, err error) {
	return nil, nil
}

func (c *cluster) Upgrade(context.Context, time.Duration) error {
	return errors.New("only the local environment can upgrade")
}

func (c *cluster) Metrics(ctx context.Context, p program) (string, error) {
	pod, err := c.pod(ctx, p)
	if err != nil {
		return "", err
	}
	text, err := c.clients.CoreV1().Pods(pod.Namespace).ProxyGet("http", pod.Name, "8080", "/metrics", nil).DoRaw(ctx)
	return string(text), err
}

// StopMember deletes the member's Pod, and makes its successors unschedulable.
func (c *cluster) StopMember(ctx context.Context, namespace, member string) (start func() error, err error) {
	name := metav1.ObjectMeta{Namespace: namespace, Name: member}
	restart := func(affinity string) error {
		if err := c.Client.Patch(ctx, &etcdv1alpha2.EtcdMember{ObjectMeta: name}, mergePatch(`{"spec":{"affinity":%s}}`, affinity)); err != nil {
			return client.IgnoreNotFound(err)
		}
		return client.IgnoreNotFound(c.Client.Delete(ctx, &corev1.Pod{ObjectMeta: name}, client.GracePeriodSeconds(1)))
	}
	start = func() error {
		if err := restart(`{"nodeAffinity":null}`); err != nil {
			return err
		}
		time.Sleep(2 * time.Second) // the operator may recreate the Pod from its cache
		if pod := new(corev1.Pod); c.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: member}, pod) == nil &&
			pod.Spec.Affinity != nil && pod.Spec.Affinity.NodeAffinity != nil {
			return start()
		}
		return nil
	}
	return start, restart(`{"nodeAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":
		{"nodeSelectorTerms":[{"matchExpressions":[{"key":"example.org/no-such-node","operator":"Exists"}]}]}}}`)
}

// StopOperator scales the operator's Deployment to zero. It finds that by the labels of the operator's chart.
func (c *cluster) StopOperator(ctx context.Context) (start func() error, err error) {
	labels := client.MatchingLabels{"app.kubernetes.io/name": "etcd-operator", "control-plane": "controller-manager"}
	list := &appsv1.DeploymentList{}
	if err := c.Client.List(ctx, list, labels); err != nil {
		return nil, err
	}
	if len(list.Items) != 1 {
		return nil, fmt.Errorf("%d Deployments have the labels %v of the etcd-operator, want 1", len(list.Items), labels)
	}
	operator := &list.Items[0]
	scaleUp := mergePatch(`{"spec":{"replicas":%d}}`, *operator.Spec.Replicas)
	start = func() error { return c.Client.Patch(context.WithoutCancel(ctx), operator, scaleUp) }
	if err := c.Client.Patch(ctx, operator, mergePatch(`{"spec":{"replicas":0}}`)); err != nil {
		return nil, err
	}
	err = await(ctx, func() bool {
		pods := &corev1.PodList{}
		err := c.Client.List(ctx, pods, client.InNamespace(operator.Namespace), labels)
		return err == nil && len(pods.Items) == 0
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("wait for the operator's Pods to be deleted: %w", err), start())
	}
	return start, nil
}

// EraseVolume deletes the claim. The operator creates an empty one.
func (c *cluster) EraseVolume(ctx context.Context, namespace, member string) error {
	claim := &corev1.PersistentVolumeClaim{}
	key := client.ObjectKey{Namespace: namespace, Name: "data-" + member}
	if err := c.Client.Get(ctx, key, claim); err != nil {
		return err
	}
	uid := claim.UID
	return errors.Join(c.Client.Delete(ctx, claim), await(ctx, func() bool {
		err := c.Client.Get(ctx, key, claim)
		replaced := err == nil && claim.UID != uid
		return apierrors.IsNotFound(err) || replaced
	}))
}

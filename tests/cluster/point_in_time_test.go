package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1apply "k8s.io/client-go/applyconfigurations/core/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// idlePeriod is how long the log of two idle control planes is measured.
const idlePeriod = time.Minute

// Two control planes share an etcd, and both are written to. A namespace of one is deleted, history finds the moment, and one command
// brings it back. Later changes in other namespaces remain, and the other control plane notices nothing.
func TestPointInTimeNamespace(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	if setting("CREDENTIALS", "") == "" {
		t.Skip("needs CREDENTIALS")
	}
	tn := c.install(t, map[string]any{"replicas": 1})
	plugin := tn.newPlugin()
	prod := tn.startNamedControlPlane("prod")
	neighbour := tn.startNamedControlPlane("neighbour")
	prod.set("shop", "settings", "in the base")
	prod.set("blog", "post", "before")
	neighbour.set("shop", "settings", "of the neighbour")
	tn.planWithChangeLog()
	tn.checkIdleBytes(tn.awaitBaseOtherThan(""))

	undisturbed := neighbour.fingerprint()
	stopProd := prod.load("blog")
	stopNeighbour := neighbour.load("shop")
	prod.set("shop", "settings", "only in the log")
	prod.set("shop", "prices", "only in the log")
	shop := prod.contents("shop")
	prod.call("the namespace to be removed", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		err := core.Namespaces().Delete(ctx, "shop", metav1.DeleteOptions{})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
	prod.set("blog", "post", "after")
	prod.set("news", "post", "after")

	target := plugin.beforeDeletion("namespace/shop")
	require.Equal(t, target, plugin.beforeDeletion("configmap/prices", "-N", "shop"), "an object is deleted with its namespace")
	plugin.mustRun("history", "namespace/shop", "--control-plane", "prod")
	require.Contains(t, plugin.mustRun("get", "--at", target, "--control-plane", "prod", "cm/settings", "-N", "shop"), "only in the log")
	plugin.mustRun("restore", "--control-plane", "prod", "--only-namespace", "shop", "--to", target)

	require.Equal(t, shop, prod.contents("shop"))
	require.Contains(t, prod.contents("news")["ConfigMap post"], "after")
	prod.set("shop", "probe", "the namespace accepts writes")
	written, _ := stopProd() // its API server was stopped for the restore
	blog := prod.contents("blog")
	require.Contains(t, blog["ConfigMap post"], "after")
	require.Subset(t, slices.Collect(maps.Keys(blog)), written)

	written, failures := stopNeighbour()
	require.Empty(t, failures)
	theirs := neighbour.contents("shop")
	require.Contains(t, theirs["ConfigMap settings"], "of the neighbour")
	require.Subset(t, slices.Collect(maps.Keys(theirs)), written)
	require.Equal(t, undisturbed, neighbour.fingerprint())
	for _, args := range [][]string{{"status"}, {"backups"}, {"why", "plan/logged"}} {
		output, _ := plugin.run(args...)
		t.Logf("%s:\n%s", args[0], output)
	}
}

// checkIdleBytes measures the segments that are stored while no client writes. The goal is 1 MiB a day for each control plane.
func (tn *tenant) checkIdleBytes(baseName string) {
	base := &backupsv1alpha1.Backup{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(baseName), base))
	object, err := backupstrategy.RestoreSource(base)
	require.NoError(tn.t, err)
	keys := tn.credentials().Data
	bucket := s3.New(s3.Config{
		Endpoint: object.Endpoint, Bucket: object.Bucket, Region: object.Region, ForcePathStyle: object.ForcePathStyle,
		AccessKeyID: string(keys["AWS_ACCESS_KEY_ID"]), SecretAccessKey: string(keys["AWS_SECRET_ACCESS_KEY"]),
	})
	seen := map[string]bool{}
	newSegments := func() (count int, bytes int64) {
		for o, err := range bucket.List(tn.t.Context(), path.Dir(object.Key)+"/changelog/") {
			require.NoError(tn.t, err)
			if strings.HasSuffix(o.Key, ".seg") && !seen[o.Key] {
				seen[o.Key] = true
				count = count + 1
				bytes = bytes + o.Size
			}
		}
		return count, bytes
	}
	count, bytes := newSegments()
	tn.t.Logf("until the first base: %d bytes in %d segments", bytes, count)
	time.Sleep(idlePeriod)
	count, bytes = newSegments()
	perDay := bytes * int64(24*time.Hour/idlePeriod)
	tn.t.Logf("two idle control planes wrote %d bytes in %d segments in %s, which makes %d bytes a day", bytes, count, idlePeriod, perDay)
	require.Less(tn.t, perDay, int64(2<<20))
}

func setValue(ctx context.Context, core corev1client.CoreV1Interface, namespace, name, value string) error {
	entry := corev1apply.ConfigMap(name, namespace).WithData(map[string]string{"value": value})
	_, err := core.ConfigMaps(namespace).Apply(ctx, entry, metav1.ApplyOptions{FieldManager: "test-cluster"})
	return err
}

// set writes a ConfigMap. It creates the namespace if needed, and waits until the controllers have added their objects.
func (p controlPlane) set(namespace, name, value string) {
	p.t.Helper()
	p.call("a write to "+p.name, func(ctx context.Context, core corev1client.CoreV1Interface) error {
		_, err := core.Namespaces().Create(ctx, &corev1.Namespace{Name: namespace}, metav1.CreateOptions{})
		_, accountErr := core.ServiceAccounts(namespace).Get(ctx, "default", metav1.GetOptions{})
		_, caErr := core.ConfigMaps(namespace).Get(ctx, "kube-root-ca.crt", metav1.GetOptions{})
		return errors.Join(client.IgnoreAlreadyExists(err), accountErr, caErr, setValue(ctx, core, namespace, name, value))
	})
}

// contents returns the UID and the state of a Namespace, its ConfigMaps and its ServiceAccount.
func (p controlPlane) contents(namespace string) (objects map[string]string) {
	p.t.Helper()
	p.call("the contents of namespace "+namespace, func(ctx context.Context, core corev1client.CoreV1Interface) error {
		ns, nsErr := core.Namespaces().Get(ctx, namespace, metav1.GetOptions{})
		account, accountErr := core.ServiceAccounts(namespace).Get(ctx, "default", metav1.GetOptions{})
		list, listErr := core.ConfigMaps(namespace).List(ctx, metav1.ListOptions{})
		if err := errors.Join(nsErr, accountErr, listErr); err != nil {
			return err
		}
		objects = map[string]string{"Namespace": fmt.Sprint(ns.UID, " ", ns.Status.Phase), "ServiceAccount": string(account.UID)}
		for _, cm := range list.Items {
			objects["ConfigMap "+cm.Name] = fmt.Sprint(cm.UID, " ", cm.Data["value"])
		}
		return nil
	})
	return objects
}

// load creates two ConfigMaps a second, and repeats none. The returned function stops it, and returns the acknowledged ones as contents
// names them, and the errors.
func (p controlPlane) load(namespace string) func() (written []string, failures []error) {
	return p.loadWithPause(namespace, 500*time.Millisecond)
}

func (p controlPlane) loadWithPause(namespace string, pause time.Duration) func() ([]string, []error) {
	var (
		written  []string
		failures []error
		writer   sync.WaitGroup
	)
	stopped, stop := context.WithCancel(p.t.Context())
	session := func() error { // one connection, until it fails
		clients, done, err := p.connect(p.t.Context())
		if err != nil {
			return err
		}
		defer done()
		for ; stopped.Err() == nil; time.Sleep(pause) {
			name := fmt.Sprintf("load-%d-%d", len(failures), len(written))
			ctx, cancel := context.WithTimeout(p.t.Context(), 30*time.Second)
			entry := &corev1.ConfigMap{Name: name}
			request := clients.CoreV1().RESTClient().Post().Namespace(namespace).Resource("configmaps").Body(entry)
			err := request.MaxRetries(0).Throttle(nil).Do(ctx).Error()
			cancel()
			if err != nil {
				return err
			}
			written = append(written, "ConfigMap "+name)
		}
		return nil
	}
	writer.Go(func() {
		for ; stopped.Err() == nil; time.Sleep(pause) {
			if err := session(); err != nil {
				failures = append(failures, fmt.Errorf("%s: %w", time.Now().Format(time.TimeOnly), err))
			}
		}
	})
	return func() ([]string, []error) {
		stop()
		writer.Wait()
		p.t.Logf("%s acknowledged %d writes, and failed %d times", p.name, len(written), len(failures))
		require.NotEmpty(p.t, written)
		return written, failures
	}
}

// fingerprint changes if the control plane is scaled, or its API server is restarted.
func (p controlPlane) fingerprint() string {
	p.t.Helper()
	ctx := p.t.Context()
	object := &kamajiv1alpha1.TenantControlPlane{}
	deployment := &appsv1.Deployment{}
	pod, err := p.apiServer(ctx)
	require.NoError(p.t, errors.Join(err, p.Get(ctx, p.key(p.name), object), p.Get(ctx, p.key(p.name), deployment)))
	i := slices.IndexFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.Name == "kube-apiserver" })
	require.GreaterOrEqual(p.t, i, 0)
	return fmt.Sprintf("generation %d, annotations %v, Deployment generation %d, Pod %s, %d restarts",
		object.Generation, object.Annotations, deployment.Generation, pod.UID, pod.Status.ContainerStatuses[i].RestartCount)
}

// pluginUser runs the plugin as a user whose kubeconfig selects the tenant's namespace.
type pluginUser struct {
	*tenant
	binary, kubeconfig string
	// env has additional environment variables, as NAME=VALUE.
	env []string
}

func (tn *tenant) newPlugin() pluginUser {
	p := pluginUser{
		tenant:     tn,
		binary:     filepath.Join(pluginDir(tn.t), "kubectl-cozy_etcd"),
		kubeconfig: explicitKubeconfig(tn.t),
	}
	file, err := clientcmd.LoadFromFile(p.kubeconfig)
	require.NoError(tn.t, err)
	file.Contexts[file.CurrentContext].Namespace = tn.namespace
	require.NoError(tn.t, clientcmd.WriteToFile(*file, p.kubeconfig))
	return p
}

func (p pluginUser) newCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.binary, args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "AWS_") })
	cmd.Env = append(cmd.Env, "KUBECONFIG="+p.kubeconfig)
	cmd.Env = append(cmd.Env, p.env...)
	return cmd
}

// run answers a confirmation with the cluster's name, and returns stdout. An error includes stderr.
func (p pluginUser) run(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(p.t.Context(), patience)
	defer cancel()
	cmd := p.newCommand(ctx, args...)
	var stderr strings.Builder
	cmd.Stdin = strings.NewReader(p.confirmation())
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		return string(stdout), fmt.Errorf("%w: %s", err, &stderr)
	}
	if stderr.Len() > 0 {
		p.t.Logf("stderr of %s:\n%s", args[0], &stderr)
	}
	return string(stdout), nil
}

// confirmation returns the answer to a prompt: the name of the application if the tenant has one, or else of the etcd.
func (p pluginUser) confirmation() string {
	return p.key(cmp.Or(p.application, release)).String() + "\n"
}

func (p pluginUser) mustRun(args ...string) string {
	p.t.Helper()
	output, err := p.run(args...)
	p.t.Logf("kubectl cozy-etcd %s\n%s", strings.Join(args, " "), output)
	require.NoError(p.t, err)
	return output
}

// beforeDeletion waits until the history of an object of prod shows its removal, and returns the time that it suggests.
func (p pluginUser) beforeDeletion(object ...string) string {
	p.t.Helper()
	var history struct {
		Exists, EndUnverified bool
		Restore               struct{ Time, Command string }
	}
	eventually(p.t, "the removal to be in the change log", func(context.Context) error {
		output, err := p.run(append([]string{"history", "--control-plane", "prod", "-o", "json"}, object...)...)
		require.NoError(p.t, err)
		require.NoError(p.t, json.Unmarshal([]byte(output), &history))
		return unless(!history.Exists, "%s", output)
	})
	require.False(p.t, history.EndUnverified)
	require.Contains(p.t, history.Restore.Command, "--only-namespace shop")
	require.NotEmpty(p.t, history.Restore.Time, history.Restore.Command)
	return history.Restore.Time
}

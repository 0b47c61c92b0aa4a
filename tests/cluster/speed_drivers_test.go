package cluster

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
)

// withControllerTag runs another image of the controller during a call. That takes an upgrade of the release, because
// the chart's policies name the image of the workers.
func (tn *tenant) withControllerTag(tag string, call func()) {
	image := tn.controllerImage()
	installedTag := image[strings.LastIndex(image, ":")+1:]
	defer tn.upgradeController("--set-string", "image.tag="+installedTag)
	tn.upgradeController("--set-string", "image.tag="+tag)
	require.NotEqual(tn.t, image, tn.controllerImage(), "BASELINE_TAG=%s: name another image than the installed one", tag)
	call()
}

// withCozystackDriver runs that driver in place of the controller during a call.
func (tn *tenant) withCozystackDriver(binary string, call func()) {
	tn.awaitIdle()
	before := &etcdv1alpha2.EtcdCluster{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(release), before))
	// The policy that protects an etcd in use exempts the driver's ServiceAccount, but here it runs as the test's user.
	deletable := before.DeepCopy()
	metav1.SetMetaDataAnnotation(&deletable.ObjectMeta, gitopsv1alpha1.AnnotationAllowDeletion, "true")
	require.NoError(tn.t, tn.Patch(tn.t.Context(), deletable, client.MergeFrom(before)))

	startController := tn.stopDeployment(client.ObjectKeyFromObject(tn.controller()))
	tn.runCozystackDriver(binary, call)

	// The driver drops the EtcdCluster's metadata, and there is no Flux to put it back.
	recreated := &etcdv1alpha2.EtcdCluster{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(release), recreated))
	patch := client.MergeFrom(recreated.DeepCopy())
	recreated.Labels = before.Labels
	recreated.Annotations = before.Annotations
	require.NoError(tn.t, tn.Patch(tn.t.Context(), recreated, patch))

	startController()
	eventually(tn.t, "the controller to be ready", func(context.Context) error {
		deployment := tn.controller()
		readyPods := deployment.Status.ReadyReplicas
		return unless(readyPods == *deployment.Spec.Replicas, "%d Pods are ready", readyPods)
	})
}

// runCozystackDriver runs it without leader election, because its Lease would block the controller for ten minutes.
func (tn *tenant) runCozystackDriver(binary string, call func()) {
	t := tn.t
	var output strings.Builder
	driver := exec.Command(binary,
		"--kubeconfig="+explicitKubeconfig(t), "--metrics-bind-address=0", "--health-probe-bind-address=0")
	driver.Env = []string{"AWS_EC2_METADATA_DISABLED=true"}
	driver.Stderr = &output
	require.NoError(t, driver.Start(), "COZYSTACK_DRIVER")
	defer func() {
		_ = driver.Process.Kill()
		_ = driver.Wait()
		if t.Failed() {
			t.Logf("the log of Cozystack's driver:\n%s", &output)
		}
	}()

	eventually(t, "Cozystack's driver to add its finalizer to the Backups and jobs", func(ctx context.Context) error {
		backups := &backupsv1alpha1.BackupList{}
		jobs := &backupsv1alpha1.RestoreJobList{}
		own := client.InNamespace(tn.namespace)
		errs := []error{tn.List(ctx, backups, own), tn.List(ctx, jobs, own)}
		check := func(object metav1.ObjectMeta) {
			added := slices.Contains(object.Finalizers, backupsv1alpha1.CozystackCleanupFinalizer)
			errs = append(errs, unless(added || object.DeletionTimestamp != nil, "%s lacks it", object.Name))
		}
		for _, backup := range backups.Items {
			check(backup.ObjectMeta)
		}
		for _, j := range jobs.Items {
			check(j.ObjectMeta)
		}
		return errors.Join(errs...)
	})
	call()
}

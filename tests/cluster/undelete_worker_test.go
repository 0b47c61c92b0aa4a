package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"os/exec"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/helm"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	timedUndeletes = 5
	// storeName is that of the Helm release, its namespace and its volume.
	storeName  = "store"
	storeChart = "testdata/store"
	// kubeletSettles is how long the returned Pods must keep running.
	kubeletSettles = 15 * time.Second
)

// A child tenant undeletes namespaces of its application, with the default flush interval. The test does not run in parallel, because it
// measures times.
func TestUndeleteAsATenant(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	parent := c.install(t, map[string]any{"replicas": 3})
	s := newTenantUser(parent.newChild(), parent)
	s.connectShop() // A control plane that starts after the first base would cause a second one during the timed runs.
	stage.Plan(t, parent, parent.key(release), "Etcd", setting("BACKUP_CLASS", "etcd-s3"), "changeLog.enabled=true", "descendants.enabled=true")
	parent.awaitBaseOtherThan("")
	eventually(t, "a Backup of the application", func(ctx context.Context) error {
		backups := &backupsv1alpha1.BackupList{}
		if err := s.List(ctx, backups, client.InNamespace(s.namespace)); err != nil {
			return err
		}
		return unless(len(backups.Items) > 0, "there is none")
	})

	t.Run("timed", func(t *testing.T) { s.in(t).timeUndeletes() })
	t.Run("deletion-hangs", func(t *testing.T) { s.in(t).undeleteDuringDeletion() })
	t.Run("helm", func(t *testing.T) {
		if setting("JOIN_WORKER", "") == "" || setting("REMOVE_WORKER", "") == "" {
			t.Skip("needs JOIN_WORKER and REMOVE_WORKER; see README.md")
		}
		s.in(t).undeleteHelmRelease()
	})
	// This comes last, because the writer needs time to catch up afterwards.
	t.Run("writer-stopped", func(t *testing.T) { s.in(t).undeleteWithoutWriter() })
}

// timeUndeletes logs how long after the plugin's start the Namespace can be read. That is the last object that an undelete writes.
func (s *selfService) timeUndeletes() {
	t := s.t
	s.shop.Create()
	uids := s.shop.UIDs()
	var times []time.Duration
	for range timedUndeletes {
		s.shop.Delete()
		started := time.Now()
		readable := make(chan time.Duration, 1)
		go func() {
			defer close(readable)
			exists := func(ctx context.Context) (bool, error) {
				_, err := s.shop.CoreV1().Namespaces().Get(ctx, "shop", metav1.GetOptions{})
				return err == nil, nil
			}
			if wait.PollUntilContextTimeout(t.Context(), 200*time.Millisecond, patience, true, exists) == nil {
				readable <- time.Since(started).Round(100 * time.Millisecond)
			}
		}()
		output, err := s.as("undelete", "namespace/shop", "--yes")
		ended := time.Since(started).Round(100 * time.Millisecond)
		t.Log(output)
		require.NoError(t, err)
		require.Contains(t, output, "is back")
		took, found := <-readable
		require.True(t, found, "the namespace cannot be read")
		t.Logf("the namespace could be read after %s, and the plugin ended after %s", took, ended)
		times = append(times, took)
		s.shop.AwaitReady()
		require.Equal(t, uids, s.shop.UIDs())
	}
	t.Logf("from the start of undelete --yes until the namespace could be read: %v, at most %s", times, slices.Max(times))
	s.shop.Delete() // Its Pods have no image that a worker could run.
}

// suggestedUndelete returns the command that the dry run of an undelete suggests for a deletion that began before that of the namespace.
// The suggestion has a revision in place of a time if the writer was behind.
func (s *selfService) suggestedUndelete(namespace string) []string {
	object := "namespaces/" + namespace
	output, err := s.as("undelete", object, "--dry-run", "-o", "json")
	require.NoError(s.t, err)
	var report struct {
		Scope struct {
			Suggestions []struct {
				RecoveryTime     string
				RecoveryRevision int64
			}
		}
	}
	require.NoError(s.t, json.Unmarshal([]byte(output), &report))
	require.NotEmpty(s.t, report.Scope.Suggestions, output)
	suggestion := report.Scope.Suggestions[0]
	if suggestion.RecoveryRevision > 0 {
		return []string{"restore", "--undelete=" + object, "--to-revision=" + strconv.FormatInt(suggestion.RecoveryRevision, 10)}
	}
	require.NotEmpty(s.t, suggestion.RecoveryTime, output)
	return []string{"undelete", object, "--to=" + suggestion.RecoveryTime}
}

func (s *selfService) undeleteHelmRelease() {
	t := s.t
	ctx := t.Context()
	core := s.shop.CoreV1()
	s.joinWorker()
	config, err := s.prod.restConfig(ctx)
	require.NoError(t, err)
	releases, err := helm.New(config)
	require.NoError(t, err)
	values := map[string]any{"image": setting("WORKER_IMAGE", "registry.k8s.io/pause:3.10")}

	s.createStoreVolume()
	s.createNamespace(storeName)
	_, err = releases.Install(ctx, storeName, storeName, storeChart, values)
	require.NoError(t, err)
	claim := s.awaitStore()

	require.NoError(t, releases.Uninstall(storeName, storeName))
	s.deleteNamespace(storeName)

	output, err := s.as(append(s.suggestedUndelete(storeName), "--yes")...)
	t.Log(output)
	require.NoError(t, err)
	require.Contains(t, output, "is back")

	require.Equal(t, claim, s.awaitStore())
	time.Sleep(kubeletSettles)
	s.awaitStore()
	values["greeting"] = "again"
	_, err = releases.Upgrade(ctx, storeName, storeName, storeChart, values)
	require.NoError(t, err)
	settings, err := core.ConfigMaps(storeName).Get(ctx, "settings", metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, "again", settings.Data["greeting"])
}

// joinWorker gives the application a node with a kubelet until the test ends. The node is named after the tenant's namespace.
func (s *selfService) joinWorker() {
	run := func(name string, args ...string) error {
		command := setting(name, "")
		out, err := exec.Command("sh", append([]string{"-c", command + ` "$@"`, name}, args...)...).CombinedOutput()
		s.t.Logf("%s %v: %s", command, args, out)
		return err
	}
	s.t.Cleanup(func() { assert.NoError(s.t, run("REMOVE_WORKER", s.namespace)) })
	require.NoError(s.t, run("JOIN_WORKER", s.namespace, s.namespace, s.prod.name))
}

// createStoreVolume uses a directory that every node has. The Pod mounts it read-only.
func (s *selfService) createStoreVolume() {
	volume := &corev1.PersistentVolume{
		Name: storeName,
		Spec: corev1.PersistentVolumeSpec{
			Capacity:                      corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			AccessModes:                   []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimRetain,
			PersistentVolumeSource:        corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/tmp"}},
		},
	}
	_, err := s.shop.CoreV1().PersistentVolumes().Create(s.t.Context(), volume, metav1.CreateOptions{})
	require.NoError(s.t, err)
}

// awaitStore waits until the claim is bound and the Pods of the StatefulSet and the Job run, and returns the claim's UID. It fails at once
// if the Job has ended.
func (s *selfService) awaitStore() (claimUID types.UID) {
	core := s.shop.CoreV1()
	eventually(s.t, "the Pods of the release to run", func(ctx context.Context) error {
		job, jobErr := s.shop.BatchV1().Jobs(storeName).Get(ctx, "import", metav1.GetOptions{})
		pods, podsErr := core.Pods(storeName).List(ctx, metav1.ListOptions{})
		claim, claimErr := core.PersistentVolumeClaims(storeName).Get(ctx, "data-db-0", metav1.GetOptions{})
		volume, volumeErr := core.PersistentVolumes().Get(ctx, storeName, metav1.GetOptions{})
		if err := errors.Join(jobErr, podsErr, claimErr, volumeErr); err != nil {
			return err
		}
		require.Zero(s.t, job.Status.Failed+job.Status.Succeeded, "the Job has ended: %+v", job.Status)
		claimUID = claim.UID
		running := 0
		for _, pod := range pods.Items {
			if ready(pod) {
				running++
			}
		}
		return errors.Join(
			unless(running == 2 && len(pods.Items) == 2, "%d of %d Pods are ready", running, len(pods.Items)),
			unless(claim.Status.Phase == corev1.ClaimBound, "the claim is %s", claim.Status.Phase),
			unless(volume.Status.Phase == corev1.VolumeBound, "the volume is %s", volume.Status.Phase),
		)
	})
	return claimUID
}

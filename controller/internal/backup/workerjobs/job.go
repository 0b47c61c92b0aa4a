package workerjobs

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// Labels of a worker's Job and Pod.
const (
	// labelWorker identifies the controller's process that created the Job.
	labelWorker    = "cozy-etcd.io/worker"
	labelNamespace = "cozy-etcd.io/namespace"
	labelPurpose   = "app.kubernetes.io/component"
)

// The chart's policy etcd-worker admits only the Job that this file builds. Change them together.
const (
	port          = "9443"
	keyVolume     = "worker-key"
	keyMount      = "/run/worker"
	scratchVolume = "scratch"
	scratchMount  = "/scratch"
	// lifetime ends a Job that nothing else has ended.
	lifetime = 24 * time.Hour
	// keepFinished is how long the Pod of a dead worker can still explain its end.
	keepFinished = 10 * time.Minute
)

// Command is the subcommand of the controller's binary that a worker Job runs.
const Command = "worker"

// BaseMemory is the memory limit of a worker without a test restore.
const BaseMemory = 512 << 20

const (
	baseMemoryRequest = 128 << 20
	// etcdutlMemory is left to the etcdutl that stages a snapshot.
	etcdutlMemory = 176 << 20
	// During a test restore, the worker's own process has ownMemory, of which ownHeap is for the Go runtime. etcd has the rest.
	ownMemory = 192 << 20
	ownHeap   = 160 << 20
	// indexFactor bounds etcd's index by the size of the snapshot. It is reached only if the values are tiny.
	indexFactor = 4
	// volumeMargin and an eighth of the files' size cover a file system's own data, and what the scratch folder leaves free.
	volumeMargin = 256 << 20
)

// ParseTemplate reads the Pod template that the chart renders.
func ParseTemplate(text string) (template corev1.PodTemplateSpec, err error) {
	if err := yaml.Unmarshal([]byte(text), &template); err != nil {
		return template, err
	}
	if s := template.Spec; len(s.Containers) != 1 || len(s.Volumes) == 0 || s.Volumes[0].Name != scratchVolume {
		return template, errors.New("it must have one container, and its first volume must be named " + scratchVolume)
	}
	return template, nil
}

// Check implements worker.Launcher. Only a worker can tell whether the memory suffices for a test restore.
func (l *Launcher) Check(n worker.Needs) error {
	if n.ScratchBytes > l.MaxScratch {
		return fault.Terminalf(backupsv1alpha1.ReasonScratchTooSmall, "the snapshot needs %d MiB of scratch space, and a worker may use %d MiB. "+
			"Raise workers.maxScratchSize of the controller's chart", roundUp(n.ScratchBytes)>>20, l.MaxScratch>>20)
	}
	return nil
}

func (l *Launcher) memoryLimit(n worker.Needs) int64 {
	if !n.TestRestore {
		return BaseMemory
	}
	return min(BaseMemory+indexFactor*roundUp(n.SnapshotBytes), l.MaxMemory)
}

// job returns a new Job. Its name is random, because messages that name it may reach several tenants.
func (l *Launcher) job(n worker.Needs) *batchv1.Job {
	pod := l.Template.DeepCopy()
	labels := map[string]string{labelWorker: l.instance(), labelNamespace: n.Namespace, labelPurpose: n.Purpose}
	for name, value := range labels {
		metav1.SetMetaDataLabel(&pod.ObjectMeta, name, value)
	}
	spec := &pod.Spec
	spec.RestartPolicy, spec.AutomountServiceAccountToken, spec.EnableServiceLinks = corev1.RestartPolicyNever, new(false), new(false)
	spec.Volumes = append(spec.Volumes, corev1.Volume{
		Name: keyVolume, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}},
	})

	c, keyFlag := &spec.Containers[0], "--key-file="+keyMount+"/key"
	c.TerminationMessagePolicy = corev1.TerminationMessageFallbackToLogsOnError
	c.Args = []string{Command, keyFlag, "--listen=:" + port, "--client-key=" + l.identity.Public(), "--scratch-dir=" + scratchMount}
	l.sizeMemory(c, n)
	l.sizeScratch(c, &spec.Volumes[0], n)
	mounts := []corev1.VolumeMount{{Name: keyVolume, MountPath: keyMount}, {Name: scratchVolume, MountPath: scratchMount}}
	c.VolumeMounts = append(c.VolumeMounts, mounts...)

	key := c.DeepCopy()
	key.Name, key.Env, key.VolumeMounts = "create-key", nil, slices.Clone(mounts[:1])
	key.Args = []string{Command, keyFlag, "--public-key-file=" + corev1.TerminationMessagePathDefault}
	spec.InitContainers = []corev1.Container{*key}

	return &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: l.Namespace, Name: "etcd-worker-" + strings.ToLower(rand.Text()[:10]),
			Labels: maps.Clone(pod.Labels), OwnerReferences: slices.Clone(l.Owners),
		},
		Spec: batchv1.JobSpec{
			Template: *pod, BackoffLimit: new(int32(0)),
			ActiveDeadlineSeconds: new(int64(lifetime.Seconds())), TTLSecondsAfterFinished: new(int32(keepFinished.Seconds())),
		},
	}
}

func (l *Launcher) sizeMemory(c *corev1.Container, n worker.Needs) {
	limit := l.memoryLimit(n)
	heap := limit - etcdutlMemory
	if n.TestRestore {
		heap = ownHeap
	}
	set(&c.Resources.Requests, corev1.ResourceMemory, baseMemoryRequest+(limit-BaseMemory)/indexFactor)
	set(&c.Resources.Limits, corev1.ResourceMemory, limit)
	c.Env = append(c.Env, corev1.EnvVar{Name: "GOMEMLIMIT", Value: strconv.FormatInt(heap, 10)})
	c.Args = append(c.Args, fmt.Sprint("--test-restore-memory=", limit-ownMemory))
}

// sizeScratch requests the estimate, and allows the maximum: a change log can make a snapshot grow.
func (l *Launcher) sizeScratch(c *corev1.Container, volume *corev1.Volume, n worker.Needs) {
	if e := volume.Ephemeral; e != nil && e.VolumeClaimTemplate != nil {
		requests := &e.VolumeClaimTemplate.Spec.Resources.Requests
		set(requests, corev1.ResourceStorage, max(requests.Storage().Value(), roundUp(n.ScratchBytes+n.ScratchBytes/8+volumeMargin)))
		c.Args = append(c.Args, "--scratch-limit=0")
		return
	}
	c.Args = append(c.Args, fmt.Sprint("--scratch-limit=", l.MaxScratch))
	volume.VolumeSource = corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{
		SizeLimit: resource.NewQuantity(l.MaxScratch, resource.BinarySI),
	}}
	set(&c.Resources.Requests, corev1.ResourceEphemeralStorage, min(roundUp(n.ScratchBytes), l.MaxScratch))
	set(&c.Resources.Limits, corev1.ResourceEphemeralStorage, l.MaxScratch)
}

func set(list *corev1.ResourceList, name corev1.ResourceName, bytes int64) {
	if *list == nil {
		*list = corev1.ResourceList{}
	}
	(*list)[name] = *resource.NewQuantity(bytes, resource.BinarySI)
}

// roundUp rounds to whole MiB.
func roundUp(bytes int64) int64 { return (bytes + 1<<20 - 1) >> 20 << 20 }

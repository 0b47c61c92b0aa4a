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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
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
	keyFileFlag   = "--key-file=" + keyMount + "/key"
	scratchVolume = "scratch"
	scratchMount  = "/scratch"
	// jobLifetime ends a Job that nothing else has ended.
	jobLifetime = 24 * time.Hour
	// keepFinished is how long a finished Job stays, so that its Pod can still explain why the worker has ended.
	keepFinished = 10 * time.Minute
	// nameSuffixLength is the number of random characters in the name of a Job.
	nameSuffixLength = 10
)

// Command is the subcommand of the controller's binary that a worker Job runs.
const Command = "worker"

// BaseMemory is the memory limit of a worker without a test restore.
const BaseMemory = 512 << 20

const (
	// baseMemoryRequest is the memory request of a worker without a test restore.
	baseMemoryRequest = 128 << 20
	// etcdutlMemory is the part of the limit that is left to the etcdutl that stages a snapshot.
	etcdutlMemory = 176 << 20
	// During a test restore, the worker's own process has ownMemory, of which ownHeap is for the Go runtime. The
	// temporary etcd has the rest of the limit.
	ownMemory = 192 << 20
	ownHeap   = 160 << 20
	// etcd's index is at most indexFactor times the size of the snapshot. It gets that large only if values are tiny.
	indexFactor = 4
	// volumeMargin is the fixed part of the space that a volume needs beyond the worker's files.
	volumeMargin = 256 << 20
)

// ParseTemplate reads the Pod template that the chart renders.
func ParseTemplate(text string) (corev1.PodTemplateSpec, error) {
	var template corev1.PodTemplateSpec
	if err := yaml.Unmarshal([]byte(text), &template); err != nil {
		return template, err
	}

	volumes := template.Spec.Volumes
	scratchComesFirst := len(volumes) > 0 && volumes[0].Name == scratchVolume
	if len(template.Spec.Containers) != 1 || !scratchComesFirst {
		return template, errors.New("it must have one container, and its first volume must be named " + scratchVolume)
	}
	return template, nil
}

// Check implements worker.Launcher. It checks only the scratch space, because only a worker that has read the snapshot
// can tell whether the memory suffices for a test restore.
func (l *Launcher) Check(needs worker.Needs) error {
	if needs.ScratchBytes > l.MaxScratch {
		return fault.Terminalf(backupsv1alpha1.ReasonScratchTooSmall,
			"the snapshot needs %d MiB of scratch space, and a worker may use %d MiB. "+
				"Raise workers.maxScratchSize of the controller's chart",
			roundUpToMiB(needs.ScratchBytes)>>20, l.MaxScratch>>20)
	}
	return nil
}

// memoryLimit returns the memory limit of a worker's container. A test restore adds memory for the index of its etcd.
func (l *Launcher) memoryLimit(needs worker.Needs) int64 {
	if !needs.TestRestore {
		return BaseMemory
	}
	largestIndex := indexFactor * roundUpToMiB(needs.SnapshotBytes)
	return min(BaseMemory+largestIndex, l.MaxMemory)
}

// newJob builds the Job of a worker. Its name is random, because messages that name the Job may reach several tenants.
func (l *Launcher) newJob(needs worker.Needs) *batchv1.Job {
	pod := l.newPodTemplate(needs)
	return &batchv1.Job{
		Namespace:       l.Namespace,
		Name:            "etcd-worker-" + strings.ToLower(rand.Text()[:nameSuffixLength]),
		Labels:          maps.Clone(pod.Labels),
		OwnerReferences: slices.Clone(l.Owners),
		Spec: batchv1.JobSpec{
			Template:                *pod,
			BackoffLimit:            new(int32(0)),
			ActiveDeadlineSeconds:   new(int64(jobLifetime.Seconds())),
			TTLSecondsAfterFinished: new(int32(keepFinished.Seconds())),
		},
	}
}

// newPodTemplate completes the chart's Pod template for one worker.
func (l *Launcher) newPodTemplate(needs worker.Needs) *corev1.PodTemplateSpec {
	pod := l.Template.DeepCopy()
	metav1.SetMetaDataLabel(&pod.ObjectMeta, labelWorker, l.instanceID())
	metav1.SetMetaDataLabel(&pod.ObjectMeta, labelNamespace, needs.Namespace)
	metav1.SetMetaDataLabel(&pod.ObjectMeta, labelPurpose, needs.Purpose)

	spec := &pod.Spec
	spec.RestartPolicy = corev1.RestartPolicyNever
	spec.AutomountServiceAccountToken = new(false)
	spec.EnableServiceLinks = new(false)
	if needs.Background {
		spec.PriorityClassName = l.BackgroundPriorityClass
	}
	spec.Volumes = append(spec.Volumes, corev1.Volume{
		Name:     keyVolume,
		EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory},
	})

	container := &spec.Containers[0]
	container.TerminationMessagePolicy = corev1.TerminationMessageFallbackToLogsOnError
	container.Args = []string{
		Command,
		keyFileFlag,
		"--listen=:" + port,
		"--client-key=" + l.identity.Public(),
		"--scratch-dir=" + scratchMount,
	}
	l.sizeMemory(container, needs)
	l.sizeScratch(container, &spec.Volumes[0], needs)
	container.VolumeMounts = append(container.VolumeMounts,
		corev1.VolumeMount{Name: keyVolume, MountPath: keyMount},
		corev1.VolumeMount{Name: scratchVolume, MountPath: scratchMount},
	)

	spec.InitContainers = []corev1.Container{createKeyContainer(container)}
	return pod
}

// createKeyContainer returns the init container that creates the worker's TLS key. The public key becomes its
// termination message, which the controller reads from the Pod's status.
func createKeyContainer(workerContainer *corev1.Container) corev1.Container {
	container := workerContainer.DeepCopy()
	container.Name = podtls.KeyContainer
	container.Env = nil
	container.VolumeMounts = []corev1.VolumeMount{{Name: keyVolume, MountPath: keyMount}}
	container.Args = []string{Command, keyFileFlag, "--public-key-file=" + corev1.TerminationMessagePathDefault}
	return *container
}

// sizeMemory sets the container's memory, and divides it between the worker's own process and its child process.
func (l *Launcher) sizeMemory(container *corev1.Container, needs worker.Needs) {
	limit := l.memoryLimit(needs)
	// The limit allows for the largest possible index. The request assumes an index of the snapshot's own size.
	request := baseMemoryRequest + (limit-BaseMemory)/indexFactor
	setResource(&container.Resources.Requests, corev1.ResourceMemory, request)
	setResource(&container.Resources.Limits, corev1.ResourceMemory, limit)

	heap := limit - etcdutlMemory
	if needs.TestRestore {
		heap = ownHeap
	}
	container.Env = append(container.Env, corev1.EnvVar{Name: "GOMEMLIMIT", Value: strconv.FormatInt(heap, 10)})
	container.Args = append(container.Args, fmt.Sprint("--test-restore-memory=", limit-ownMemory))
}

// sizeScratch sizes the scratch volume. If the chart gives each worker a volume of its own, sizeScratch enlarges that
// volume as needed. Otherwise the worker gets an emptyDir on the node's disk.
func (l *Launcher) sizeScratch(container *corev1.Container, volume *corev1.Volume, needs worker.Needs) {
	if volume.Ephemeral != nil && volume.Ephemeral.VolumeClaimTemplate != nil {
		// The overhead covers the file system's own data, and the space that the scratch folder leaves free.
		overhead := needs.ScratchBytes/8 + volumeMargin
		needed := roundUpToMiB(needs.ScratchBytes + overhead)
		requests := &volume.Ephemeral.VolumeClaimTemplate.Spec.Resources.Requests
		setResource(requests, corev1.ResourceStorage, max(requests.Storage().Value(), needed))
		container.Args = append(container.Args, "--scratch-limit=0")
		return
	}

	container.Args = append(container.Args, fmt.Sprint("--scratch-limit=", l.MaxScratch))
	volume.VolumeSource = corev1.VolumeSource{
		EmptyDir: &corev1.EmptyDirVolumeSource{SizeLimit: resource.NewQuantity(l.MaxScratch, resource.BinarySI)},
	}
	// The Pod requests only the estimate, but may use the maximum, because a change log can make a snapshot grow.
	estimate := min(roundUpToMiB(needs.ScratchBytes), l.MaxScratch)
	setResource(&container.Resources.Requests, corev1.ResourceEphemeralStorage, estimate)
	setResource(&container.Resources.Limits, corev1.ResourceEphemeralStorage, l.MaxScratch)
}

func setResource(list *corev1.ResourceList, name corev1.ResourceName, bytes int64) {
	if *list == nil {
		*list = corev1.ResourceList{}
	}
	(*list)[name] = *resource.NewQuantity(bytes, resource.BinarySI)
}

// roundUpToMiB rounds a number of bytes up to a whole number of MiB. The result is in bytes too.
func roundUpToMiB(bytes int64) int64 {
	const mib = 1 << 20
	wholeMiB := (bytes + mib - 1) >> 20
	return wholeMiB * mib
}

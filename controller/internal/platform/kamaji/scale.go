package kamaji

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=tenantcontrolplanes,verbs=get;patch
// +kubebuilder:rbac:groups=controlplane.cluster.x-k8s.io,resources=kamajicontrolplanes,verbs=get;patch

const (
	ownerGroup = "controlplane.cluster.x-k8s.io"
	ownerKind  = "KamajiControlPlane"
	// capiPaused is Cluster API's pause annotation. Its value is ignored.
	capiPaused = "cluster.x-k8s.io/paused"
	// kamajiPaused stops Kamaji from reconciling a TenantControlPlane, whatever its value. The value ownPause shows
	// that this controller set it.
	kamajiPaused = "kamaji.clastix.io/paused"
	ownPause     = "cozy-etcd.io"
	// replicasUnset is stored in place of the previous replicas if the field was not set.
	replicasUnset = "absent"
	// defaultReplicas is what Kamaji runs if the field is not set.
	defaultReplicas = 2
)

// replicasPath is the path of the replicas in a TenantControlPlane.
var replicasPath = []string{"spec", "controlPlane", "deployment", "replicas"}

// Scaler scales control planes to zero and back up on behalf of one job. Annotations on the objects name the job and
// the previous replicas, so scaling up needs no checkpoint.
//
// It pauses Kamaji, and scales the Deployment itself. Kamaji writes the replicas into the arguments of Konnectivity, so
// if it saw them at zero, the API servers would start twice: from the old Pod template, and then from a new one.
type Scaler struct {
	Client client.Client
	Reader deps.Uncached
	Job    types.UID
	// RestoredAll is set once the job has restored all keys. The job then also scales up the control planes that other
	// jobs left stopped or half restored. A control plane is half restored if a restore has written only some of its
	// keys.
	RestoredAll bool
	// Part describes the objects that a partial restore selects, and is empty for a full restore. A partial restore
	// completes a half-restored control plane only if the unfinished job had the same Part.
	Part string
}

// HalfRestoredPart returns the Part from a value of the annotation half-restored. The value is a job's UID, optionally
// followed by a space and the Part. An empty Part means the whole control plane.
func HalfRestoredPart(value string) string {
	_, part, _ := strings.Cut(value, " ")
	return part
}

// forControlPlane returns the Scaler to use for one control plane. RestoredAll stays true in it only if the job is a
// full restore, or has the same Part as the job that left the control plane half restored.
func (s Scaler) forControlPlane(p *ControlPlane) Scaler {
	coversUnfinished := s.Part == "" || s.Part == p.Observed.HalfRestoredPart
	s.RestoredAll = s.RestoredAll && coversUnfinished
	return s
}

// owns reports whether this job has to resume an object. That is so if the job stopped the object, or if another job
// stopped it and this job has since restored all keys. AnnotationAsleepFor has the UID of the job that stopped the
// object.
func (s Scaler) owns(o *unstructured.Unstructured) bool {
	stoppedBy := o.GetAnnotations()[backupsv1alpha1.AnnotationAsleepFor]
	if stoppedBy == string(s.Job) {
		return true
	}
	return s.RestoredAll && stoppedBy != ""
}

// ControlPlane is a TenantControlPlane and the KamajiControlPlane that owns it, if any.
type ControlPlane struct {
	Observed observed.ControlPlane
	object   *unstructured.Unstructured
	owner    *unstructured.Unstructured
	// template is the Pod template of its Deployment, or nil.
	template *corev1.PodTemplateSpec
	// pods are the API servers that have not ended.
	pods []*corev1.Pod
	// service is nil, unless ObserveRoute has found it.
	service *corev1.Service
}

// ScaledDownFor returns the UID of the job that scaled the control plane to zero, or "".
func (p *ControlPlane) ScaledDownFor() types.UID {
	return types.UID(p.object.GetAnnotations()[backupsv1alpha1.AnnotationAsleepFor])
}

// UID returns the UID of the TenantControlPlane.
func (p *ControlPlane) UID() types.UID { return p.object.GetUID() }

// Deleting reports whether the deletion of the control plane has begun.
func (p *ControlPlane) Deleting() bool { return p.object.GetDeletionTimestamp() != nil }

// Get reads a control plane by namespace/name. It returns nil if there is none.
func (s Scaler) Get(ctx context.Context, name string) (*ControlPlane, error) {
	namespace, objectName, _ := strings.Cut(name, "/")
	object, err := s.read(ctx, kamajiv1alpha1.GroupVersion.String(), "TenantControlPlane", namespace, objectName)
	if err != nil {
		return nil, err
	}
	if object == nil {
		return nil, nil
	}

	p := &ControlPlane{Observed: observed.ControlPlane{Name: name}, object: object}
	replicas, set, _ := unstructured.NestedInt64(object.Object, replicasPath...)
	p.Observed.WantsServers = !set || replicas > 0
	if schema, _, _ := unstructured.NestedString(object.Object, "status", "storage", "setup", "schema"); schema != "" {
		p.Observed.Prefix = "/" + schema + "/"
	}

	annotations := object.GetAnnotations()
	_, p.Observed.HalfRestored = annotations[backupsv1alpha1.AnnotationHalfRestored]
	p.Observed.HalfRestoredPart = HalfRestoredPart(annotations[backupsv1alpha1.AnnotationHalfRestored])
	_, p.Observed.Paused = annotations[kamajiPaused]
	p.Observed.OwnPause = annotations[kamajiPaused] == ownPause

	s = s.forControlPlane(p)
	completesHalfRestored := s.RestoredAll && p.Observed.HalfRestored
	p.Observed.ScaledDownByJob = s.owns(object) || completesHalfRestored

	if err := s.observeOwner(ctx, namespace, p); err != nil {
		return nil, err
	}

	// If a control plane that should be at zero wants replicas, another party has set them. Record which one.
	// An owner that the job has resumed is expected to set them.
	stoppedByUs := p.ScaledDownFor() == s.Job || p.Observed.OwnPause
	shouldBeAtZero := stoppedByUs && !p.Observed.OwnerActive()
	if shouldBeAtZero && p.Observed.WantsServers {
		p.Observed.ScaledBy = managerOf(object, fieldpath.MakePathOrDie("spec", "controlPlane", "deployment", "replicas"))
	}
	return p, s.observePods(ctx, p)
}

// observeOwner reads the KamajiControlPlane that controls a control plane, if there is one.
func (s Scaler) observeOwner(ctx context.Context, namespace string, p *ControlPlane) error {
	ref := metav1.GetControllerOf(p.object)
	if ref == nil {
		return nil
	}
	if ref.Kind != ownerKind || !strings.HasPrefix(ref.APIVersion, ownerGroup+"/") {
		return nil
	}

	owner, err := s.read(ctx, ref.APIVersion, ownerKind, namespace, ref.Name)
	if err != nil {
		return err
	}
	if owner == nil {
		return nil
	}

	p.owner = owner
	p.Observed.Owner = ownerKind + " " + namespace + "/" + owner.GetName()
	_, p.Observed.OwnerSuspended = owner.GetAnnotations()[capiPaused]
	p.Observed.OwnerSuspendedByJob = s.owns(owner)
	return nil
}

// read returns nil if the object or its kind does not exist.
func (s Scaler) read(ctx context.Context, version, kind, namespace, name string) (*unstructured.Unstructured, error) {
	u := apis.Unstructured(schema.FromAPIVersionAndKind(version, kind))
	err := s.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, u)
	if isAbsent(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s %s/%s: %w", kind, namespace, name, err)
	}
	return u, nil
}

// PauseOwner keeps the owner from setting the replicas. Do not call it for an owner that is already paused: the job
// would later resume an owner that it did not pause.
func (s Scaler) PauseOwner(ctx context.Context, p *ControlPlane) error {
	return s.patchAndLog(ctx, actionlog.Suspend, "paused %s", p.owner, s.ownerPauseAnnotations(), nil)
}

func (s Scaler) ownerPauseAnnotations() map[string]any {
	return map[string]any{capiPaused: "true", backupsv1alpha1.AnnotationAsleepFor: string(s.Job)}
}

// Stop takes the next step towards Observed.Stopped, if there is one. Call it with the result of a new Get until that
// is true.
func (s Scaler) Stop(ctx context.Context, p *ControlPlane) error {
	switch {
	case p.Observed.OwnerActive():
		return s.PauseOwner(ctx, p)
	case p.Observed.NeedsPause():
		return s.Pause(ctx, p)
	case p.Observed.NeedsScaleDown():
		return s.ScaleToZero(ctx, p)
	}
	s.ShortenGracePeriods(ctx, p)
	return nil
}

// Pause keeps Kamaji from scaling the Deployment. It also saves the replicas and sets them to 0, so that the control
// plane stays stopped if another party lifts the pause.
func (s Scaler) Pause(ctx context.Context, p *ControlPlane) error {
	return s.patchAndLog(ctx, actionlog.Suspend, "paused %s", p.object, s.pauseAnnotations(p), replicasPatch(int64(0)))
}

func (s Scaler) pauseAnnotations(p *ControlPlane) map[string]any {
	annotations := s.claim(p)
	annotations[kamajiPaused] = ownPause
	return annotations
}

// claim returns the annotations that make this job responsible for scaling a control plane back up. A control plane
// that another job left stopped stays with that job: it may be half restored, and must not start if this job fails.
func (s Scaler) claim(p *ControlPlane) map[string]any {
	claimedBy := p.ScaledDownFor()
	stillStopped := !p.Observed.WantsServers || p.Observed.OwnPause
	leftStopped := claimedBy != "" && stillStopped
	if claimedBy == s.Job || leftStopped {
		return map[string]any{}
	}

	before := replicasUnset
	if replicas, set, _ := unstructured.NestedInt64(p.object.Object, replicasPath...); set {
		before = strconv.FormatInt(replicas, 10)
	}
	return map[string]any{
		backupsv1alpha1.AnnotationAsleepFor:      string(s.Job),
		backupsv1alpha1.AnnotationReplicasBefore: before,
	}
}

// MarkHalfRestored annotates a control plane whose keys are only partly restored, so that its backups record that. The
// value is the job's UID. A partial restore adds its Part. It leaves the Part out if the control plane was already half
// restored, because repeating only this Part would then not complete the control plane.
func (s Scaler) MarkHalfRestored(ctx context.Context, p *ControlPlane) error {
	value := string(s.Job)
	if s.Part != "" && !p.Observed.HalfRestored {
		value += " " + s.Part
	}
	var spec map[string]any
	// If the replicas were set back, only the pause would keep the control plane stopped.
	if previousAreSaved := p.ScaledDownFor() != ""; previousAreSaved {
		spec = replicasPatch(int64(0))
	}
	return s.patch(ctx, p.object, map[string]any{backupsv1alpha1.AnnotationHalfRestored: value}, spec)
}

// ScaleUp restores the previous replicas and lifts our pause. If the replicas were changed in the meantime, they are
// kept. A control plane that a restore of Cozystack's has stopped too stays at zero, until its owner sets the replicas.
func (s Scaler) ScaleUp(ctx context.Context, p *ControlPlane) error {
	var spec map[string]any
	replicas, isSet, _ := unstructured.NestedInt64(p.object.Object, replicasPath...)
	keptStopped := p.owner != nil && StoppedByCozystack(p.owner)
	if !p.Observed.WantsServers && p.ScaledDownFor() != "" && !keptStopped {
		before, err := strconv.ParseInt(p.object.GetAnnotations()[backupsv1alpha1.AnnotationReplicasBefore], 10, 64)
		replicas, isSet = before, err == nil
		spec = replicasPatch(before)
		if !isSet {
			spec = replicasPatch(nil) // The saved value is replicasUnset, or invalid: remove the field.
		}
	}
	if !isSet {
		replicas = defaultReplicas
	}
	// The Deployment comes first, because the patch below removes the record of what is left to do.
	if !keptStopped {
		s.startAPIServers(ctx, p, replicas)
	}

	annotations := map[string]any{
		backupsv1alpha1.AnnotationAsleepFor:      nil,
		backupsv1alpha1.AnnotationReplicasBefore: nil,
	}
	if p.Observed.OwnPause {
		annotations[kamajiPaused] = nil
	}
	if s.forControlPlane(p).RestoredAll {
		annotations[backupsv1alpha1.AnnotationHalfRestored] = nil
		annotations[backupsv1alpha1.AnnotationAwaitsDataOf] = nil
	}

	format := "scaled %s back up"
	if spec == nil {
		format = "let %s start with the replicas that it has now"
	}
	return s.patchAndLog(ctx, actionlog.ScaleUp, format, p.object, annotations, spec)
}

// HasOwnPause reports whether this controller has paused Kamaji's reconciliation of a TenantControlPlane.
func HasOwnPause(controlPlane metav1.Object) bool {
	return controlPlane.GetAnnotations()[kamajiPaused] == ownPause
}

// Unpause lifts our pause and changes nothing else, so the control plane stays at zero replicas.
func (s Scaler) Unpause(ctx context.Context, p *ControlPlane) error {
	return s.patchAndLog(ctx, actionlog.Resume, "resumed %s", p.object, map[string]any{kamajiPaused: nil}, nil)
}

// ResumeOwner undoes PauseOwner.
func (s Scaler) ResumeOwner(ctx context.Context, p *ControlPlane) error {
	annotations := map[string]any{capiPaused: nil, backupsv1alpha1.AnnotationAsleepFor: nil}
	return s.patchAndLog(ctx, actionlog.Resume, "resumed %s", p.owner, annotations, nil)
}

func replicasPatch(replicas any) map[string]any {
	return map[string]any{"controlPlane": map[string]any{"deployment": map[string]any{"replicas": replicas}}}
}

// patchAndLog patches an object and logs that as an action. The format has one verb, for the object.
func (s Scaler) patchAndLog(
	ctx context.Context,
	action actionlog.Action,
	format string,
	u *unstructured.Unstructured,
	annotations, spec map[string]any,
) error {
	if err := s.patch(ctx, u, annotations, spec); err != nil {
		return err
	}
	target := actionlog.Object(u.GetKind(), u)
	actionlog.Log(ctx, action, target, fmt.Sprintf(format, target))
	return nil
}

// patch applies a merge patch with an optimistic lock.
func (s Scaler) patch(ctx context.Context, u *unstructured.Unstructured, annotations, spec map[string]any) error {
	change := map[string]any{
		"metadata": map[string]any{"resourceVersion": u.GetResourceVersion(), "annotations": annotations},
	}
	if spec != nil {
		change["spec"] = spec
	}
	raw, err := json.Marshal(change)
	if err != nil {
		return err
	}
	err = s.Client.Patch(ctx, u.DeepCopy(), client.RawPatch(types.MergePatchType, raw),
		client.FieldOwner(backupsv1alpha1.RestoreFieldManager))
	return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonSleepRefused,
		fmt.Sprintf("change %s %s/%s", u.GetKind(), u.GetNamespace(), u.GetName()))
}

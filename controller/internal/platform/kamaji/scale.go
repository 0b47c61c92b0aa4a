package kamaji

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=tenantcontrolplanes,verbs=get;patch
// +kubebuilder:rbac:groups=controlplane.cluster.x-k8s.io,resources=kamajicontrolplanes,verbs=get;patch

const (
	ownerGroup = "controlplane.cluster.x-k8s.io"
	ownerKind  = "KamajiControlPlane"
	// capiPaused is Cluster API's pause annotation. Its value is ignored.
	capiPaused = "cluster.x-k8s.io/paused"
	// kamajiPaused stops Kamaji from reconciling a TenantControlPlane, whatever its value. The value ownPause identifies ours.
	kamajiPaused = "kamaji.clastix.io/paused"
	ownPause     = "cozy-etcd.io"
	// replicasUnset is stored in place of the previous replicas if the field was not set.
	replicasUnset = "absent"
)

// Scaler scales control planes to zero and back up on behalf of one job. Annotations on the objects name the job and the previous
// replicas, so scaling up needs no checkpoint.
type Keeper struct {
	Client client.Client
	Reader client.Reader // uncached
	Job    types.UID
	// RestoredAll is set once the job has restored all keys. It then also scales up what other jobs left stopped or half restored.
	All bool
}

func (s Keeper) owns(o *unstructured.Unstructured) bool {
	job := o.GetAnnotations()[backupsv1alpha1.AnnotationAsleepFor]
	return job == string(s.Job) || (s.All && job != "")
}

// ControlPlane is a TenantControlPlane and the KamajiControlPlane that owns it, if any.
type Plane struct {
	Seen   observed.ControlPlane
	object *unstructured.Unstructured
	owner  *unstructured.Unstructured
}

// ScaledDownFor returns the UID of the job that scaled the control plane to zero, or "".
func (p *Plane) For() types.UID {
	return types.UID(p.object.GetAnnotations()[backupsv1alpha1.AnnotationAsleepFor])
}

// Get reads a control plane by namespace/name. It returns nil if there is none.
func (s Keeper) Look(ctx context.Context, name string) (*Plane, error) {
	namespace, objectName, _ := strings.Cut(name, "/")
	p := &Plane{Seen: observed.ControlPlane{Name: name}}
	var err error
	p.object, err = s.read(ctx, kamajiv1alpha1.GroupVersion.String(), "TenantControlPlane", namespace, objectName)
	if p.object == nil || err != nil {
		return nil, err
	}
	replicas, set, _ := unstructured.NestedInt64(p.object.Object, "spec", "controlPlane", "deployment", "replicas")
	p.Seen.Wanted = !set || replicas > 0
	if schema, _, _ := unstructured.NestedString(p.object.Object, "status", "storage", "setup", "schema"); schema != "" {
		p.Seen.Prefix = "/" + schema + "/"
	}
	annotations := p.object.GetAnnotations()
	_, p.Seen.HalfRestored = annotations[backupsv1alpha1.AnnotationHalfRestored]
	_, p.Seen.Paused = annotations[kamajiPaused]
	p.Seen.OwnPause = annotations[kamajiPaused] == ownPause
	p.Seen.Marked = s.owns(p.object) || (s.All && p.Seen.HalfRestored)
	if p.Seen.Wanted && (p.For() == s.Job || p.Seen.OwnPause) {
		p.Seen.ScaledBy = replicasManager(p.object)
	}
	if o := metav1.GetControllerOf(p.object); o != nil && o.Kind == ownerKind && strings.HasPrefix(o.APIVersion, ownerGroup+"/") {
		if p.owner, err = s.read(ctx, o.APIVersion, ownerKind, namespace, o.Name); err != nil {
			return nil, err
		}
	}
	if p.owner != nil {
		_, p.Seen.OwnerHeld = p.owner.GetAnnotations()[capiPaused]
		p.Seen.Owner, p.Seen.OwnerMarked = ownerKind+" "+namespace+"/"+p.owner.GetName(), s.owns(p.owner)
	}
	return p, s.observePods(ctx, p)
}

func (s Keeper) read(ctx context.Context, version, kind, namespace, name string) (*unstructured.Unstructured, error) {
	u := &unstructured.Unstructured{}
	u.SetAPIVersion(version)
	u.SetKind(kind)
	err := s.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, u)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s %s/%s: %w", kind, namespace, name, err)
	}
	return u, nil
}

// PauseOwner keeps the owner from setting the replicas. Callers skip an owner that is already paused, so that it stays paused afterwards.
func (s Keeper) HoldOwner(ctx context.Context, p *Plane) error {
	return s.patch(ctx, p.owner, map[string]any{capiPaused: "true", backupsv1alpha1.AnnotationAsleepFor: string(s.Job)}, nil)
}

// Stop takes the next step towards Observed.Stopped, if there is one. Call it with the result of a new Get until that is true.
func (s Keeper) Stop(ctx context.Context, p *Plane) error {
	switch {
	case p.Seen.Driven():
		return s.HoldOwner(ctx, p)
	case p.Seen.NeedsScaleDown():
		return s.PutToSleep(ctx, p)
	case p.Seen.NeedsPause():
		return s.Pause(ctx, p)
	}
	return nil
}

// ScaleToZero sets the replicas to 0 and saves their previous value. It lifts our pause, under which Kamaji would not scale down.
func (s Keeper) PutToSleep(ctx context.Context, p *Plane) error {
	annotations := s.claim(p)
	if p.Seen.OwnPause {
		annotations[kamajiPaused] = nil
	}
	return s.patch(ctx, p.object, annotations, replicasPatch(int64(0)))
}

// Pause keeps Kamaji from scaling the Deployment up when another party sets the replicas back. Its Pods terminate regardless.
func (s Keeper) Pause(ctx context.Context, p *Plane) error {
	annotations := s.claim(p)
	annotations[kamajiPaused] = ownPause
	return s.patch(ctx, p.object, annotations, nil)
}

// claim returns the annotations that make this job responsible for scaling a control plane back up. One that another job left stopped
// stays with that job: it may be half restored, and must not start if this job fails.
func (s Keeper) claim(p *Plane) map[string]any {
	if p.For() == s.Job || (p.For() != "" && (!p.Seen.Wanted || p.Seen.OwnPause)) {
		return map[string]any{}
	}
	before := replicasUnset
	if replicas, set, _ := unstructured.NestedInt64(p.object.Object, "spec", "controlPlane", "deployment", "replicas"); set {
		before = strconv.FormatInt(replicas, 10)
	}
	return map[string]any{backupsv1alpha1.AnnotationAsleepFor: string(s.Job), backupsv1alpha1.AnnotationReplicasBefore: before}
}

// MarkHalfRestored annotates a control plane whose keys are only partly restored, so that its backups record that.
func (s Keeper) MarkHalfRestored(ctx context.Context, p *Plane) error {
	return s.patch(ctx, p.object, map[string]any{backupsv1alpha1.AnnotationHalfRestored: string(s.Job)}, nil)
}

// ScaleUp restores the previous replicas and lifts our pause. If the replicas were changed in the meantime, they are kept.
func (s Keeper) Wake(ctx context.Context, p *Plane) error {
	var spec map[string]any
	if !p.Seen.Wanted && p.For() != "" {
		before, err := strconv.ParseInt(p.object.GetAnnotations()[backupsv1alpha1.AnnotationReplicasBefore], 10, 64)
		if spec = replicasPatch(before); err != nil {
			spec = replicasPatch(nil)
		}
	}
	annotations := map[string]any{backupsv1alpha1.AnnotationAsleepFor: nil, backupsv1alpha1.AnnotationReplicasBefore: nil}
	if p.Seen.OwnPause {
		annotations[kamajiPaused] = nil
	}
	if s.All {
		annotations[backupsv1alpha1.AnnotationHalfRestored] = nil
	}
	return s.patch(ctx, p.object, annotations, spec)
}

// ResumeOwner undoes PauseOwner.
func (s Keeper) ReleaseOwner(ctx context.Context, p *Plane) error {
	return s.patch(ctx, p.owner, map[string]any{capiPaused: nil, backupsv1alpha1.AnnotationAsleepFor: nil}, nil)
}

func replicasPatch(replicas any) map[string]any {
	return map[string]any{"controlPlane": map[string]any{"deployment": map[string]any{"replicas": replicas}}}
}

// patch applies a merge patch with an optimistic lock.
func (s Keeper) patch(ctx context.Context, u *unstructured.Unstructured, annotations, spec map[string]any) error {
	change := map[string]any{"metadata": map[string]any{"resourceVersion": u.GetResourceVersion(), "annotations": annotations}}
	if spec != nil {
		change["spec"] = spec
	}
	raw, err := json.Marshal(change)
	if err != nil {
		return err
	}
	err = s.Client.Patch(ctx, u.DeepCopy(), client.RawPatch(types.MergePatchType, raw), client.FieldOwner(fieldmanager.Restore))
	return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonSleepRefused,
		fmt.Sprintf("change %s %s/%s", u.GetKind(), u.GetNamespace(), u.GetName()))
}

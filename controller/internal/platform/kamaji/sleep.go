// Package kamaji takes all API servers, schedulers and controllers away from a tenant's control plane for a while, as Kamaji does where somebody sets its replicas to
// 0, and gives them back. Marks on the objects tell whose sleep it is and how they were before, so that it can be ended without any record.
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
	// paused is Cluster API's annotation; its value does not matter.
	paused = "cluster.x-k8s.io/paused"
	// kamajiPaused stops Kamaji from reconciling a TenantControlPlane, whatever its value. The value ownPause identifies ours.
	kamajiPaused = "kamaji.clastix.io/paused"
	ownPause     = "cozy-etcd.io"
	// absent stands for replicas that were not set.
	absent = "absent"
)

// Keeper puts control planes to sleep for one job.
type Keeper struct {
	Client client.Client
	Reader client.Reader // uncached
	Job    types.UID
	// All is set once the job has restored all keys: it then also scales up what other jobs left stopped or half restored.
	All bool
}

func (k Keeper) marked(o *unstructured.Unstructured) bool {
	mark := o.GetAnnotations()[backupsv1alpha1.AnnotationAsleepFor]
	return mark == string(k.Job) || (k.All && mark != "")
}

// Plane is a TenantControlPlane, and the KamajiControlPlane that it belongs to, if it does.
type Plane struct {
	Seen   observed.ControlPlane
	object *unstructured.Unstructured
	owner  *unstructured.Unstructured
}

// For is the UID of the job that it sleeps for; empty where it was never put to sleep.
func (p *Plane) For() types.UID {
	return types.UID(p.object.GetAnnotations()[backupsv1alpha1.AnnotationAsleepFor])
}

// Look reads a control plane by namespace/name; nil where it is gone.
func (k Keeper) Look(ctx context.Context, name string) (*Plane, error) {
	namespace, short, _ := strings.Cut(name, "/")
	p := &Plane{Seen: observed.ControlPlane{Name: name}}
	var err error
	if p.object, err = k.read(ctx, kamajiv1alpha1.GroupVersion.String(), "TenantControlPlane", namespace, short); p.object == nil || err != nil {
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
	p.Seen.Marked = k.marked(p.object) || (k.All && p.Seen.HalfRestored)
	if p.Seen.Wanted && (p.For() == k.Job || p.Seen.OwnPause) {
		p.Seen.ScaledBy = replicasManager(p.object)
	}
	if o := metav1.GetControllerOf(p.object); o != nil && o.Kind == ownerKind && strings.HasPrefix(o.APIVersion, ownerGroup+"/") {
		if p.owner, err = k.read(ctx, o.APIVersion, ownerKind, namespace, o.Name); err != nil {
			return nil, err
		}
	}
	if p.owner != nil {
		_, p.Seen.OwnerHeld = p.owner.GetAnnotations()[paused]
		p.Seen.Owner, p.Seen.OwnerMarked = ownerKind+" "+namespace+"/"+p.owner.GetName(), k.marked(p.owner)
	}
	return p, k.observePods(ctx, p)
}

func (k Keeper) read(ctx context.Context, version, kind, namespace, name string) (*unstructured.Unstructured, error) {
	u := &unstructured.Unstructured{}
	u.SetAPIVersion(version)
	u.SetKind(kind)
	err := k.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, u)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s %s/%s: %w", kind, namespace, name, err)
	}
	return u, nil
}

// HoldOwner keeps the owner from setting the replicas. One that somebody else has paused gets no mark, and stays so.
func (k Keeper) HoldOwner(ctx context.Context, p *Plane) error {
	return k.patch(ctx, p.owner, map[string]any{paused: "true", backupsv1alpha1.AnnotationAsleepFor: string(k.Job)}, nil)
}

// Stop takes the next step towards Seen.Stopped, if there is one to take. Call it with a fresh Look until that is true.
func (k Keeper) Stop(ctx context.Context, p *Plane) error {
	switch {
	case p.Seen.Driven():
		return k.HoldOwner(ctx, p)
	case p.Seen.NeedsScaleDown():
		return k.PutToSleep(ctx, p)
	case p.Seen.NeedsPause():
		return k.Pause(ctx, p)
	}
	return nil
}

// PutToSleep sets the replicas to 0, and notes what they were. It lifts our pause, under which Kamaji would not scale down.
func (k Keeper) PutToSleep(ctx context.Context, p *Plane) error {
	annotations := k.claim(p)
	if p.Seen.OwnPause {
		annotations[kamajiPaused] = nil
	}
	return k.patch(ctx, p.object, annotations, replicasPatch(int64(0)))
}

// Pause keeps Kamaji from scaling the Deployment up when another party sets the replicas back. Its Pods terminate regardless.
func (k Keeper) Pause(ctx context.Context, p *Plane) error {
	annotations := k.claim(p)
	annotations[kamajiPaused] = ownPause
	return k.patch(ctx, p.object, annotations, nil)
}

// claim returns the annotations that make this job responsible for scaling a control plane back up. One that another job left stopped
// stays with that job: it may be half restored, and must not start if this job fails.
func (k Keeper) claim(p *Plane) map[string]any {
	if p.For() == k.Job || (p.For() != "" && (!p.Seen.Wanted || p.Seen.OwnPause)) {
		return map[string]any{}
	}
	before := absent
	if replicas, set, _ := unstructured.NestedInt64(p.object.Object, "spec", "controlPlane", "deployment", "replicas"); set {
		before = strconv.FormatInt(replicas, 10)
	}
	return map[string]any{backupsv1alpha1.AnnotationAsleepFor: string(k.Job), backupsv1alpha1.AnnotationReplicasBefore: before}
}

// MarkHalfRestored annotates a control plane whose keys are only partly restored, so that its backups record that.
func (k Keeper) MarkHalfRestored(ctx context.Context, p *Plane) error {
	return k.patch(ctx, p.object, map[string]any{backupsv1alpha1.AnnotationHalfRestored: string(k.Job)}, nil)
}

// Wake gives the control plane the replicas that it had, and lifts our pause. One that was given other replicas meanwhile keeps them.
func (k Keeper) Wake(ctx context.Context, p *Plane) error {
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
	if k.All {
		annotations[backupsv1alpha1.AnnotationHalfRestored] = nil
	}
	return k.patch(ctx, p.object, annotations, spec)
}

// ReleaseOwner lets the owner go on.
func (k Keeper) ReleaseOwner(ctx context.Context, p *Plane) error {
	return k.patch(ctx, p.owner, map[string]any{paused: nil, backupsv1alpha1.AnnotationAsleepFor: nil}, nil)
}

func replicasPatch(replicas any) map[string]any {
	return map[string]any{"controlPlane": map[string]any{"deployment": map[string]any{"replicas": replicas}}}
}

// patch changes exactly the object that was read.
func (k Keeper) patch(ctx context.Context, u *unstructured.Unstructured, annotations, spec map[string]any) error {
	change := map[string]any{"metadata": map[string]any{"resourceVersion": u.GetResourceVersion(), "annotations": annotations}}
	if spec != nil {
		change["spec"] = spec
	}
	raw, err := json.Marshal(change)
	if err != nil {
		return err
	}
	err = k.Client.Patch(ctx, u.DeepCopy(), client.RawPatch(types.MergePatchType, raw), client.FieldOwner(fieldmanager.Restore))
	return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonSleepRefused, fmt.Sprintf("change %s %s/%s", u.GetKind(), u.GetNamespace(), u.GetName()))
}

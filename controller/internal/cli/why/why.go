// Package why follows a stuck or failed object to its cause, and suggests a remedy. It only reads, and never prints the data of a Secret.
package why

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

// maxObjects bounds a chain of operations that wait for each other.
const maxObjects = 10

// Explainer explains the objects in the namespace of its Hints.
type Explainer struct {
	Reader client.Reader
	// Logs returns the log of a Pod's container.
	Logs func(ctx context.Context, pod *corev1.Pod, options *corev1.PodLogOptions) ([]byte, error)
	// Alarms asks the members of an etcd for its alarms. It maps each type to the member that it names, if any.
	Alarms func(ctx context.Context, etcd string) (map[string]string, error)
	// Etcds returns the summaries of the namespace, whose problems an explanation includes. It may be nil.
	Etcds func(context.Context, *command.Omissions) ([]*fleet.Etcd, error)
	Hints hint.Scope
	Now   time.Time
}

// Explain explains the object that a reference names. It returns an error only if that object cannot be read.
func (e Explainer) Explain(ctx context.Context, ref kinds.Ref) (Explanation, error) {
	o := ref.Kind.New()
	err := e.Reader.Get(ctx, client.ObjectKey{Namespace: e.Hints.Namespace, Name: ref.Name}, o)
	w := &walker{Explainer: e}
	var root *Finding
	switch {
	case err == nil:
		root = w.explain(ctx, o)
		root.because(w.terminating(ctx))
	case apierrors.IsNotFound(err) || meta.IsNoMatchError(err):
		if root = w.terminating(ctx); root == nil {
			root = w.missing(ctx, ref)
		}
	}
	if root == nil {
		return Explanation{}, fmt.Errorf("read %s in namespace %s: %w", ref, e.Hints.Namespace, err)
	}
	problems := w.problems(ctx, ref, o)
	explanation := explanationOf(root, w.unreadable)
	explanation.Problems, explanation.NeedsAttention = problems, explanation.NeedsAttention || len(problems) > 0
	return explanation, nil
}

// ExplainObject explains an object that the caller has read.
func (e Explainer) ExplainObject(ctx context.Context, o client.Object) Explanation {
	w := &walker{Explainer: e}
	return explanationOf(w.explain(ctx, o), w.unreadable)
}

// walker is the state of one explanation.
type walker struct {
	Explainer
	visited    []kinds.Ref
	unreadable []string
	// disrupting means that the chain has a running restore or request. Members are then expected to be down, and cannot be replaced.
	disrupting        bool
	controllerChecked bool
}

// missing explains an object that does not exist, by the one that would create it or that the user probably meant. It may return nil.
func (w *walker) missing(ctx context.Context, ref kinds.Ref) *Finding {
	switch ref.Kind {
	case kinds.Backup:
		job := w.follow(ctx, kinds.Ref{Kind: kinds.BackupJob, Name: ref.Name})
		if job == nil || job.State == string(backupsv1alpha1.BackupJobSucceeded) {
			return nil
		}
		return job
	case kinds.Etcd, kinds.Cluster:
		if f := w.clusterNamed(ctx, ref.Name); f != nil && (f.State != stateMissing || len(f.Causes) > 0) {
			return f
		}
	}
	return nil
}

// follow explains another object. It returns nil if that is already in the chain, does not exist or cannot be read.
func (w *walker) follow(ctx context.Context, ref kinds.Ref) *Finding {
	if ref.Kind == nil || slices.Contains(w.visited, ref) {
		return nil
	}
	o := ref.Kind.New()
	if w.get(ctx, ref.Name, o) != nil {
		return nil
	}
	return w.explain(ctx, o)
}

func (w *walker) explain(ctx context.Context, o client.Object) *Finding {
	ref := kinds.RefOf(o)
	if slices.Contains(w.visited, ref) || len(w.visited) >= maxObjects {
		return nil
	}
	w.visited = append(w.visited, ref)
	f := &Finding{Kind: ref.Kind.Name, Name: ref.Name}
	switch o := o.(type) {
	case *backupsv1alpha1.BackupJob:
		w.backupJob(ctx, f, o)
	case *backupsv1alpha1.RestoreJob:
		w.restoreJob(ctx, f, o)
	case *opsv1alpha1.EtcdOpsRequest:
		w.request(ctx, f, o)
	case *backupsv1alpha1.Backup:
		w.backup(f, o)
		w.copies(ctx, f, o)
	case *mirrorv1alpha1.BackupMirror:
		w.mirror(ctx, f, o)
	case *backupsv1alpha1.Plan:
		w.plan(ctx, f, o)
	case *etcdv1alpha2.EtcdCluster:
		w.cluster(ctx, f, o)
	case *gitopsv1alpha1.Etcd:
		w.gitops(ctx, f, o)
	case *autoscalingv1alpha1.EtcdAutoscaler:
		w.autoscaler(ctx, f, o)
	}
	if f.Problem && f.Reason != "" && len(f.fallback) == 0 && !slices.ContainsFunc(f.Causes, (*Finding).needsAttention) {
		f.fallback = []hint.Step{{Text: fmt.Sprintf("Fix what the message of %s names. See %s in docs/reference/reasons.md.", ref, f.Reason)}}
	}
	return f
}

// get reads an object in the namespace, and records a failure.
func (w *walker) get(ctx context.Context, name string, o client.Object) error {
	if !backupsv1alpha1.PossibleName(name) {
		return fmt.Errorf("%q is not the name of an object", name)
	}
	return w.record(w.Reader.Get(ctx, client.ObjectKey{Namespace: w.Hints.Namespace, Name: name}, o))
}

// list returns the objects that match, and records a failure. Without an option for it, the namespace is that of the explanation.
func list[T client.Object](
	ctx context.Context, w *walker, empty client.ObjectList, match func(T) bool, opts ...client.ListOption,
) ([]T, error) {
	var found []T
	err := command.Each(ctx, w.Reader, empty, func(o T) {
		if match == nil || match(o) {
			found = append(found, o.DeepCopyObject().(T))
		}
	}, append([]client.ListOption{client.InNamespace(w.Hints.Namespace)}, opts...)...)
	return found, w.record(err)
}

// record notes a failed read, and returns its error. What does not exist is not a failure.
func (w *walker) record(err error) error {
	switch permission := command.MissingPermission(err); {
	case permission != "":
		w.noteUnreadable(lacksPermission + permission)
	case client.IgnoreNotFound(err) != nil && !meta.IsNoMatchError(err):
		w.noteUnreadable(err.Error())
	}
	return err
}

const lacksPermission = "you lack the RBAC permission to "

func (w *walker) noteUnreadable(line string) {
	if !slices.Contains(w.unreadable, line) {
		w.unreadable = append(w.unreadable, line)
	}
}

// newest returns the object that was created last. It returns nil for an empty list.
func newest[T client.Object](objects []T) (last T) {
	if len(objects) == 0 {
		return last
	}
	return slices.MaxFunc(objects, func(a, b T) int { return a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time) })
}

// lastWarning describes the newest Warning event of an object, or returns "".
func (w *walker) lastWarning(ctx context.Context, o client.Object) string {
	events, _ := list[*corev1.Event](ctx, w, &corev1.EventList{}, nil, client.InNamespace(o.GetNamespace()),
		client.MatchingFields{"involvedObject.uid": string(o.GetUID()), "type": corev1.EventTypeWarning})
	if e := newest(events); e != nil {
		return "event " + e.Reason + ": " + redact(e.Message)
	}
	return ""
}

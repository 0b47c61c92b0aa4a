package assessment

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// startTime is how long a new control plane may take until its first API server is ready.
const startTime = 10 * time.Minute

type controlPlane struct {
	name         string    // empty if it is redacted
	state        string    // as Kamaji reports it
	stoppedBy    types.UID // the job or request that has scaled it to zero
	halfRestored bool
	deleted      bool
	// startDeadline is when its first API server must be ready. It is zero once the control plane has been ready.
	startDeadline time.Time
}

func controlPlaneOf(p *kamajiv1alpha1.TenantControlPlane) controlPlane {
	c := controlPlane{
		name:         kamaji.QualifiedName(p),
		state:        p.Status.Kubernetes.Version.Status,
		stoppedBy:    types.UID(p.Annotations[backupsv1alpha1.AnnotationAsleepFor]),
		halfRestored: metav1.HasAnnotation(p.ObjectMeta, backupsv1alpha1.AnnotationHalfRestored),
		deleted:      !p.DeletionTimestamp.IsZero(),
	}
	// Kamaji records the version when the control plane first becomes ready.
	if p.Status.Kubernetes.Version.Version == "" {
		c.startDeadline = p.CreationTimestamp.Add(startTime)
	}
	return c
}

// hasNoAPIServer reports whether no API server is ready, although the control plane has had time to start. passed compares a deadline
// with the clock.
func (c controlPlane) hasNoAPIServer(passed func(deadline time.Time) bool) bool {
	// Kamaji reports Provisioning until it has created the Deployment, which it never does if it cannot set up the storage.
	neverStarted := c.state == "Provisioning" && !c.startDeadline.IsZero()
	if c.state != "NotReady" && !neverStarted {
		return false
	}
	return passed(c.startDeadline)
}

// controlPlaneProblems finds the control planes that are down, although no operation that has started explains that.
func (e *Etcd) controlPlaneProblems() (found []problem) {
	if e.disrupted {
		return nil
	}
	waking := slices.ContainsFunc(e.restores, func(r restore) bool { return r.reason == backupsv1alpha1.ReasonWaking && !r.finished })
	allReady := e.controlPlanesKnown
	for _, c := range e.controlPlanes {
		allReady = allReady && c.state == "Ready"
		if c.deleted || e.isRestoring(c) {
			continue
		}
		p := newProblem(protectionv1alpha1.ControlPlaneDown, "Control plane "+c.name)
		if c.name == "" {
			p = newProblem(protectionv1alpha1.ControlPlaneDown, "A control plane in another namespace", "why", "etcdcluster/"+e.Name)
		}
		switch {
		case c.halfRestored:
			p.Message += " is half restored. Restore it again to finish."
		case c.stoppedBy != "":
			p.Message += ` was left scaled to zero. See "Failures" in docs/guides/control-plane-restore.md.`
		case c.hasNoAPIServer(e.passed) && e.Health == protectionv1alpha1.Missing:
			p.Message += " has no ready API server, because its etcd is missing."
		case c.hasNoAPIServer(e.passed) && e.Health == protectionv1alpha1.ScaledToZero:
			p.Message += " has no ready API server, because its etcd is scaled to zero."
		case c.hasNoAPIServer(e.passed) && e.ReadyMembers > 0 && !waking:
			p.Message += " has no ready API server. Read the log of its Pods."
		default:
			continue
		}
		if !slices.ContainsFunc(found, func(other problem) bool { return other.Message == p.Message }) {
			found = append(found, p)
		}
	}
	if r := e.failedRestore(); r != nil && r.reason == backupsv1alpha1.ReasonControlPlaneNotReady && !allReady {
		found = append(found, because(protectionv1alpha1.ProblemRestoreFailed, "RestoreJob "+r.Name+" failed", r.Message, "restorejob/"+r.Name))
	}
	return found
}

// isRestoring reports whether a restore that is still running has stopped the control plane.
func (e *Etcd) isRestoring(c controlPlane) bool {
	if c.stoppedBy == "" {
		return false
	}
	return slices.ContainsFunc(e.restores, func(r restore) bool { return r.uid == c.stoppedBy && !r.finished })
}

type controlPlanes struct {
	known   bool
	stores  DataStores
	byStore map[string][]controlPlane
}

// DataStores indexes DataStores by NamespacesOf, so that none is compared with each etcd.
type DataStores map[string][]kamajiv1alpha1.DataStore

// Add keeps the name, the endpoints and the status of a DataStore.
func (all DataStores) Add(s *kamajiv1alpha1.DataStore) {
	kept := kamajiv1alpha1.DataStore{ObjectMeta: metav1.ObjectMeta{Name: s.Name}, Status: s.Status}
	kept.Spec.Driver, kept.Spec.Endpoints = s.Spec.Driver, s.Spec.Endpoints
	for _, namespace := range NamespacesOf(s) {
		all[namespace] = append(all[namespace], kept)
	}
}

// Of returns the DataStores that point at an etcd.
func (all DataStores) Of(namespace, name string) []kamajiv1alpha1.DataStore {
	return kamaji.DataStoresOf(all[namespace], namespace, name)
}

// NamespacesOf returns the namespaces of the Services that a DataStore's endpoints name, as in etcd.NAMESPACE.svc:2379.
func NamespacesOf(s *kamajiv1alpha1.DataStore) (namespaces []string) {
	for _, endpoint := range s.Spec.Endpoints {
		labels := strings.FieldsFunc(endpoint, func(r rune) bool { return r == '.' || r == ':' })
		if at := slices.Index(labels, "svc"); at > 0 && !slices.Contains(namespaces, labels[at-1]) {
			namespaces = append(namespaces, labels[at-1])
		}
	}
	return namespaces
}

// DataStoreOf returns the name of the DataStore that holds a control plane's data.
func DataStoreOf(p *kamajiv1alpha1.TenantControlPlane) string {
	return cmp.Or(p.Status.Storage.DataStoreName, p.Spec.DataStore)
}

func (l *loader) readControlPlanes(ctx context.Context) error {
	all := &l.planes
	all.stores, all.byStore = DataStores{}, map[string][]controlPlane{}
	err := each(ctx, l, &kamajiv1alpha1.DataStoreList{}, all.stores.Add)
	if err == nil {
		err = each(ctx, l, &kamajiv1alpha1.TenantControlPlaneList{}, func(p *kamajiv1alpha1.TenantControlPlane) {
			all.byStore[DataStoreOf(p)] = append(all.byStore[DataStoreOf(p)], controlPlaneOf(p))
		})
	}
	all.known = err == nil || meta.IsNoMatchError(err) // Kamaji is optional
	return err
}

func (l *loader) controlPlanesOf(etcd client.ObjectKey) (found []controlPlane) {
	for _, s := range l.planes.stores.Of(etcd.Namespace, etcd.Name) {
		for _, p := range l.planes.byStore[s.Name] {
			if l.Redact && !strings.HasPrefix(p.name, etcd.Namespace+"/") {
				p.name = ""
			}
			found = append(found, p)
		}
	}
	return found
}

// NameControlPlanes replaces the problems of control planes in stored assessments, which name none of another namespace. It lists
// nothing unless there is such a problem.
func (s Source) NameControlPlanes(ctx context.Context, stored []*Etcd) error {
	down := func(p problem) bool { return p.Reason == string(protectionv1alpha1.ControlPlaneDown) }
	l := &loader{Source: s}
	read := sync.OnceValue(func() error { return l.readControlPlanes(ctx) })
	for _, e := range stored {
		first := slices.IndexFunc(e.Attention, down)
		if first < 0 {
			continue
		}
		if err := read(); err != nil {
			return err
		}
		e.now = s.Now
		e.controlPlanes = l.controlPlanesOf(client.ObjectKey{Namespace: e.Namespace, Name: e.Name})
		if named := in(protectionv1alpha1.AreaService, e.controlPlaneProblems()); len(named) > 0 {
			e.Attention = slices.Insert(slices.DeleteFunc(e.Attention, down), first, named...)
		}
	}
	return nil
}

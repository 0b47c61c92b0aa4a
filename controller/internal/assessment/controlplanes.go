package assessment

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// controlPlaneStartTimeout is how long a new control plane may take until its first API server is ready.
const controlPlaneStartTimeout = 10 * time.Minute

// States that Kamaji reports for a control plane.
const (
	kamajiProvisioning = "Provisioning"
	kamajiReady        = "Ready"
	kamajiNotReady     = "NotReady"
	kamajiSleeping     = "Sleeping"
)

// controlPlane is the summary of a TenantControlPlane.
type controlPlane struct {
	// name is NAMESPACE/NAME, or empty if the name is redacted.
	name string
	uid  types.UID
	// state is the state that Kamaji reports.
	state   string
	restore RestoreState
	deleted bool
	// scaledToZero means that the spec asks for no API server.
	scaledToZero bool
	// startDeadline is when the first API server must be ready. It is zero once the control plane has been ready.
	startDeadline time.Time
	overrides     []override
}

func controlPlaneOf(tcp *kamajiv1alpha1.TenantControlPlane, restore RestoreState) controlPlane {
	plane := controlPlane{
		name:         kamaji.QualifiedName(tcp),
		uid:          tcp.UID,
		state:        tcp.Status.Kubernetes.Version.Status,
		restore:      restore,
		deleted:      !tcp.DeletionTimestamp.IsZero(),
		scaledToZero: ptr.Deref(tcp.Spec.ControlPlane.Deployment.Replicas, 1) == 0,
	}
	// Kamaji records the version when the control plane first becomes ready.
	if tcp.Status.Kubernetes.Version.Version == "" {
		plane.startDeadline = tcp.CreationTimestamp.Add(controlPlaneStartTimeout)
	}
	return plane
}

// IsNotReady reports whether Kamaji waits for an API server of a control plane to become ready.
func IsNotReady(tcp *kamajiv1alpha1.TenantControlPlane) bool {
	return tcp.Status.Kubernetes.Version.Status == kamajiNotReady
}

// hasNoAPIServer reports whether no API server is ready, although the control plane has had time to start. The function
// passed reports whether a deadline is over.
func (c controlPlane) hasNoAPIServer(passed func(deadline time.Time) bool) bool {
	// Kamaji reports Provisioning until it has created the Deployment. It never creates the Deployment if it cannot
	// set up the storage.
	neverStarted := c.state == kamajiProvisioning && !c.startDeadline.IsZero()
	isDown := c.state == kamajiNotReady || neverStarted

	// A control plane that has been ready before gets no time to start: its deadline is zero, which has always passed.
	return isDown && passed(c.startDeadline)
}

// controlPlaneProblems reports the control planes that are down, unless an operation in progress explains that. It also
// reports a restore that failed because a control plane did not become ready.
func (e *Etcd) controlPlaneProblems() []problem {
	if e.disrupted {
		return nil
	}

	var found []problem
	for _, plane := range e.controlPlanes {
		plane.restore.scheduleRecheck(e)
		if plane.deleted || e.isRestoring(plane) {
			continue
		}
		symptom := e.controlPlaneSymptom(plane)
		if symptom == "" {
			continue
		}

		p := e.controlPlaneDownProblem(plane, symptom)
		// Control planes with redacted names can have the same message.
		repeated := slices.ContainsFunc(found, func(earlier problem) bool { return earlier.Message == p.Message })
		if !repeated {
			found = append(found, p)
		}
	}
	return append(found, e.unreadyAfterRestoreProblems()...)
}

// controlPlaneSymptom returns the end of a sentence that says in which way a control plane is down. It returns "" if
// there is nothing to report.
func (e *Etcd) controlPlaneSymptom(plane controlPlane) string {
	if plane.restore.AwaitsData {
		return heldSymptom
	}
	if plane.restore.HalfRestored() {
		return plane.restoreSymptom()
	}
	if plane.restore.StoppedBy != "" {
		return " was left scaled to zero. See " + manual.ControlPlaneFailures + "."
	}
	if plane.scaledToZero || !e.passed(plane.startDeadline) {
		return ""
	}

	// Kamaji updates the state of a control plane only while it can connect to etcd. So the etcd's state comes first.
	switch {
	case e.Health == protectionv1alpha1.Missing:
		return " has no ready API server, because its etcd is missing."
	case e.Health == protectionv1alpha1.ScaledToZero && e.SpecOwner.OwnEtcd():
		return " has no ready API server, because its etcd is scaled to zero. " + remedies.ScaleUpOwnEtcd + "."
	case e.Health == protectionv1alpha1.ScaledToZero:
		return " has no ready API server, because its etcd is scaled to zero. Raise replicas in the etcd's release."
	case !plane.hasNoAPIServer(e.passed):
		return ""
	case e.ReadyMembers > 0 && !e.isScalingUpControlPlanes():
		return " has no ready API server. Read the log of its Pods."
	default:
		// Either the outage of the etcd is already reported, or a restore is starting the API servers.
		return ""
	}
}

func (e *Etcd) controlPlaneDownProblem(plane controlPlane, symptom string) problem {
	if plane.name == "" {
		message := "A control plane in another namespace" + symptom
		return newProblem(protectionv1alpha1.ControlPlaneDown, message, "why", "etcdcluster/"+e.Name)
	}
	p := newProblem(protectionv1alpha1.ControlPlaneDown, "Control plane "+plane.name+symptom)
	if plane.restore.AwaitsData {
		p.Command = plane.restore.continueCommand(e.DeletedApplications)
	}
	return p
}

func isControlPlaneDown(p problem) bool {
	return p.Reason == string(protectionv1alpha1.ControlPlaneDown)
}

// unreadyAfterRestoreProblems reports a restore that failed because a control plane did not become ready. The problem
// ends when all control planes are ready.
func (e *Etcd) unreadyAfterRestoreProblems() []problem {
	failed := e.failedRestore()
	if failed == nil || failed.reason != backupsv1alpha1.ReasonControlPlaneNotReady {
		return nil
	}
	if e.allControlPlanesReady() {
		return nil
	}

	return []problem{failed.problem("RestoreJob " + failed.Name + " failed")}
}

// allControlPlanesReady reports whether the control planes could be listed, and all of them are ready.
func (e *Etcd) allControlPlanesReady() bool {
	for _, plane := range e.controlPlanes {
		if plane.state != kamajiReady {
			return false
		}
	}
	return e.controlPlanesKnown
}

// isRestoring reports whether a running restore has scaled the control plane to zero.
func (e *Etcd) isRestoring(plane controlPlane) bool {
	if plane.restore.CozystackRunning || e.isBeingRebuilt() {
		return true
	}
	if plane.restore.StoppedBy == "" {
		return false
	}
	return slices.ContainsFunc(e.restores, func(restore restoreSummary) bool {
		return restore.uid == plane.restore.StoppedBy && !restore.finished
	})
}

// isScalingUpControlPlanes reports whether a running restore is scaling control planes back up.
func (e *Etcd) isScalingUpControlPlanes() bool {
	return slices.ContainsFunc(e.restores, func(restore restoreSummary) bool {
		return restore.reason == backupsv1alpha1.ReasonWaking && !restore.finished
	})
}

// controlPlaneIndex leads from an etcd to its DataStores, and from each DataStore to its control planes.
type controlPlaneIndex struct {
	// known means that the control planes could be listed, or that Kamaji is not installed.
	known   bool
	stores  DataStores
	byStore map[string][]controlPlane
}

func (index *controlPlaneIndex) add(tcp *kamajiv1alpha1.TenantControlPlane, restore RestoreState, overrides []override) {
	plane := controlPlaneOf(tcp, restore)
	plane.overrides = overrides
	store := DataStoreOf(tcp)
	index.byStore[store] = append(index.byStore[store], plane)
}

// DataStores indexes DataStores by the namespaces of their endpoints. An etcd is then compared only with the
// DataStores that point into its namespace.
type DataStores map[string][]kamajiv1alpha1.DataStore

// Add keeps the name, the driver, the endpoints and the status of a DataStore.
func (all DataStores) Add(store *kamajiv1alpha1.DataStore) {
	kept := kamajiv1alpha1.DataStore{Name: store.Name, Status: store.Status}
	kept.Spec.Driver = store.Spec.Driver
	kept.Spec.Endpoints = store.Spec.Endpoints
	for _, namespace := range kamaji.NamespacesOf(store) {
		all[namespace] = append(all[namespace], kept)
	}
}

// Of returns the DataStores that point at an etcd.
func (all DataStores) Of(namespace, name string) []kamajiv1alpha1.DataStore {
	return kamaji.DataStoresOf(all[namespace], namespace, name)
}

// DataStoreOf returns the name of the DataStore that holds a control plane's data.
func DataStoreOf(tcp *kamajiv1alpha1.TenantControlPlane) string {
	return cmp.Or(tcp.Status.Storage.DataStoreName, tcp.Spec.DataStore)
}

// readControlPlanes lists the DataStores, and the control planes of all namespaces. A control plane may be in another
// namespace than its etcd.
func (l *loader) readControlPlanes(ctx context.Context) error {
	index := &l.controlPlanes
	index.stores = DataStores{}
	index.byStore = map[string][]controlPlane{}

	var readErr error
	add := func(tcp *kamajiv1alpha1.TenantControlPlane) {
		restore, restoreErr := ReadRestoreState(ctx, l.Reader, tcp)
		overrides, overridesErr := readOverrides(ctx, l.Reader, tcp)
		readErr = cmp.Or(readErr, restoreErr, overridesErr)
		index.add(tcp, restore, overrides)
	}
	err := addAll(ctx, l, &kamajiv1alpha1.DataStoreList{}, index.stores.Add)
	if err == nil {
		err = addAll(ctx, l, &kamajiv1alpha1.TenantControlPlaneList{}, add)
	}
	kamajiNotInstalled := meta.IsNoMatchError(err)
	index.known = err == nil || kamajiNotInstalled
	return cmp.Or(err, readErr)
}

// controlPlanesOf returns the control planes that use an etcd. With l.Redact, the control planes in other namespaces
// have no name.
func (l *loader) controlPlanesOf(etcd client.ObjectKey) []controlPlane {
	var found []controlPlane
	for _, store := range l.controlPlanes.stores.Of(etcd.Namespace, etcd.Name) {
		for _, plane := range l.controlPlanes.byStore[store.Name] {
			inOtherNamespace := !strings.HasPrefix(plane.name, etcd.Namespace+"/")
			if l.Redact && inOtherNamespace {
				plane.name = ""
			}
			found = append(found, plane)
		}
	}
	return found
}

// NameControlPlanes puts the names of control planes into stored assessments. The controller redacts the names of
// control planes in other namespaces. This function therefore lists the control planes itself, and builds their
// problems again. It lists nothing unless a control plane is down.
func (s Source) NameControlPlanes(ctx context.Context, stored []*Etcd) error {
	l := &loader{Source: s}
	readOnce := sync.OnceValue(func() error { return l.readControlPlanes(ctx) })

	for _, e := range stored {
		position := slices.IndexFunc(e.Attention, isControlPlaneDown)
		if position < 0 {
			continue
		}
		if err := readOnce(); err != nil {
			return err
		}

		e.now = s.Now
		e.controlPlanes = l.controlPlanesOf(client.ObjectKey{Namespace: e.Namespace, Name: e.Name})
		named := withArea(protectionv1alpha1.AreaService, e.controlPlaneProblems())
		if len(named) > 0 {
			others := slices.DeleteFunc(e.Attention, isControlPlaneDown)
			e.Attention = slices.Insert(others, position, named...)
		}
	}
	return nil
}

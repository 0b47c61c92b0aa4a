package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

const (
	labelPodSecurity = "pod-security.kubernetes.io/enforce"
	levelPrivileged  = "privileged"

	// stoppedByRecover takes the place of a job's UID in AnnotationAsleepFor.
	stoppedByRecover = "recover"
)

// controlPlane is a control plane whose data is in the recovered state.
type controlPlane struct {
	name client.ObjectKey
	// listed is its entry in the manifest of a snapshot.
	listed backupstrategy.ManifestControlPlane
	// stored is its entry in the recovery document, and object is the TenantControlPlane built from that entry. Both
	// are nil if the document lacks its spec.
	stored *sealing.ControlPlane
	object *unstructured.Unstructured
	// dataStores are the names in its spec: first spec.dataStore, and then those of spec.dataStoreOverrides.
	dataStores []string
	// keys are the two Secrets with its CA and its service-account key, or nil if they are not stored.
	keys []*importer.ControlPlaneSecret

	etcdNamespace   string
	namespaceExists bool
	// inOwnNamespace means that its namespace is one of the tenant's own.
	inOwnNamespace bool
	// leftOut means that its namespace is not the tenant's own, and that no administrator has brought it back there.
	leftOut bool
	// missingMounts are the objects that it mounts and that the cluster lacks, each as in "Secret encryption".
	missingMounts []string
	// hasPodSecurity means that its namespace has a Pod Security level.
	hasPodSecurity bool
	// restoredPrivileged means that the level is "privileged", and comes from a recovery document.
	restoredPrivileged bool
	// exists means that the cluster has a TenantControlPlane of this name.
	exists bool
	// uid is that of the TenantControlPlane that the plan has seen, or that this run has created.
	uid types.UID
	// survived means that the existing TenantControlPlane is the very object that the snapshot lists.
	survived bool
	// movedAway means that it has survived on another etcd.
	movedAway bool
	// changedSince means that the user may have moved or restored it, so that it has newer data than the source.
	changedSince bool

	// needsRestore means that this run gives it its data with a live restore. It has another key prefix now, or its
	// data were deleted. restoredAlone means that such a restore has succeeded.
	needsRestore  bool
	restoredAlone bool
	// whyLacksData is why it does not get its data or keys, or has not got them.
	whyLacksData string
	// whyNotCreated is why --apply did not create the control plane.
	whyNotCreated string
	// whyNotServing is what --full has last waited for in the control plane.
	whyNotServing string
	// adopted means that --full has seen a TenantControlPlane that is more than a placeholder.
	adopted bool
}

// newControlPlane joins a control plane that a snapshot lists with its stored keys and spec.
func newControlPlane(listed backupstrategy.ManifestControlPlane, document sealing.Secrets) (*controlPlane, error) {
	name := state.NameOf(listed)
	cp := &controlPlane{
		name:   name,
		listed: listed,
		stored: state.FindStoredSpec(document, name),
	}
	if keys := importer.KeysOf(document, name); keys != nil {
		cp.keys = []*importer.ControlPlaneSecret{keys.CA, keys.ServiceAccount}
	}
	if cp.stored == nil {
		return cp, nil
	}

	cp.object = kamaji.WholeControlPlane()
	if err := fillFromStored(cp.object, cp.stored.Object); err != nil {
		return nil, err
	}
	dataStore, _, _ := unstructured.NestedString(cp.object.Object, "spec", "dataStore")
	overrides := fieldOfEach(cp.object, []string{"spec", "dataStoreOverrides"}, "dataStore")
	cp.dataStores = append([]string{dataStore}, overrides...)
	return cp, nil
}

// fieldOfEach returns the string at fieldPath in each element of the list at listPath. It skips elements without one.
func fieldOfEach(u *unstructured.Unstructured, listPath []string, fieldPath ...string) []string {
	var values []string
	elements, _, _ := unstructured.NestedSlice(u.Object, listPath...)
	for _, element := range elements {
		fields, _ := element.(map[string]any)
		if value, _, _ := unstructured.NestedString(fields, fieldPath...); value != "" {
			values = append(values, value)
		}
	}
	return values
}

// deploymentPath returns the path of a field in a TenantControlPlane's settings for its Deployment.
func deploymentPath(field string) []string {
	return []string{"spec", "controlPlane", "deployment", field}
}

// planControlPlanes compares each control plane with what the cluster has of it: its namespace, its TenantControlPlane,
// its data, its keys and the Secrets that it mounts.
func (p *planner) planControlPlanes(ctx context.Context, t *tenant) error {
	for _, cp := range t.controlPlanes {
		if err := p.observeNamespace(ctx, t, cp); err != nil {
			return err
		}
		live := kamaji.WholeControlPlane()
		exists, err := p.getIfExists(ctx, cp.name, live)
		if err != nil {
			return err
		}
		cp.exists = exists
		cp.uid = live.GetUID()
		if !cp.inOwnNamespace {
			dataStore, _, _ := unstructured.NestedString(live.Object, "status", "storage", "dataStoreName")
			hasItsPrefix := reportedSchemaOf(live) == cp.listed.DataStoreSchema && dataStore == cp.listed.DataStore
			cp.exists = exists && hasItsPrefix
		}
		cp.leftOut = !cp.inOwnNamespace && !cp.exists
		if cp.leftOut {
			continue
		}

		sameUID := cp.listed.UID != "" && cp.listed.UID == string(live.GetUID())
		cp.survived = exists && sameUID
		if !live.GetDeletionTimestamp().IsZero() {
			cp.whyLacksData = "it is being deleted with its data: wait until it is gone"
			continue
		}
		if err := p.checkData(ctx, t, cp, live); err != nil {
			return err
		}
		if err := errors.Join(p.checkKeys(ctx, t, cp, live), p.observeMounts(ctx, t, cp)); err != nil {
			return err
		}
		p.warnOfNodeGroups(t, cp)
	}
	t.controlPlanes = slices.DeleteFunc(t.controlPlanes, func(cp *controlPlane) bool { return cp.movedAway })
	return nil
}

// observeNamespace sets cp.inOwnNamespace and cp.hasPodSecurity. A namespace is the tenant's own if the etcd is in it,
// or if Cozystack has labelled it as using the etcd. The label can be trusted, because tenants cannot label namespaces.
func (p *planner) observeNamespace(ctx context.Context, t *tenant, cp *controlPlane) error {
	// A namespace that is missing or cannot be read counts as having no labels.
	namespace := &corev1.Namespace{}
	exists, err := p.getIfExists(ctx, client.ObjectKey{Name: cp.name.Namespace}, namespace)
	cp.namespaceExists = exists
	cp.etcdNamespace = t.name.Namespace
	namespace.Labels = t.expectedLabels(cp.name.Namespace, namespace.Labels)

	besideEtcd := cp.name.Namespace == t.name.Namespace
	assignedToEtcd := namespace.Labels[cozystack.LabelNamespaceEtcd] == t.name.Namespace
	cp.inOwnNamespace = besideEtcd || assignedToEtcd
	cp.hasPodSecurity = namespace.Labels[labelPodSecurity] != ""
	privileged := namespace.Labels[labelPodSecurity] == levelPrivileged
	cp.restoredPrivileged = privileged && backupsv1alpha1.IsImported(namespace)
	return err
}

// checkKeys compares the stored keys with the Secrets in the cluster. If a new control plane has other keys, it refuses
// the etcd, because deleting that control plane after the restore would delete the restored data. Once it is too late
// for that, only the control plane is left out.
func (p *planner) checkKeys(ctx context.Context, t *tenant, cp *controlPlane, live metav1.Object) error {
	if !cp.namespaceExists {
		return nil
	}

	// This sets the outcome of each key: Found if the cluster lacks it, Present if the cluster has the same one,
	// and Refused if the cluster has a different one.
	if err := importer.CompareSecrets(ctx, p.reader, cp.keys); err != nil {
		return err
	}

	for _, key := range cp.keysWithOutcome(importer.Refused) {
		// A control plane that has survived must keep the keys that its users and nodes have.
		// And without --full, the command does not promise that a control plane of the user's has the stored keys.
		usersOwn := !p.full && (t.resumed() || !cp.inOwnNamespace)
		// The keys in the tenant's own namespaces return before the etcd does.
		rotatedSince := t.restored && cp.inOwnNamespace && cp.inPlace() && !cp.needsRestore
		if cp.survived || usersOwn || rotatedSince || cp.changedSince {
			t.Warnf("Secret %s/%s differs from the stored one, and is left as it is", key.Namespace, key.Name)
			continue
		}

		t.adviseDeletion(cp.name, live)
		problem := fmt.Sprintf("Secret %s/%s has other keys than the stored ones, "+
			"so control plane %s was created too early: "+
			"delete %s and its Secrets, and run this command again. That deletes the data that it has now",
			key.Namespace, key.Name, cp.name.Name, cp.whatToDelete())
		if t.startsRestore() && cp.inOwnNamespace {
			return errors.New(problem)
		}
		cp.needsRestore = false
		cp.whyLacksData = problem
		t.withdrawAdvice(cp.name, restoreControlPlane)
	}
	return nil
}

// keysWithOutcome returns those of the control plane's Secrets whose import has this outcome.
func (cp *controlPlane) keysWithOutcome(outcome importer.Outcome) []*importer.ControlPlaneSecret {
	var keys []*importer.ControlPlaneSecret
	for _, key := range cp.keys {
		if key.Outcome == outcome {
			keys = append(keys, key)
		}
	}
	return keys
}

// hasOtherKeys reports whether a stored Secret was refused, because the cluster has a different one of that name.
func (cp *controlPlane) hasOtherKeys() bool {
	return len(cp.keysWithOutcome(importer.Refused)) > 0
}

// ofCozystack reports whether the control plane belonged to a Cozystack application.
func (cp *controlPlane) ofCozystack() bool {
	return cp.stored != nil && cp.stored.HelmRelease != nil
}

// whatToDelete names what the user must delete to remove the control plane. An owner would create it again at once.
func (cp *controlPlane) whatToDelete() string {
	if cp.ofCozystack() {
		name := cp.stored.HelmRelease.Labels[cozystack.LabelApplicationName]
		return "its Kubernetes application " + name + ", with its disks,"
	}
	if cp.stored != nil && cp.stored.Owner != "" {
		return "its " + cp.stored.Owner
	}
	return "it"
}

// restoreKeys creates the control planes' Secrets that the plan has found missing.
func (s *session) restoreKeys(ctx context.Context, t *tenant) error {
	imp := importer.Importer{Client: s.client}
	for _, cp := range t.controlPlanes {
		missing := cp.keysWithOutcome(importer.Found)
		// A tenant's recovery must not write Secrets into another tenant's namespace.
		if len(missing) == 0 || !cp.inOwnNamespace {
			continue
		}

		if err := imp.CreateSecrets(ctx, missing); err != nil {
			return err
		}
		for _, key := range missing {
			if key.Outcome == importer.Refused {
				return fmt.Errorf("restore Secret %s/%s: %s", key.Namespace, key.Name, key.Problem)
			}
		}
		s.reportf(t, "restored the keys of control plane %s", cp.name)
	}
	return nil
}

// dataStoresOf returns the DataStores that point at the etcd.
func (s *session) dataStoresOf(ctx context.Context, t *tenant) ([]kamajiv1alpha1.DataStore, error) {
	finder := &kamaji.Finder{Reader: s.client}
	return finder.DataStores(ctx, t.name.Namespace, t.name.Name)
}

// revalidateDataStores makes Kamaji check the etcd's unready DataStores again, by changing an annotation. A DataStore
// that has outlived its namespace would otherwise stay unready although its Secrets are back. Kamaji before 26.6.1-edge
// does not watch those Secrets, and Helm does not change an object that it adopts.
func (s *session) revalidateDataStores(ctx context.Context, t *tenant) error {
	dataStores, err := s.dataStoresOf(ctx, t)
	if err != nil {
		return err
	}

	patch := client.RawPatch(types.MergePatchType,
		fmt.Appendf(nil, `{"metadata":{"annotations":{"cozy-etcd.io/revalidate":"%d"}}}`, time.Now().Unix()))
	for i := range dataStores {
		dataStore := &dataStores[i]
		if dataStore.Status.Ready {
			continue
		}
		if err := s.client.Patch(ctx, dataStore, patch); err != nil {
			return fmt.Errorf("make Kamaji validate DataStore %s again: %w", dataStore.Name, err)
		}
	}
	return nil
}

// createControlPlanes implements --apply. A control plane that is not created does not hold up the others.
func (s *session) createControlPlanes(ctx context.Context, t *tenant) error {
	if !s.createsControlPlanes() {
		return nil
	}
	dataStores, err := s.dataStoresOf(ctx, t)
	if err != nil {
		return err
	}
	ownDataStores := kamaji.DataStoreNames(dataStores)

	for _, cp := range t.controlPlanes {
		if cp.exists || cp.whyLacksData != "" {
			continue
		}
		cp.whyNotCreated = s.tryCreate(ctx, cp, ownDataStores)
		if cp.whyNotCreated == "" {
			cp.exists = true
			s.reportf(t, "created control plane %s", cp.name)
		}
	}
	return nil
}

// tryCreate creates a TenantControlPlane if that is safe. It returns why it did not, or "".
func (s *session) tryCreate(ctx context.Context, cp *controlPlane, ownDataStores []string) string {
	if obstacle := s.creationObstacle(cp); obstacle != "" {
		return obstacle
	}

	// A stored spec may name any DataStore and any schema, and would then get the data of another tenant's etcd.
	for _, name := range cp.dataStores {
		if !slices.Contains(ownDataStores, name) {
			return fmt.Sprintf("DataStore %q does not point at this etcd", name)
		}
	}

	object := cp.object.DeepCopy()
	if s.returnsAsApplication(cp) {
		object = cp.placeholder()
	} else if cp.needsRestore {
		if err := stopUntilRestored(object); err != nil {
			return err.Error()
		}
	}
	if err := client.IgnoreAlreadyExists(s.client.Create(ctx, object)); err != nil {
		return command.Explain(err)
	}
	cp.uid = object.GetUID()
	return ""
}

// stopUntilRestored leaves it to the live restore to start a new control plane. If that served without its data,
// surviving kubelets would remove their Pods.
func stopUntilRestored(object *unstructured.Unstructured) error {
	before := "absent"
	if replicas, isSet, _ := unstructured.NestedInt64(object.Object, deploymentPath("replicas")...); isSet {
		before = strconv.FormatInt(replicas, 10)
	}
	annotations := object.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[backupsv1alpha1.AnnotationAsleepFor] = stoppedByRecover
	annotations[backupsv1alpha1.AnnotationReplicasBefore] = before
	object.SetAnnotations(annotations)
	return unstructured.SetNestedField(object.Object, int64(0), deploymentPath("replicas")...)
}

// awaitsRestore reports whether a control plane is still as stopUntilRestored has left it.
func awaitsRestore(live *unstructured.Unstructured) bool {
	replicas, isSet, _ := unstructured.NestedInt64(live.Object, deploymentPath("replicas")...)
	return isSet && replicas == 0 && live.GetAnnotations()[backupsv1alpha1.AnnotationAsleepFor] == stoppedByRecover
}

// creationObstacle returns why the command must not create the control plane, or "".
func (s *session) creationObstacle(cp *controlPlane) string {
	switch {
	case !cp.inOwnNamespace:
		return "its namespace is missing or is not this tenant's: create its Tenant, or its namespace with the label " +
			cozystack.LabelNamespaceEtcd + "=" + cp.etcdNamespace
	case cp.object == nil:
		return "its spec is not stored"
	case cp.stored.Owner != "" && !s.returnsAsApplication(cp):
		return "a " + cp.stored.Owner + " creates it"
	case cp.listed.HalfRestored:
		return "it is half restored in this snapshot"
	case len(cp.keys) == 0, cp.hasOtherKeys():
		return "it would not have its previous keys"
	case s.full && len(cp.missingMounts) > 0:
		return "it mounts what no backup has: create " + strings.Join(cp.missingMounts, " and ")
	case s.returnsAsApplication(cp):
		// Its stored Pod settings are not used.
		return ""
	}

	access := cp.nodeAccess()
	if access != "" && cp.restoredPrivileged {
		return "it has " + access + ", and its namespace was restored as privileged: review it with --dry-run " +
			"and without --full, and then remove the namespace's label " + backupsv1alpha1.LabelImported
	}
	if access != "" && !cp.hasPodSecurity {
		return "it has " + access + ", and nothing limits the Pods of its namespace: give that the label " +
			labelPodSecurity
	}
	return ""
}

// nodeAccess names a setting with which the control plane's Pods could take over their node, or returns "". A stored
// spec can have such a setting even if Pod Security in the lost namespace never admitted those Pods.
func (cp *controlPlane) nodeAccess() string {
	for _, field := range []string{"additionalContainers", "additionalInitContainers"} {
		containers, _, _ := unstructured.NestedSlice(cp.object.Object, deploymentPath(field)...)
		if len(containers) > 0 {
			return field
		}
	}
	hostPaths := fieldOfEach(cp.object, deploymentPath("additionalVolumes"), "hostPath", "path")
	if len(hostPaths) > 0 {
		return "a hostPath volume"
	}
	return ""
}

// fillFromStored fills an empty object with one from a recovery document.
func fillFromStored(u *unstructured.Unstructured, stored sealing.Object) error {
	errInvalid := fmt.Errorf("the stored %s %q is not valid", u.GetKind(), stored.Name)
	var spec map[string]any
	if err := utiljson.Unmarshal(stored.Spec, &spec); err != nil {
		return errInvalid
	}
	if spec == nil || !backupsv1alpha1.PossibleName(stored.Name) {
		return errInvalid
	}

	u.Object["spec"] = spec
	u.SetNamespace(stored.Namespace)
	u.SetName(stored.Name)
	u.SetLabels(stored.Labels)
	u.SetAnnotations(stored.Annotations)
	return nil
}

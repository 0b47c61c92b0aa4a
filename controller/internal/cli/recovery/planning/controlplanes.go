package planning

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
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

// ControlPlane is a control plane that is to return.
type ControlPlane struct {
	Name client.ObjectKey
	// Listed is its entry in the manifest of a snapshot.
	Listed backupstrategy.ManifestControlPlane
	// Own is its last state if it was deleted, and nil if its data are in the etcd's state.
	Own    *state.State
	record *state.Record
	// Stored is its entry in the recovery document, and Object is the TenantControlPlane built from that entry. Both
	// are nil if the document lacks its spec.
	Stored *sealing.ControlPlane
	Object *unstructured.Unstructured
	// DataStores are the names in its spec: first spec.dataStore, and then those of spec.dataStoreOverrides.
	DataStores []string
	// Keys are the two Secrets with its CA and its service-account key, or nil if they are not stored.
	Keys []*importer.ControlPlaneSecret

	inCluster
	ownership

	// movedAway means that it has survived on another etcd.
	movedAway bool
	// changedSince means that the user may have moved or restored it, so that it has newer data than the source.
	changedSince bool
	// NeedsRestore means that this run gives it its data with a live restore. It has another key prefix now, or its
	// data were deleted.
	NeedsRestore bool
	// Rebuilt means that one RestoreJob creates its application with its own etcd, and gives it its keys and data.
	Rebuilt bool
	// WhyOutdated is set if its data are of a later version of Kubernetes than its spec has.
	WhyOutdated string
	// RestoredAlone means that an earlier live restore has given it its data.
	RestoredAlone bool
	// WhyLacksData is why it does not get its data or keys.
	WhyLacksData string
}

// newControlPlane joins a control plane that a snapshot lists with its stored keys and spec.
func newControlPlane(record *state.Record) (*ControlPlane, error) {
	name := record.Name()
	cp := &ControlPlane{
		Name:   name,
		Listed: record.Listed,
		Own:    record.Own,
		record: record,
		Stored: state.FindStoredSpec(record.Document, name),
	}
	if keys := importer.KeysOf(record.Document, name); keys != nil {
		cp.Keys = []*importer.ControlPlaneSecret{keys.CA, keys.ServiceAccount}
	}
	if cp.Stored == nil {
		return cp, nil
	}

	cp.Object = kamaji.WholeControlPlane()
	if err := state.FillFromStored(cp.Object, cp.Stored.Object); err != nil {
		return nil, err
	}
	dataStore, _, _ := unstructured.NestedString(cp.Object.Object, "spec", "dataStore")
	overrides := fieldOfEach(cp.Object, []string{"spec", "dataStoreOverrides"}, "dataStore")
	cp.DataStores = append([]string{dataStore}, overrides...)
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

// DeploymentPath returns the path of a field in a TenantControlPlane's settings for its Deployment.
func DeploymentPath(field string) []string {
	return []string{"spec", "controlPlane", "deployment", field}
}

// planControlPlanes decides what each control plane needs, from what observeControlPlane has found.
// It decides about all of them even if one refuses the etcd, because a dry run prints their manifests.
func (o *Options) planControlPlanes(t *EtcdPlan) error {
	var refusal error
	for _, cp := range t.ControlPlanes {
		cp.ownership = t.ownershipOf(cp)
		if cp.LeftOut {
			continue
		}
		if cp.Deleting {
			cp.WhyLacksData = "it is being deleted with its data: run this command again once it is gone"
			continue
		}
		o.planData(t, cp)
		refusal = cmp.Or(refusal, o.checkKeys(t, cp))
		o.warnOfMounts(t, cp)
		warnOfEtcdArgs(t, cp)
		o.warnOfNodeGroups(t, cp)
		cp.compareVersions()
	}
	t.ControlPlanes = slices.DeleteFunc(t.ControlPlanes, func(cp *ControlPlane) bool { return cp.movedAway })
	return refusal
}

// compareVersions notices an upgrade after the last snapshot. The spec is not raised, because specs come only from the
// recovery document, and the tenant's own API server has stored the logged version.
func (cp *ControlPlane) compareVersions() {
	cp.WhyOutdated = ""
	object := cp.Object
	if cp.Exists {
		object = cp.live
	}
	if object == nil {
		return
	}
	specified, _, _ := unstructured.NestedString(object.Object, "spec", "kubernetes", "version")
	current, currentErr := version.ParseGeneric(specified)
	logged, loggedErr := version.ParseGeneric(cp.record.LoggedVersion)
	if currentErr == nil && loggedErr == nil && logged.Minor() > current.Minor() {
		cp.WhyOutdated = fmt.Sprintf("it was upgraded to Kubernetes %s after the last snapshot, but its spec has %s: "+
			"upgrade it again", cp.record.LoggedVersion, specified)
	}
}

// checkKeys refuses the etcd if a new control plane has other keys than the stored ones, because deleting that control
// plane after the restore would delete the restored data. Once it is too late for that, only the control plane is left
// out.
func (o *Options) checkKeys(t *EtcdPlan, cp *ControlPlane) error {
	if !cp.namespaceExists {
		return nil
	}

	for _, key := range cp.KeysWithOutcome(importer.Refused) {
		// Without --full, the command does not promise that a control plane of the user's has the stored keys.
		mayBeUsers := t.Resumed() || !cp.InOwnNamespace
		usersOwn := !o.Full && mayBeUsers
		// The keys in the tenant's own namespaces return before the etcd does.
		keysHadReturned := t.Action == AlreadyRestored && cp.InOwnNamespace
		rotatedSince := keysHadReturned && cp.FoundInPlace() && !cp.NeedsRestore
		// A control plane in use must keep the keys that its users and nodes have.
		inUse := cp.Survived || cp.changedSince
		if inUse || usersOwn || rotatedSince {
			t.Warnf("Secret %s/%s differs from the stored one, and is left as it is", key.Namespace, key.Name)
			continue
		}

		t.adviseDeletion(cp.Name, cp.live)
		problem := fmt.Sprintf("Secret %s/%s has other keys than the stored ones, "+
			"so control plane %s was created too early: "+
			"delete %s and its Secrets, and run this command again. That deletes the data that it has now",
			key.Namespace, key.Name, cp.Name.Name, cp.whatToDelete())
		if t.Action == Restore && cp.InOwnNamespace {
			return errors.New(problem)
		}
		cp.NeedsRestore = false
		cp.WhyLacksData = problem
		t.withdrawAdvice(cp.Name, RestoreControlPlane)
		t.withdrawAdvice(cp.Name, FinishReturn)
	}
	return nil
}

// KeysWithOutcome returns those of the control plane's Secrets whose import has this outcome.
func (cp *ControlPlane) KeysWithOutcome(outcome importer.Outcome) []*importer.ControlPlaneSecret {
	var keys []*importer.ControlPlaneSecret
	for _, key := range cp.Keys {
		if key.Outcome == outcome {
			keys = append(keys, key)
		}
	}
	return keys
}

// HasOtherKeys reports whether a stored Secret was refused, because the cluster has a different one of that name.
func (cp *ControlPlane) HasOtherKeys() bool {
	return len(cp.KeysWithOutcome(importer.Refused)) > 0
}

// ofCozystack reports whether the control plane belonged to a Cozystack application.
func (cp *ControlPlane) ofCozystack() bool {
	return cp.Stored != nil && cp.Stored.HelmRelease != nil
}

// whatToDelete names what the user must delete to remove the control plane. An owner would create it again at once.
func (cp *ControlPlane) whatToDelete() string {
	if cp.ofCozystack() {
		name := cp.Stored.HelmRelease.Labels[cozystack.LabelApplicationName]
		return "its Kubernetes application " + name + ", with its disks,"
	}
	if cp.Stored != nil && cp.Stored.Owner != "" {
		return "its " + cp.Stored.Owner
	}
	return "it"
}

// FoundInPlace reports whether the control plane exists already, and nothing is known to keep it from its data.
func (cp *ControlPlane) FoundInPlace() bool {
	return cp.Exists && cp.WhyLacksData == ""
}

// WasScaledToZero reports whether the control plane had no API server before the disaster either.
func (cp *ControlPlane) WasScaledToZero() bool {
	if cp.Object == nil {
		return false
	}
	replicas, isSet, _ := unstructured.NestedInt64(cp.Object.Object, DeploymentPath("replicas")...)
	return isSet && replicas == 0
}

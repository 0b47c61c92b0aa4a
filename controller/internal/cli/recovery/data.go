package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// usersOf returns the control planes that use the etcd now.
func (p *planner) usersOf(ctx context.Context, t *tenant) ([]kamajiv1alpha1.TenantControlPlane, error) {
	finder := &kamaji.Finder{Reader: p.reader}
	_, users, err := finder.ControlPlanes(ctx, t.name.Namespace, t.name.Name)
	return users, err
}

// checkData decides whether a control plane has the recovered data, or gets them from the etcd's restore. If not, it
// needs a restore of its own. live is empty if the control plane does not exist.
func (p *planner) checkData(ctx context.Context, t *tenant, cp *controlPlane, live *unstructured.Unstructured) error {
	cp.needsRestore = false
	cp.whyLacksData = ""
	if cp.exists {
		elsewhere, err := p.usesOtherEtcd(ctx, t, live)
		if err != nil {
			return err
		}
		if elsewhere {
			p.noteOtherEtcd(t, cp, live)
			return nil
		}
		if t.wasRestoredAlone(live.GetUID()) {
			cp.restoredAlone = true
			return nil
		}
		if !cp.survived && schemaOf(live) != cp.listed.DataStoreSchema {
			p.observeSuccessor(t, cp, live)
			return nil
		}
	}

	gone, err := p.dataAreGone(ctx, t, cp)
	if err != nil {
		return fmt.Errorf("check the data of control plane %s: %w", cp.name, err)
	}
	if !gone {
		return nil
	}
	return p.planOwnRestore(ctx, t, cp, live)
}

// schemaOf returns the schema that Kamaji has reported for a control plane, or else the requested one.
func schemaOf(live *unstructured.Unstructured) string {
	requested, _, _ := unstructured.NestedString(live.Object, "spec", "dataStoreSchema")
	return cmp.Or(reportedSchemaOf(live), requested)
}

func reportedSchemaOf(live *unstructured.Unstructured) string {
	reported, _, _ := unstructured.NestedString(live.Object, "status", "storage", "setup", "schema")
	return reported
}

// usesOtherEtcd reports whether a control plane's DataStore exists, and does not point at the etcd.
func (p *planner) usesOtherEtcd(ctx context.Context, t *tenant, live *unstructured.Unstructured) (bool, error) {
	name, _, _ := unstructured.NestedString(live.Object, "spec", "dataStore")
	overrides := fieldOfEach(live, []string{"spec", "dataStoreOverrides"}, "dataStore")
	if name == "" || len(overrides) > 0 {
		return false, nil
	}
	var dataStore kamajiv1alpha1.DataStore
	exists, err := p.getIfExists(ctx, client.ObjectKey{Name: name}, &dataStore)
	own := kamaji.DataStoresOf([]kamajiv1alpha1.DataStore{dataStore}, t.name.Namespace, t.name.Name)
	return exists && len(own) == 0, err
}

// noteOtherEtcd handles an existing control plane that uses another etcd.
func (p *planner) noteOtherEtcd(t *tenant, cp *controlPlane, live *unstructured.Unstructured) {
	if cp.survived {
		cp.movedAway = true
		t.Warnf("control plane %s has moved to another etcd, and is not changed", cp.name)
		return
	}
	if t.mayHaveServed(cp, live.GetCreationTimestamp()) {
		cp.changedSince = true
		cp.whyLacksData = "it uses the DataStore of another etcd now, and is not changed"
		return
	}
	cp.whyLacksData = "it uses the DataStore of another etcd. If that has only old data of it, delete it"
	// Only a run for all etcds has seen which of them had the control plane last.
	if p.allNamespaces {
		t.adviseDeletion(cp.name, live)
	}
}

// mayHaveServed reports whether a control plane is newer than the etcd's finished restore, or was included in it.
func (t *tenant) mayHaveServed(cp *controlPlane, created metav1.Time) bool {
	if !t.restored {
		return false
	}
	included := restoreflags.Of(t.job).Names(restoreflags.IncludeControlPlanes)
	return slices.Contains(included, cp.name.String()) || !created.Before(&t.job.CreationTimestamp)
}

// dataAreGone reports whether a control plane's data were deleted after the etcd's restore, as Kamaji does with a
// deleted control plane. A count of keys would not show that, because an API server soon creates some again.
func (p *planner) dataAreGone(ctx context.Context, t *tenant, cp *controlPlane) (bool, error) {
	if t.deleted != nil {
		return true, nil
	}
	if !t.restored {
		return false, nil
	}
	restore, err := p.reportOf(ctx, t.job)
	if err != nil || hadNoData(restore.ControlPlanes, cp) {
		return false, err
	}

	created, err := p.dataCreated(ctx, t.name, cp.listed.DataStoreSchema)
	restoredRevision := cmp.Or(restore.Snapshot.Revision, t.Revision())
	createdSince := restoredRevision > 0 && created > restoredRevision
	return created == 0 || createdSince, err
}

// reportOf returns what a RestoreJob has found in its snapshot. The report is empty if it was deleted.
func (p *planner) reportOf(ctx context.Context, job *backupsv1alpha1.RestoreJob) (report.Report, error) {
	var restore report.Report
	stored := &corev1.ConfigMap{}
	name := client.ObjectKey{Namespace: job.Namespace, Name: report.ConfigMapName(job.Name)}
	exists, err := p.getIfExists(ctx, name, stored)
	if exists {
		err = json.Unmarshal([]byte(stored.Data[report.KeyJSON]), &restore)
	}
	return restore, err
}

// hadNoData reports whether a restore has shown that the source has no objects of a control plane, which is so if its
// API server never started.
func hadNoData(found report.ControlPlanes, cp *controlPlane) bool {
	if len(found.DataStores) == 0 || found.Error != "" {
		return false
	}
	mayList := func(list report.Names, name string) bool {
		truncated := list.Count > len(list.Names)
		return truncated || slices.Contains(list.Names, name)
	}
	name := cp.name.String()
	ofExisting := mayList(found.Affected, name) && !slices.Contains(found.Lost.Names, name)
	return !ofExisting && !mayList(found.Moved, name) && !mayList(found.Deleted, cp.listed.DataStoreSchema)
}

// planOwnRestore plans a live restore of a control plane whose data are gone, if the user has asked for that.
func (p *planner) planOwnRestore(
	ctx context.Context, t *tenant, cp *controlPlane, live *unstructured.Unstructured,
) error {
	users, err := p.usersOf(ctx, t)
	if err != nil {
		return err
	}
	for i := range users {
		other := client.ObjectKeyFromObject(&users[i])
		if other != cp.name && kamaji.SchemaOf(&users[i]) == cp.listed.DataStoreSchema {
			cp.whyLacksData = "control plane " + other.String() + " has its key prefix now"
			return nil
		}
	}

	isPlaceholder := backupsv1alpha1.IsImported(live) && metav1.GetControllerOf(live) == nil
	nothingToLose := !cp.exists || isPlaceholder || awaitsRestore(live)
	otherJob := t.otherRestoreOf(live)
	at := state.FormatSecond(t.RecoveredTime())
	switch {
	case !cp.exists && !p.createsControlPlanes():
		cp.whyLacksData = "its data were deleted after the recovery. Create it, and then add " + cp.includeFlag()
	case !nothingToLose && otherJob != "":
		cp.changedSince = true
		cp.whyLacksData = "RestoreJob " + otherJob + " may have given it newer data, so it is not changed. " +
			"If it lacks data, restore it from a Backup"
	case p.includesControlPlane(cp), t.deleted != nil && nothingToLose:
		cp.needsRestore = true
	case t.deleted != nil:
		cp.whyLacksData = fmt.Sprintf("a control plane of that name is running. "+
			"To replace its data with those of %s, add %s", at, p.adviseInclude(t, cp))
	default:
		// The deletion may have been intended, and this cluster's own Backups may have later data.
		cp.whyLacksData = fmt.Sprintf("its data were deleted after the recovery. "+
			"To get those of %s back, add %s", at, p.adviseInclude(t, cp))
	}
	return nil
}

// otherRestoreOf names a job of the user's that may have restored a control plane since its creation, or returns "".
// Most entries in the history do not say which control plane they were for.
func (t *tenant) otherRestoreOf(live metav1.Object) string {
	created := live.GetCreationTimestamp()
	for _, entry := range clusterspec.History(t.cluster) {
		ofRecovery := strings.HasPrefix(entry.Job, state.MoveJobPrefix) ||
			strings.HasPrefix(entry.Job, state.EtcdJobPrefix(t.name.Name))
		ofNeighbor := entry.ControlPlaneUID != "" && entry.ControlPlaneUID != string(live.GetUID())
		if !ofRecovery && !ofNeighbor && !entry.At.Before(&created) {
			return entry.Job
		}
	}
	return ""
}

package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// restoreKeys creates the control planes' Secrets that the plan has found missing.
func (s *session) restoreKeys(ctx context.Context, t *execution.Etcd) error {
	imp := importer.Importer{Client: s.client}
	for _, cp := range t.ControlPlanes {
		// The importer writes its results into the keys, so it gets copies.
		var missing []*importer.ControlPlaneSecret
		for _, key := range cp.KeysWithOutcome(importer.Found) {
			missing = append(missing, new(*key))
		}
		// A tenant's recovery must not write Secrets into another tenant's namespace. One that is being deleted would
		// refuse them.
		mayWrite := cp.InOwnNamespace && !cp.Deleting
		if len(missing) == 0 || !mayWrite {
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
		s.printer.Reportf(t, "restored the keys of control plane %s", cp.Name)
	}
	return nil
}

// revalidateDataStores makes Kamaji check the etcd's unready DataStores again, by changing an annotation. A DataStore
// that has outlived its namespace would otherwise stay unready although its Secrets are back. Kamaji before 26.6.1-edge
// does not watch those Secrets, and Helm does not change an object that it adopts.
func (s *session) revalidateDataStores(ctx context.Context, t *execution.Etcd) error {
	dataStores, err := s.DataStoresOf(ctx, t.EtcdPlan)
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
func (s *session) createControlPlanes(ctx context.Context, t *execution.Etcd) error {
	if !s.CreatesControlPlanes() {
		return nil
	}
	dataStores, err := s.DataStoresOf(ctx, t.EtcdPlan)
	if err != nil {
		return err
	}
	ownDataStores := kamaji.DataStoreNames(dataStores)

	for _, cp := range t.ControlPlanes {
		if cp.Exists || cp.WhyLacksData != "" {
			continue
		}
		outcome := t.Outcome(cp)
		if outcome.WhyLacksData, err = s.CheckRestoredData(ctx, t.EtcdPlan, cp); err != nil {
			return err
		}
		if outcome.WhyLacksData != "" {
			continue
		}
		outcome.UID, outcome.WhyNotCreated = s.tryCreate(ctx, cp, ownDataStores)
		if outcome.WhyNotCreated == "" {
			outcome.Created = true
			s.printer.Reportf(t, "created control plane %s", cp.Name)
		}
	}
	return nil
}

// tryCreate creates a TenantControlPlane if that is safe. It returns its UID, or else why it did not.
func (s *session) tryCreate(
	ctx context.Context, cp *planning.ControlPlane, ownDataStores []string,
) (types.UID, string) {
	if obstacle := s.CreationObstacle(cp); obstacle != "" {
		return "", obstacle
	}

	// A stored spec may name any DataStore and any schema, and would then get the data of another tenant's etcd.
	for _, name := range cp.DataStores {
		if !slices.Contains(ownDataStores, name) {
			return "", fmt.Sprintf("DataStore %q does not point at this etcd", name)
		}
	}

	object := cp.Object.DeepCopy()
	if s.ReturnsAsApplication(cp) {
		object = placeholderFor(cp)
	}
	if cp.NeedsRestore {
		if err := planning.StopUntilRestored(object); err != nil {
			return "", err.Error()
		}
	}
	err := s.client.Create(ctx, object)
	if apierrors.IsAlreadyExists(err) {
		err = s.checkCreatedByOther(ctx, cp)
	}
	if err != nil {
		return "", command.Explain(err)
	}
	return object.GetUID(), ""
}

// checkCreatedByOther accepts a control plane that another client, such as Flux, has created on the recovered data.
func (s *session) checkCreatedByOther(ctx context.Context, cp *planning.ControlPlane) error {
	live := kamaji.WholeControlPlane()
	if err := s.client.Get(ctx, cp.Name, live); err != nil {
		return err
	}
	dataStore, _, _ := unstructured.NestedString(live.Object, "spec", "dataStore")
	if dataStore != cp.DataStores[0] || planning.SchemaOf(live) != cp.Listed.DataStoreSchema {
		return errors.New("another client has created it since the plan was made: run this command again")
	}
	return nil
}

// placeholderFor returns a TenantControlPlane without Pods that has the previous key prefix. An application has no
// value for the prefix, but Cluster API's provider adopts this object and keeps its prefix. It must never be deleted as
// a cleanup, because Kamaji would delete the data.
func placeholderFor(cp *planning.ControlPlane) *unstructured.Unstructured {
	object := kamaji.WholeControlPlane()
	object.SetNamespace(cp.Name.Namespace)
	object.SetName(cp.Name.Name)
	object.SetLabels(map[string]string{backupsv1alpha1.LabelImported: "true"})
	object.Object["spec"] = map[string]any{
		// The application enables Konnectivity. Kamaji refuses that update unless it has set up the add-on already.
		"addons": map[string]any{"konnectivity": map[string]any{}},
		"controlPlane": map[string]any{
			"deployment": map[string]any{"replicas": int64(0)},
			"service":    map[string]any{"serviceType": string(corev1.ServiceTypeClusterIP)},
		},
		"kubernetes":     map[string]any{"kubelet": map[string]any{}},
		"networkProfile": map[string]any{},
	}

	// These fields are required or immutable, or go into the first certificates.
	for _, field := range []string{
		"dataStore", "dataStoreSchema", "dataStoreUsername", "kubernetes.version",
		"networkProfile.clusterDomain", "networkProfile.serviceCidr", "networkProfile.podCidr",
	} {
		path := strings.Split("spec."+field, ".")
		if value, _, _ := unstructured.NestedString(cp.Object.Object, path...); value != "" {
			// This cannot fail, because all parents are maps.
			_ = unstructured.SetNestedField(object.Object, value, path...)
		}
	}
	return object
}

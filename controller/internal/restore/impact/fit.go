package impact

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// This file checks that the data fit the control planes that will serve them.

// ReviewNetworks refuses data that were written with network settings which their control plane no longer has.
// inSnapshot has those settings by prefix.
func (s Survey) ReviewNetworks(
	ctx context.Context, reader client.Reader, inSnapshot map[string]kamaji.Network, review *checkpoint.Review,
) error {
	if s.cp.Undeletes() {
		return nil // It gives a Service a new address if needed.
	}

	var accepted report.Names
	for _, plane := range s.controlPlanes {
		written, known := inSnapshot[plane.root.Prefix()]
		if !known || !s.isRestoredUser(plane) {
			continue
		}
		now, err := kamaji.NetworkOf(ctx, reader, plane.current)
		if err != nil {
			return err
		}
		conflicts := strings.Join(now.Conflicts(written), "; ")
		switch {
		case conflicts == "":
		case s.acceptsOtherNetwork(plane):
			accepted.Add(plane.name() + " (" + conflicts + ")")
		case review.Refusal == nil:
			review.Refusal = s.refuseNetwork(plane, conflicts)
		}
	}
	warnAbout(review, accepted, "the restored objects may not fit the network of %s")
	return nil
}

// acceptsOtherNetwork reports whether a conflict is only a warning. A control plane can edit the ConfigMap that shows
// its settings, so the user can always get its own data back, and it cannot block the restore of its neighbors.
func (s Survey) acceptsOtherNetwork(plane controlPlane) bool {
	if s.cp.Partial() || s.cp.Origin.SafetySnapshot {
		return true
	}
	if s.getsDataOfAnother(plane) && !s.replacesBrokenEtcd() {
		return false
	}
	return s.acceptsMisfit(plane)
}

// acceptsMisfit reports whether the user has accepted data that do not fit a control plane, or had no way to.
func (s Survey) acceptsMisfit(plane controlPlane) bool {
	// The job of a quorum recovery, or of the command recover, takes no options from the user.
	takesOptions := s.cp.Live() || s.cp.Guards.Neighbors
	return !takesOptions || s.isExplicitlyIncluded(plane)
}

// replacesBrokenEtcd reports whether the restore is a Replace of an etcd without a quorum. Kamaji cannot recreate a control
// plane there, and a Replace cannot leave one out.
func (s Survey) replacesBrokenEtcd() bool {
	// The authentication setting is known only with a quorum.
	return !s.cp.Live() && s.findings.LiveAuth == nil
}

func (s Survey) getsDataOfAnother(plane controlPlane) bool {
	return plane.state == stateRecreated || s.cp.FromPrefix != ""
}

func (s Survey) refuseNetwork(plane controlPlane, conflicts string) *checkpoint.Refusal {
	remedy := "Set that back, or restore only selected objects. To restore anyway, list it in spec.options.includeControlPlanes"
	if s.getsDataOfAnother(plane) && !s.replacesBrokenEtcd() {
		remedy = "Create the control plane again with what the data need, or restore only selected objects"
	}
	return refuse(backupsv1alpha1.ReasonNetworkMismatch,
		"the Services, Nodes or DNS names in the snapshot would not work in %s: %s. %s", plane.name(), conflicts, remedy)
}

// ReviewOverrides refuses a snapshot that lacks a resource because another etcd held it at the time. The restore would
// delete the objects that this etcd has got since.
func (s Survey) ReviewOverrides(review *checkpoint.Review) {
	var accepted report.Names
	for _, plane := range s.controlPlanes {
		if !s.isRestoredUser(plane) {
			continue
		}
		arrived := s.resourcesMovedHere(plane)
		if len(arrived) == 0 {
			continue
		}
		lacking := text.Some(arrived, maxMessageNames) + " of " + plane.name()
		if s.keepsUnnamedResources() || s.acceptsMisfit(plane) {
			accepted.Add(lacking)
		} else if review.Refusal == nil {
			review.Refusal = refuse(backupsv1alpha1.ReasonControlPlaneMoved,
				"spec.dataStoreOverrides has changed since the Backup, which lacks %s, so the restore would delete those objects. "+
					"Choose a Backup from after that change, or restore other types with spec.options.onlyResources. "+
					"To delete them, list the control plane in spec.options.includeControlPlanes", lacking)
		}
	}
	warnAbout(review, accepted, "spec.dataStoreOverrides has changed since the Backup, which lacks %s")
}

// keepsUnnamedResources reports whether a live restore changes no existing object of a type that its options do not name.
func (s Survey) keepsUnnamedResources() bool {
	scope := s.findings.Scope
	onlyCreates := scope != nil && scope.Deleted+scope.Updated == 0
	return onlyCreates || s.cp.Undeletes() || len(s.cp.OnlyResources) > 0
}

// resourcesMovedHere describes the resources that a control plane keeps in this etcd, and kept in another at the backup.
func (s Survey) resourcesMovedHere(plane controlPlane) []string {
	then, now := plane.atBackup.Overrides, kamaji.StoresByResource(plane.current)
	if len(then) == 0 {
		return nil // Either the snapshot has all resources, or the Backup does not record the overrides.
	}
	overridden := maps.Clone(then)
	maps.Copy(overridden, now)

	var moved []string
	for _, resource := range slices.Sorted(maps.Keys(overridden)) {
		storeThen := cmp.Or(then[resource], plane.atBackup.DataStore)
		storeNow := cmp.Or(now[resource], kamaji.DesiredDataStore(plane.current))
		hasMovedHere := slices.Contains(s.dataStores, storeNow) && !slices.Contains(s.dataStores, storeThen)
		if hasMovedHere && !kamaji.IsTransient(resource) {
			moved = append(moved, fmt.Sprintf("%.100s (then in DataStore %.253q)", text.Escape(resource), storeThen))
		}
	}
	return moved
}

// WarnAboutParts names the restored control planes that keep a part of their data in another etcd.
func (s Survey) WarnAboutParts(review *checkpoint.Review) {
	var names report.Names
	for _, plane := range s.controlPlanes {
		if !s.isRestoredUser(plane) {
			continue
		}
		if missing := s.partElsewhere(plane.current); missing != "" {
			names.Add(plane.name() + " keeps " + missing)
		}
	}
	if names.Count > 0 {
		review.Warnings = append(review.Warnings, checkpoint.Note{
			Code: checkpoint.CodePartOnly,
			Text: fmt.Sprintf("only a part is restored, because of spec.dataStoreOverrides: %s. "+
				"Restore the same time on the etcd of each such DataStore too", names.Join(maxMessageNames)),
		})
	}
}

// partElsewhere says what a control plane keeps in other etcds, or returns "".
func (s Survey) partElsewhere(p *kamajiv1alpha1.TenantControlPlane) string {
	here, elsewhere := kamaji.OverridesIn(p, s.dataStores)
	var parts []string
	for _, override := range elsewhere {
		parts = append(parts, fmt.Sprintf("%.100s in DataStore %.253q", text.Escape(override.Resource), override.DataStore))
	}
	if kamaji.KeepsOnlyOverridesIn(p, s.dataStores) {
		if len(here) == 0 {
			return "" // Only its Events are here.
		}
		parts = append(parts, fmt.Sprintf("most objects in DataStore %q", kamaji.DesiredDataStore(p)))
	}
	if len(parts) == 0 {
		return ""
	}
	return text.Some(parts, maxMessageNames)
}

// RecordUsers saves the UIDs of the control planes that a restore of a whole etcd gives data, for its last check.
func (s Survey) RecordUsers(review *checkpoint.Review) {
	if s.namesOneTarget() {
		return
	}
	for _, plane := range s.controlPlanes {
		if !s.isRestoredUser(plane) {
			continue
		}
		if review.Users == nil {
			review.Users = map[string]string{}
		}
		review.Users[plane.name()] = string(plane.current.UID)
	}
}

// KeepsNamed reports whether the control plane that the options name has this UID, and is not being deleted.
func (s Survey) KeepsNamed(uid string) bool {
	plane, found := s.namedControlPlane()
	return found && string(plane.current.UID) == uid && plane.current.DeletionTimestamp.IsZero()
}

package live

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// needsScope reports whether a new job has valid options that name one control plane or one prefix. Such a job needs
// both the control plane and its prefix, so the other one has to be looked up.
func needsScope(rc *steps.Context) bool {
	if rc.Request == nil {
		return false
	}
	options := rc.Request.Options
	if !options.Live() || options.AllControlPlanes() {
		return false
	}
	optionsProblem := rc.State.Request.Options
	return optionsProblem == nil
}

// resolveScope completes the options with the prefix of a control plane, or with the control plane of a prefix. It
// returns why that is not possible, or nil. stores names the DataStores of this etcd.
func resolveScope(
	options *checkpoint.Options, stores []string, controlPlanes []kamajiv1alpha1.TenantControlPlane,
) *observed.Problem {
	var available []string
	matching := map[string]*kamajiv1alpha1.TenantControlPlane{}
	var overlap *observed.Problem
	for i := range controlPlanes {
		controlPlane := &controlPlanes[i]
		name := kamaji.QualifiedName(controlPlane)
		prefix := kamaji.SchemaOf(controlPlane).Prefix()
		restorable := hasKeysIn(controlPlane, stores)
		if restorable {
			available = append(available, name)
		}

		switch {
		case restorable && askedFor(controlPlane, options):
			matching[name] = controlPlane
		case options.Prefix != "" && prefixesOverlap(options.Prefix, prefix):
			overlap = invalidOptions("spec.options.prefix is %s, and TenantControlPlane %s has its keys below %s: "+
				"restoring only some of them would be inconsistent. Give controlPlane: %s instead",
				options.Prefix, name, prefix, name)
		}
	}

	matches := slices.Sorted(maps.Keys(matching))
	switch {
	case len(matches) == 1:
		options.ControlPlane = matches[0]
		options.Prefix = kamaji.SchemaOf(matching[matches[0]]).Prefix()
		options.OnlyOverrides = kamaji.KeepsOnlyOverridesIn(matching[matches[0]], stores)
		return nil
	case len(matches) > 1:
		return invalidOptions(
			"spec.options.controlPlane: more than one control plane on this etcd is named %s: give one of %s",
			options.ControlPlane, steps.JoinNames(matches))
	case options.ControlPlane == "":
		// A prefix may belong to an unknown client of etcd, but must not overlap the prefix of a control plane.
		return overlap
	case options.ControlPlaneUID != "":
		// This option means that a tenant restores its own Kubernetes application. That tenant must not learn the names
		// of other control planes.
		return invalidOptions("%s is no longer a TenantControlPlane on this etcd", options.ControlPlane)
	}
	return invalidOptions("spec.options.controlPlane: %s is not a TenantControlPlane on this etcd; available: %s",
		options.ControlPlane, steps.JoinNames(available))
}

func invalidOptions(format string, args ...any) *observed.Problem {
	return &observed.Problem{Reason: backupsv1alpha1.ReasonOptionsInvalid, Message: fmt.Sprintf(format, args...)}
}

func prefixesOverlap(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// hasKeysIn reports whether Kamaji has set up a control plane's storage, or a part of it, in one of the DataStores.
func hasKeysIn(controlPlane *kamajiv1alpha1.TenantControlPlane, stores []string) bool {
	storage := controlPlane.Status.Storage
	overridesHere, _ := kamaji.OverridesIn(controlPlane, stores)
	usesStores := slices.Contains(stores, storage.DataStoreName) || len(overridesHere) > 0
	return storage.Setup.Schema != "" && usesStores
}

// askedFor reports whether the options name a control plane, with or without its namespace, or give its exact prefix.
func askedFor(controlPlane *kamajiv1alpha1.TenantControlPlane, options *checkpoint.Options) bool {
	byName := options.ControlPlane == kamaji.QualifiedName(controlPlane) || options.ControlPlane == controlPlane.Name
	byPrefix := options.Prefix == kamaji.SchemaOf(controlPlane).Prefix()
	return byName || byPrefix
}

// controlPlanesToScale returns the control planes that the restore scales down or up, as namespace/name.
func controlPlanesToScale(ctx context.Context, rc *steps.Context) ([]string, error) {
	cp := rc.Checkpoint
	// A restore that keeps the API servers running scales nothing down. It needs the control planes only after the
	// write. It may then have to mark them as half restored, or to scale them up because an earlier restore has left
	// them stopped.
	writeEnded := cp.Written != nil || steps.EndsHalfRestored(rc.State)
	if cp.KeepRunning && !writeEnded {
		return nil, nil
	}

	if cp.ControlPlane != "" {
		return []string{cp.ControlPlane}, nil
	}
	if !cp.AllControlPlanes() {
		// The prefix belongs to another client of etcd.
		return nil, nil
	}
	return rc.ControlPlaneNames(ctx, rc.Finder(), func(controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
		return !steps.NotInRestore(cp, controlPlane) // Its keys do not change, so it is not scaled.
	})
}

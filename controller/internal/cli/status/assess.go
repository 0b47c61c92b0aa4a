package status

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
)

// assessAll returns the assessments of all etcds. It prefers the EtcdProtections, and reads the etcds' own objects if
// any EtcdProtection is missing or out of date. If the user may not read those objects, it returns the EtcdProtections
// that are current, together with fleet.ErrIncomplete.
func assessAll(
	ctx context.Context, env *command.Env, source fleet.Source, omitted *command.Omissions,
) ([]*fleet.Etcd, error) {
	stored, storedErr := source.Stored(ctx, metav1.NamespaceAll)
	if len(stored) > 0 && storedErr == nil {
		return stored, nil
	}

	loaded, loadErr := source.Load(ctx, metav1.NamespaceAll, omitted)
	objectsUnreadable := loadErr != nil || slices.ContainsFunc(loaded, fleet.IsIncomplete)
	if objectsUnreadable && len(stored) > 0 {
		return stored, storedErr
	}
	noteProtectionsUnused(env, storedErr)
	return loaded, loadErr
}

// assessOne returns the assessment of one etcd. It prefers the etcd's own objects, because the EtcdProtection follows a
// change only after a few seconds.
//
// The EtcdProtection fills in what the user may not read. If the user cannot assess the health or the protection,
// assessOne returns the stored assessment instead. Otherwise it takes from it only the problems of the control planes,
// because no tenant may list control planes.
func assessOne(
	ctx context.Context, env *command.Env, source fleet.Source, key client.ObjectKey, omitted *command.Omissions,
) (*fleet.Etcd, error) {
	allLoaded, loadErr := source.Load(ctx, key.Namespace, omitted)
	loaded := findEtcd(allLoaded, key.Name)

	lacksPermissions := len(omitted.List()) > 0
	if lacksPermissions {
		allStored, storedErr := source.Stored(ctx, key.Namespace)
		stored := findEtcd(allStored, key.Name)
		incomplete := loaded == nil || loaded.Incomplete
		switch {
		case incomplete && stored != nil:
			// The stored assessment lacks nothing, so the missing permissions no longer matter.
			*omitted = command.Omissions{}
			return stored, nil
		case incomplete:
			noteProtectionsUnused(env, storedErr)
		case stored != nil:
			loaded.AddControlPlanesOf(stored.Assessment)
		}
	}

	if loadErr != nil {
		return nil, loadErr
	}
	if loaded == nil {
		return nil, command.Errorf(command.ExitNotFound, "namespace %s has no etcd %q", key.Namespace, key.Name)
	}
	return loaded, nil
}

// noteProtectionsUnused tells the user why the EtcdProtections are not used. It prints nothing if err is nil.
func noteProtectionsUnused(env *command.Env, err error) {
	if err != nil {
		env.Notef("EtcdProtections are not used: %s\n", command.Explain(err))
	}
}

// findEtcd returns the etcd with this name, or nil.
func findEtcd(etcds []*fleet.Etcd, name string) *fleet.Etcd {
	for _, e := range etcds {
		if e.Name == name {
			return e
		}
	}
	return nil
}

package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/source"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// This file finds the control plane that export writes. A snapshot does not say whose keys it has, so that comes from
// the lists of control planes in Backups.

// goneError refuses a state that lacks the control plane. An earlier state may have it.
type goneError struct{ error }

// openBackup finds the owner in a Backup's list, and downloads the snapshot.
func (e *exportRun) openBackup(ctx context.Context, in input) error {
	c, namespace, err := e.env.Connect()
	if err != nil {
		return err
	}
	backup, err := source.ReadBackup(ctx, c, hint.NewScope(e.env.Flags, namespace), source.BackupName(in.arg))
	if err != nil {
		return err
	}
	if named, etcd := e.sourceOptions.Etcd, backup.Spec.ApplicationRef.Name; named != "" && named != etcd {
		return command.Errorf(command.ExitUsage,
			"--etcd is %q, but Backup %q is of etcd %q. Leave the flag out, or name another Backup", named, backup.Name, etcd)
	}
	e.at = backup.Spec.TakenAt.Time
	e.backup = backup.Name
	e.sourceOptions.Etcd = backup.Spec.ApplicationRef.Name
	if err := e.readKamaji(ctx, c, backup); err != nil {
		return err
	}

	listed := backupstrategy.ControlPlanesIn(backup)
	if err := e.selectOwner(listed); err != nil {
		return err
	}
	if e.owner.HalfRestored {
		return e.refuseHalfRestored()
	}
	if e.snapshot, err = e.sourceOptions.Open(ctx, e.env, in.arg); err == nil {
		e.opened = append(e.opened, e.snapshot.File)
	}
	return err
}

// readKamaji reads the DataStores of a Backup's etcd, and the control planes of all etcds.
func (e *exportRun) readKamaji(ctx context.Context, c client.Reader, backup *backupsv1alpha1.Backup) error {
	finder := kamaji.Finder{Reader: deps.Uncached{Reader: c}}
	stores, err := finder.DataStores(ctx, backup.Namespace, backup.Spec.ApplicationRef.Name)
	if err != nil {
		return err
	}
	e.dataStores = kamaji.DataStoreNames(stores)
	e.current, err = finder.AllControlPlanes(ctx)
	return err
}

// selectOwner finds --control-plane among the control planes that used the etcd.
func (e *exportRun) selectOwner(users backupstrategy.ControlPlanes) error {
	var names []string
	for _, user := range users {
		if e.isSelected(user) && !slices.Contains(names, user.QualifiedName()) {
			e.owner = user
			names = append(names, user.QualifiedName())
		}
	}
	if len(names) > 1 {
		return command.Errorf(command.ExitUsage, "several control planes are named %q. Set --control-plane to one of: %s",
			e.controlPlane, strings.Join(names, ", "))
	}
	if len(names) == 0 || e.usedOnlyAnOverride() {
		return goneError{command.Errorf(command.ExitNotFound,
			"no control plane %q is known to have used this etcd at %s. Keys that a move or a deletion has left behind "+
				"are not exported", e.controlPlane, text.ExactTime(e.at))}
	}

	for _, user := range users {
		if user.QualifiedName() != e.owner.QualifiedName() && strings.HasPrefix(user.Prefix(), e.owner.Prefix()) {
			return e.refuseShared(user.QualifiedName())
		}
	}
	return nil
}

// checkNested refuses keys that include another control plane whose prefix is below the owner's. selectOwner does not
// know one that has moved away, or that no Backup lists yet.
func (e *exportRun) checkNested(keys *keyspace.Snapshot) error {
	for i := range e.current {
		other := recovery.Describe(&e.current[i])
		isNested := other.DataStoreSchema != e.owner.DataStoreSchema && strings.HasPrefix(other.Prefix(), e.owner.Prefix())
		if isNested && life.IsWholeIn(keys, other.Prefix()) {
			return e.refuseShared(other.QualifiedName())
		}
	}
	return nil
}

func (e *exportRun) refuseShared(other string) error {
	return command.Errorf(command.ExitFailed, "%s also has keys below %s, so %s cannot be exported alone",
		other, e.owner.Prefix(), e.owner.QualifiedName())
}

func (e *exportRun) isSelected(p backupstrategy.ManifestControlPlane) bool {
	return e.controlPlane == p.Name || e.controlPlane == p.QualifiedName()
}

// usedOnlyAnOverride reports whether the owner is listed only because of its dataStoreOverrides. Its other keys on this
// etcd are then left over from a move.
func (e *exportRun) usedOnlyAnOverride() bool {
	now := e.ownerNow()
	if now == nil || e.owner.HalfRestored || slices.Contains(e.dataStores, e.owner.DataStore) {
		return false
	}
	return slices.ContainsFunc(now.Spec.DataStoreOverrides, func(override kamajiv1alpha1.DataStoreOverride) bool {
		return slices.Contains(e.dataStores, override.DataStore)
	})
}

func (e *exportRun) ownerNow() *kamajiv1alpha1.TenantControlPlane { return e.findCurrent(e.owner) }

// findCurrent returns the TenantControlPlane of a listed control plane, or nil if it was deleted.
func (e *exportRun) findCurrent(listed backupstrategy.ManifestControlPlane) *kamajiv1alpha1.TenantControlPlane {
	for i := range e.current {
		if p := &e.current[i]; life.Of(p).Is(life.OfEntry(listed)) {
			return p
		}
	}
	return nil
}

// describeCurrent lists the present control planes: those of this etcd, and those of others. The entries of the latter
// have no DataStore, because they have another now.
func (e *exportRun) describeCurrent() (here, elsewhere backupstrategy.ControlPlanes) {
	for i := range e.current {
		p := &e.current[i]
		entry := recovery.Describe(p)
		entry.UID = string(p.UID)
		entry.KubernetesVersion = cmp.Or(p.Status.Kubernetes.Version.Version, p.Spec.Kubernetes.Version)
		if slices.Contains(e.dataStores, entry.DataStore) {
			here = append(here, entry)
		} else {
			entry.DataStore = ""
			elsewhere = append(elsewhere, entry)
		}
	}
	return here, elsewhere
}

func (e *exportRun) refuseHalfRestored() error {
	return command.Errorf(command.ExitFailed, "at %s, a restore or Kamaji's migration had not finished with the keys "+
		"of %s. Choose a Backup or a time before or after that", text.ExactTime(e.at), e.owner.QualifiedName())
}

// earlierStateAdvice returns the command that exports the last state with the control plane, or "". The export is
// refused in any case, so errors only shorten the advice.
func (e *exportRun) earlierStateAdvice(ctx context.Context) string {
	if e.log == nil {
		if e.log, _ = e.sourceOptions.OpenLog(ctx, e.env, e.controlPlane); e.log == nil {
			return ""
		}
	}
	earlier := slices.DeleteFunc(slices.Clone(e.log.Backups), func(b *backupsv1alpha1.Backup) bool {
		return b.Spec.TakenAt.After(e.at)
	})
	last, found := life.LastWholeBackup(earlier, func(p backupstrategy.ManifestControlPlane) bool {
		// A successor with the same prefix is listed as intact, although it has only the remains.
		isRefused := p.UID == e.owner.UID && p.DataStore == e.owner.DataStore && !e.owner.Deleting
		isRefusedOwner := e.owner.Name != "" && isRefused
		return e.isSelected(p) && !isRefusedOwner
	})
	if !found {
		return ""
	}

	e.repeatedArgs = nil
	deletion := e.deletionAfter(ctx, last)
	if deletion == nil {
		return fmt.Sprintf("\nBackup %s of %s is the last that has it:\n  %s",
			last.Backup.Name, text.ExactTime(last.State.Time), e.commandWithBase(last.Backup.Name))
	}
	e.repeatedArgs = []string{"--at=" + text.ExactTime(deletion.Before)}
	return fmt.Sprintf("\nIt was deleted after %s. To export that state, run:\n  %s",
		text.ExactTime(deletion.Before), e.commandWithBase(last.Backup.Name))
}

// deletionAfter returns the deletion of a control plane in the change log of its last whole Backup, or nil. It also
// returns nil if the moment before that deletion is no state to go back to.
func (e *exportRun) deletionAfter(ctx context.Context, last life.Last) *changelogstate.Deletion {
	if last.HalfRestoredLater {
		return nil
	}
	reader, err := e.log.From(ctx, last.Backup)
	if err != nil {
		return nil
	}
	search := last.DeletionSearch()
	_, _ = reader.Read(ctx, changelog.Target{Latest: true}, func(revision changelog.Revision) error {
		if search.Observe(revision); search.Decided() {
			return errors.New("the rest of the log is not needed")
		}
		return nil
	})
	return search.Deletion()
}

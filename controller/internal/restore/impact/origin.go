package impact

import (
	"fmt"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// This file checks whose data a single control plane gets. With the option fromPrefix, a restore copies the keys of a
// deleted control plane, the predecessor, to the prefix of its successor.

// controlPlaneWithPrefix returns the name of the control plane that has a prefix on any DataStore, or "".
func controlPlaneWithPrefix(all []kamajiv1alpha1.TenantControlPlane, prefix string) string {
	for i := range all {
		if kamaji.SchemaOf(&all[i]).Prefix() == prefix {
			return kamaji.QualifiedName(&all[i])
		}
	}
	return ""
}

func refuse(reason, format string, args ...any) *checkpoint.Refusal {
	return &checkpoint.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// checkOrigin applies to the restore of a single control plane. It refuses the restore if the snapshot's keys belong to
// another control plane.
func (s Survey) checkOrigin() *checkpoint.Refusal {
	plane, found := s.namedControlPlane()
	if !found {
		return nil
	}

	if refusal := s.checkControlPlaneUID(plane); refusal != nil {
		return refusal
	}
	return s.checkFromPrefix(plane)
}

// checkControlPlaneUID enforces the option controlPlaneUID, which keeps a Kubernetes application from reaching the data
// of any other control plane.
func (s Survey) checkControlPlaneUID(plane controlPlane) *checkpoint.Refusal {
	uid := s.cp.ControlPlaneUID
	if uid == "" {
		return nil
	}

	prefixIsShared := len(s.controlPlanes) > 1
	matchesNow := uid == string(plane.current.UID) || s.cp.ReturnsApplication()
	matchesBackup := uid == plane.atBackup.UID
	if !prefixIsShared && matchesNow && matchesBackup {
		return nil
	}
	return refuse(backupsv1alpha1.ReasonControlPlaneNotInBackup,
		"the keys below %s do not belong to the control plane with UID %s alone, both in the Backup and now",
		s.cp.Prefix, uid)
}

// checkFromPrefix refuses the option fromPrefix if it could lead to two copies of one control plane, or if the keys may
// not be those of a predecessor.
func (s Survey) checkFromPrefix(plane controlPlane) *checkpoint.Refusal {
	fromPrefix := s.cp.FromPrefix
	if s.fromPrefixUser != "" {
		return refuse(backupsv1alpha1.ReasonPrefixNotMovable,
			"%s still has the prefix %s, and the controllers of a copy could delete its disks. "+
				"Restore that control plane itself, without spec.options.fromPrefix",
			s.fromPrefixUser, fromPrefix)
	}
	if fromPrefix == "" {
		return nil
	}

	nameAtBackup := plane.atBackup.Name
	switch {
	case nameAtBackup != "" && nameAtBackup != plane.name():
		return refuse(backupsv1alpha1.ReasonPrefixNotMovable,
			"the keys below %s are those of %s, and only a successor of that name gets them, "+
				"so that there are never two copies",
			fromPrefix, nameAtBackup)
	case nameAtBackup == "" && !s.isExplicitlyIncluded(plane):
		return refuse(backupsv1alpha1.ReasonControlPlaneNotNamed,
			"the Backup does not say whose keys are below %s, and they may be left over from an earlier move. "+
				"If they are its predecessor's, list %s in spec.options.includeControlPlanes",
			fromPrefix, plane.name())
	}
	return nil
}

// checkEncryptionAllowsMove refuses the option fromPrefix for values that cannot be decrypted below another prefix. The
// providers aesgcm and kms authenticate the etcd key together with the value.
func (s Survey) checkEncryptionAllowsMove(facts database.Facts) *checkpoint.Refusal {
	fromPrefix := s.cp.FromPrefix
	if fromPrefix == "" {
		return nil
	}

	// Package keysync has already moved the predecessor's entries in the facts to the new prefix.
	for _, key := range facts.Encryption[string(backupstrategy.SchemaOfPrefix(s.cp.Prefix))] {
		provider, _, _ := strings.Cut(key.Name, ":")
		if provider == "aesgcm" || provider == "kms" {
			return refuse(backupsv1alpha1.ReasonPrefixNotMovable,
				"values that are encrypted with %s can be decrypted only below %s. Delete the control plane, "+
					"restore its CA and service-account keys again, and create it with spec.dataStoreSchema: %s",
				report.Printable(key.Name), fromPrefix, backupstrategy.SchemaOfPrefix(fromPrefix))
		}
	}
	return nil
}

// servesWithoutData reports whether a successor runs API servers although it has yet to get its predecessor's keys.
func servesWithoutData(s Survey, plane controlPlane) bool {
	return s.cp.FromPrefix != "" && plane.usesThisEtcd() && plane.replicas() > 0
}

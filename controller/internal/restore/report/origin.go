package report

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// userOf returns the name of the control plane that has a prefix, on any DataStore, or "".
func userOf(all []kamajiv1alpha1.TenantControlPlane, prefix string) string {
	for i := range all {
		if prefixOf(kamaji.SchemaOf(&all[i])) == prefix {
			return kamaji.QualifiedName(&all[i])
		}
	}
	return ""
}

func refuse(reason, format string, args ...any) *checkpoint.Refusal {
	return &checkpoint.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// originRefusal checks whose data a single control plane would get.
func (s Survey) originRefusal() *checkpoint.Refusal {
	i := slices.IndexFunc(s.controlPlanes, controlPlane.uses)
	if !s.named() || i < 0 {
		return nil
	}
	p, uid := s.controlPlanes[i], s.cp.ControlPlaneUID
	predecessor := slices.IndexFunc(s.cp.Origin.ControlPlanes, func(o checkpoint.OriginControlPlane) bool {
		return o.Name == p.name() && o.Schema != p.root
	})
	switch {
	case uid != "" && (len(s.controlPlanes) > 1 || uid != string(p.current.UID) || uid != p.atBackup.UID):
		return refuse(backupsv1alpha1.ReasonControlPlaneNotInBackup,
			"the keys below %s do not belong to the control plane with UID %s alone, both in the Backup and now", s.cp.Prefix, uid)
	case s.original != "":
		return refuse(backupsv1alpha1.ReasonPrefixNotMovable, "%s still has the prefix %s, and the controllers of a copy could delete its disks. "+
			"Restore that control plane itself, without spec.options.fromPrefix", s.original, s.cp.FromPrefix)
	case s.cp.FromPrefix != "" && p.atBackup.Name != "" && p.atBackup.Name != p.name():
		return refuse(backupsv1alpha1.ReasonPrefixNotMovable, "the keys below %s are those of %s, and only a successor of that name gets them, "+
			"so that there are never two copies", s.cp.FromPrefix, p.atBackup.Name)
	case s.cp.FromPrefix != "" && p.atBackup.Name == "" && !s.lists(p):
		return refuse(backupsv1alpha1.ReasonControlPlaneNotNamed, "the Backup does not say whose keys are below %s, and they may be left over "+
			"from an earlier move. If they are its predecessor's, list %s in spec.options.includeControlPlanes", s.cp.FromPrefix, p.name())
	case p.state == absent && predecessor >= 0:
		return refuse(backupsv1alpha1.ReasonPrefixNotFound, "the snapshot has no key below %s, but it has a predecessor of %s. "+
			"To restore its data and Secrets, set spec.options.fromPrefix to %s",
			s.cp.Prefix, p.name(), prefixOf(s.cp.Origin.ControlPlanes[predecessor].Schema))
	}
	return nil
}

// boundEncryption refuses to move values whose provider authenticates their etcd key.
func (s Survey) boundEncryption(facts artifact.Facts) *checkpoint.Refusal {
	for _, key := range facts.Encryption[strings.Trim(s.cp.Prefix, "/")] {
		if provider, _, _ := strings.Cut(key.Name, ":"); s.cp.FromPrefix != "" && (provider == "aesgcm" || provider == "kms") {
			return refuse(backupsv1alpha1.ReasonPrefixNotMovable, "values that are encrypted with %s can be decrypted only below %s. "+
				"Delete the control plane, restore its CA and service-account keys again, and create it with spec.dataStoreSchema: %s",
				printable(key.Name), s.cp.FromPrefix, strings.Trim(s.cp.FromPrefix, "/"))
		}
	}
	return nil
}

func servedEmpty(s Survey, p controlPlane) bool {
	return s.cp.FromPrefix != "" && p.uses() && ptr.Deref(p.current.Spec.ControlPlane.Deployment.Replicas, 1) > 0
}

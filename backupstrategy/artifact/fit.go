package artifact

import (
	"cmp"
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	// defaultQuota is etcd's default.
	defaultQuota = 2 << 30
	// quotaReserve is a divisor: 1/20 of the quota stays free, so that the restored cluster's first writes do not raise
	// a NOSPACE alarm.
	quotaReserve = 20
	// volumeFactor is the number of copies on the data volume: the first member downloads the object to that volume,
	// and unpacks it there.
	volumeFactor = 2
	// walBytes is the space for etcd's WAL on the data volume. Its files have 64 MB, and the next file is preallocated.
	walBytes = 128 << 20
)

// Target is the cluster that a snapshot is to be restored into.
type Target struct {
	Version     string // spec.version
	QuotaBytes  int64  // spec.options quota-backend-bytes; 0 means etcd's own default
	VolumeBytes int64  // spec.storage.size; 0 if unknown
	AuthEnabled bool   // spec.auth.enabled
	// AllowMinor accepts a snapshot of an adjacent or unknown minor version.
	AllowMinor bool
}

// Fit returns an error if a snapshot cannot be restored into the target. The argument size is the size of the object
// that the restore starts from.
func Fit(f database.Facts, size int64, t Target) error {
	return cmp.Or(
		fitVersion(f.Minor(), t),
		fitQuota(size, t),
		FitVolume(size, t),
		fitAuth(f.Auth, t),
		fitAlarms(f.Alarms),
	)
}

func versionUnsupported(format string, args ...any) error {
	return fault.Terminalf(backupsv1alpha1.ReasonVersionUnsupported, format, args...)
}

// fitVersion checks that the target can run data of the snapshot's minor version, which is empty if it is unknown.
func fitVersion(snapshot string, t Target) error {
	target := database.MinorOf(t.Version)
	if target == "" {
		return versionUnsupported("spec.version %q is not of the form X.Y.Z", t.Version)
	}
	if snapshot == target {
		return nil
	}

	if snapshot == "" {
		if t.AllowMinor {
			return nil
		}
		return versionUnsupported("the snapshot does not record its etcd version: "+
			"set spec.options.allowOtherMinor to true if it is from %s or the previous minor version", target)
	}

	isUpgrade := isNextMinor(snapshot, target)
	isDowngrade := isNextMinor(target, snapshot)
	switch {
	case !isUpgrade && !isDowngrade:
		return versionUnsupported("the snapshot is from etcd %s and spec.version is %s: "+
			"etcd upgrades one minor version at a time; "+
			"choose a Backup of a closer version, or restore it onto %s elsewhere and upgrade that",
			snapshot, t.Version, snapshot)
	case t.AllowMinor:
		return nil
	case isDowngrade:
		return versionUnsupported("the snapshot is from etcd %s and spec.version is %s: "+
			"an older etcd may not understand newer data; "+
			"restore onto %s, or set spec.options.allowOtherMinor to true", snapshot, t.Version, snapshot)
	default:
		return versionUnsupported("the snapshot is from etcd %s and spec.version is %s: "+
			"restore onto %s and upgrade afterwards, or set spec.options.allowOtherMinor to true",
			snapshot, t.Version, snapshot)
	}
}

// isNextMinor reports whether to is the minor version after from.
func isNextMinor(from, to string) bool {
	var major, minor int
	if _, err := fmt.Sscanf(from, "%d.%d", &major, &minor); err != nil {
		return false
	}
	return to == fmt.Sprintf("%d.%d", major, minor+1)
}

// fitQuota compares the size of the entire file, including free pages, as etcd does.
func fitQuota(size int64, t Target) error {
	quota := t.QuotaBytes
	if quota <= 0 {
		quota = defaultQuota
	}
	if allowed := quota - quota/quotaReserve; size > allowed {
		return fault.Terminalf(backupsv1alpha1.ReasonQuotaTooSmall,
			"the restored database takes %d bytes and the quota is %d, of which %d may be filled: "+
				"raise spec.options.quotaBackendBytes of the EtcdCluster, "+
				"or the cluster would come up read-only with a NOSPACE alarm",
			size, quota, allowed)
	}
	return nil
}

// FitVolume returns an error if the target's data volume is too small to restore an object of this size.
func FitVolume(size int64, t Target) error {
	need := volumeFactor*size + walBytes
	usable := UsableBytes(t.VolumeBytes)
	sizeUnknown := t.VolumeBytes <= 0
	if sizeUnknown || need <= usable {
		return nil
	}

	minGiB := divideUp(VolumeFor(need), 1<<30)
	return fault.Terminalf(backupsv1alpha1.ReasonVolumeTooSmall,
		"a restore of %d bytes needs about %d bytes on the data volume; spec.storage.size is %d, "+
			"and the file system leaves about %d of them: "+
			"raise it to %dGi", size, need, t.VolumeBytes, usable, minGiB)
}

// fitAuth accepts authentication in the snapshot without spec.auth, because etcd then takes the user from the client
// certificate. Whether that user exists is for the caller to check, in Auth.RootUsers.
func fitAuth(a database.Auth, t Target) error {
	if t.AuthEnabled && !a.Enabled {
		return fault.Terminalf(backupsv1alpha1.ReasonAuthMismatch,
			"spec.auth is on, but auth is off in the snapshot: the operator could not log in")
	}
	return nil
}

// fitAlarms rejects a CORRUPT alarm, which would be restored too and stop the member from serving. It accepts a NOSPACE
// alarm, because that alarm is disarmed after a restore.
func fitAlarms(alarms []database.Alarm) error {
	for _, a := range alarms {
		if a.Type == database.AlarmCorrupt {
			return fault.Terminalf(backupsv1alpha1.ReasonCorruptAlarm,
				"the snapshot was taken during a CORRUPT alarm of member %s. The alarm would be restored too, "+
					"and etcd would serve no requests: "+
					"choose a Backup from before the alarm", a.MemberID)
		}
	}
	return nil
}

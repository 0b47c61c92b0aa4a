package specdiff

import (
	"fmt"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
)

// CheckVersionChange explains why etcd cannot, or should not, change from one version to another. It is empty if the change is safe.
func CheckVersionChange(from, to string) string {
	f, t := parseVersion(from), parseVersion(to)
	switch {
	case f.Major() != t.Major():
		return "changing the major version requires a backup and a restore"
	case t.Minor() < f.Minor():
		return "downgrading to an earlier minor version requires a backup and a restore"
	case t.Minor() > f.Minor()+1:
		return fmt.Sprintf("etcd upgrades one minor version at a time: go to %d.%d first", f.Major(), f.Minor()+1)
	case f.Minor() == 5 && t.Minor() == 6 && f.Patch() < 26:
		return "before 3.6 every member has to run 3.5.26 or later"
	case f.Minor() == 6 && t.Minor() == 7 && f.Patch() < 11:
		return "before 3.7 every member has to run 3.6.11 or later"
	}
	return ""
}

// MixedMinors reports whether the members run more than one minor version. etcd keeps the data in the format of the lowest one until all
// members are upgraded, so the upgrade can still be reverted.
func MixedMinors(members []Member) bool {
	minors := map[string]bool{}
	for _, m := range members {
		if runs := m.RunningVersion(); runs != "" {
			minors[database.MinorOf(runs)] = true
		}
	}
	return len(minors) > 1
}

// VersionConflict explains why the members cannot move from the versions that they run to another. It is empty if they can.
func VersionConflict(members []Member, to string) string {
	mixed, target := MixedMinors(members), parseVersion(to)
	for _, m := range members {
		runs := m.RunningVersion()
		if runs == "" || mixed && parseVersion(runs).Major() == target.Major() && parseVersion(runs).Minor() == target.Minor()+1 {
			continue
		}
		if why := CheckVersionChange(runs, to); why != "" {
			return fmt.Sprintf("etcd %s, which does not fit %s of member %s: %s", to, runs, m.Name, why)
		}
	}
	return ""
}

// parseVersion returns 0.0 for an invalid version, which is then reported as another major version.
func parseVersion(s string) *version.Version {
	if v, err := version.ParseGeneric(s); err == nil {
		return v
	}
	return version.MajorMinor(0, 0)
}

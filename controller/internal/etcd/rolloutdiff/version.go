package rolloutdiff

import (
	"fmt"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
)

// These are the oldest patch versions from which etcd may be upgraded to the next minor version.
const (
	minPatchBefore36 = 26
	minPatchBefore37 = 11
)

// CheckVersionChange explains why etcd cannot, or should not, change from one version to another. It returns "" if the
// change is safe.
func CheckVersionChange(from, to string) string {
	current := parseVersion(from)
	target := parseVersion(to)
	upgradesTo36 := current.Minor() == 5 && target.Minor() == 6
	upgradesTo37 := current.Minor() == 6 && target.Minor() == 7

	switch {
	case current.Major() != target.Major():
		return "changing the major version requires a backup and a restore"
	case target.Minor() < current.Minor():
		return "downgrading to an earlier minor version requires a backup and a restore"
	case target.Minor() > current.Minor()+1:
		return fmt.Sprintf("etcd upgrades one minor version at a time: go to %d.%d first",
			current.Major(), current.Minor()+1)
	case upgradesTo36 && current.Patch() < minPatchBefore36:
		return "before 3.6 every member has to run 3.5.26 or later"
	case upgradesTo37 && current.Patch() < minPatchBefore37:
		return "before 3.7 every member has to run 3.6.11 or later"
	}
	return ""
}

// firstSecure has the first release of each minor version without CVE-2026-73500, a denial of service, and without
// CVE-2026-73499, with which a user can watch the keys of others. With authentication on, these releases also let every
// user call Status, from which kube-apiserver learns etcd's features; 3.5.32 and 3.6.12 restored that.
var firstSecure = []string{"3.5.33", "3.6.14", "3.7.1"}

// firstWithoutBypass has the first release of each minor version in which a user who may read one key cannot read
// beyond it. The notes of charts/etcd have both lists.
var firstWithoutBypass = []string{"3.5.37", "3.6.18", "3.7.5"}

// SecurityFixFor returns the patch release to which a version should be raised if it cannot isolate control planes at
// all, or face untrusted clients. It returns "" if the version is recent enough for that, or unknown.
func SecurityFixFor(v string) string {
	if laterPatch(v, firstSecure) == "" {
		return ""
	}
	return BypassFixFor(v)
}

// BypassFixFor returns the patch release that ends the known bypasses of a version's authorization, or "". Unless
// SecurityFixFor objects too, such a version is only reported: isolated etcds run it, and must stay restorable.
func BypassFixFor(v string) string {
	return laterPatch(v, firstWithoutBypass)
}

// laterPatch returns the release that has the minor version of v and is later than v, or "".
func laterPatch(v string, releases []string) string {
	parsed := parseVersion(v)
	for _, release := range releases {
		if fix := parseVersion(release); parsed.Minor() == fix.Minor() && parsed.LessThan(fix) {
			return release
		}
	}
	return ""
}

// MixedMinors reports whether the members run more than one minor version. etcd keeps the data in the format of the
// lowest minor version until all members are upgraded, so such an upgrade can still be reverted.
func MixedMinors(members []Member) bool {
	minors := map[string]bool{}
	for _, member := range members {
		if running := member.RunningVersion(); running != "" {
			minors[database.MinorOf(running)] = true
		}
	}
	return len(minors) > 1
}

// VersionConflict explains why the members cannot change to the given version, or returns "" if they can. An unfinished
// upgrade may return to the previous minor version.
func VersionConflict(members []Member, to string) string {
	upgradeUnfinished := MixedMinors(members)
	for _, member := range members {
		running := member.RunningVersion()
		if running == "" {
			continue
		}
		if revertsUpgrade := upgradeUnfinished && isOneMinorAhead(running, to); revertsUpgrade {
			continue
		}
		if why := CheckVersionChange(running, to); why != "" {
			return fmt.Sprintf("etcd %s, which does not fit %s of member %s: %s", to, running, member.Name, why)
		}
	}
	return ""
}

// isOneMinorAhead reports whether the minor version of a directly follows the minor version of b.
func isOneMinorAhead(a, b string) bool {
	newer := parseVersion(a)
	older := parseVersion(b)
	return newer.Major() == older.Major() && newer.Minor() == older.Minor()+1
}

// parseVersion returns 0.0 for an invalid version, which CheckVersionChange then reports as another major version.
func parseVersion(s string) *version.Version {
	parsed, err := version.ParseGeneric(s)
	if err != nil {
		return version.MajorMinor(0, 0)
	}
	return parsed
}

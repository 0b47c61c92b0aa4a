package specdiff

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
)

// VersionPath says why etcd cannot, or should not, go from one version to another; empty where it can.
func VersionPath(from, to string) string {
	f, t := numbers(from), numbers(to)
	switch {
	case f[0] != t[0]:
		return "another major version takes a backup and a restore"
	case t[1] < f[1]:
		return "going back to an earlier minor version takes a backup and a restore"
	case t[1] > f[1]+1:
		return fmt.Sprintf("etcd takes one minor version at a time: go to %d.%d first", f[0], f[1]+1)
	case f[1] == 5 && t[1] == 6 && f[2] < 26:
		return "before 3.6 every member has to run 3.5.26 or later"
	case f[1] == 6 && t[1] == 7 && f[2] < 11:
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

// Misfit explains why the members cannot move to a version, judged by the versions that they run. It is empty if they can.
func Misfit(members []Member, to string) string {
	mixed := MixedMinors(members)
	for _, m := range members {
		runs := m.RunningVersion()
		if runs == "" || mixed && numbers(runs)[0] == numbers(to)[0] && numbers(runs)[1] == numbers(to)[1]+1 {
			continue
		}
		if why := VersionPath(runs, to); why != "" {
			return fmt.Sprintf("etcd %s, which does not fit %s of member %s: %s", to, runs, m.Name, why)
		}
	}
	return ""
}

func numbers(version string) [3]int {
	var n [3]int
	for i, part := range strings.SplitN(version, ".", 3) {
		n[i], _ = strconv.Atoi(part) // the CRD lets nothing else through
	}
	return n
}

package drift

import (
	"fmt"
	"strconv"
	"strings"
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

package impact

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Kamaji gives a control plane that is created again a new prefix, unless its spec names the old one. Nothing reads the
// predecessor's prefix then, and only a restore with the option fromPrefix returns the data. Every method says so in the
// same words.

// maxMessageCommands limits the commands in one message.
const maxMessageCommands = 3

// previousRootOf returns the root under which the Backup lists the predecessor of a control plane that the snapshot
// lacks. It is empty if there is no predecessor, or if the option fromPrefix or another control plane has taken that root.
func (s Survey) previousRootOf(plane controlPlane) backupstrategy.Schema {
	if plane.state != stateAbsent {
		return ""
	}
	identity := life.Of(plane.current)
	predecessor, found := identity.PredecessorIn(s.cp.Origin.Identities())
	// The Backup may list the control plane itself under another root, because it had no prefix yet.
	if !found || identity.Is(predecessor) {
		return ""
	}
	prefix := predecessor.Schema.Prefix()
	if prefix == s.cp.FromPrefix || controlPlaneWithPrefix(s.Existing(), prefix) != "" {
		return ""
	}
	return predecessor.Schema
}

// isSuperseded reports whether a control plane of the snapshot has a successor with a new prefix.
func (s Survey) isSuperseded(plane controlPlane) bool {
	return slices.ContainsFunc(s.successors, func(successor controlPlane) bool { return successor.previousRoot == plane.root })
}

// NewPrefixAdvice says how the control planes with a new prefix get their data. It is empty if the restore concerns none.
func (s Survey) NewPrefixAdvice() string {
	var sentences []string
	for _, plane := range s.successors {
		isGivenUp := slices.Contains(s.cp.EmptyControlPlanes, plane.name())
		isConcerned := s.covers(plane.root) || s.covers(plane.previousRoot)
		if isGivenUp || !isConcerned {
			continue
		}
		previous := plane.previousRoot.Prefix()
		sentences = append(sentences, fmt.Sprintf("%s was created again, and no longer reads the prefix %s that it has in the Backup. "+
			`To restore all its data and Secrets, set spec.options.controlPlane to %[1]s and spec.options.fromPrefix to %[2]s, `+
			`or run "%s"`, plane.name(), previous, joboptions.FromPrefixCommand(s.job, plane.name(), previous)))
	}

	if omitted := len(sentences) - maxMessageCommands; omitted > 0 {
		sentences = append(sentences[:maxMessageCommands], "The same applies to "+text.Count(omitted, "other control plane"))
	}
	return strings.Join(sentences, ". ")
}

// HasNewPrefix reports whether a Replace would leave a control plane without the data of its predecessor. The return to
// a safety snapshot is not meant to bring those.
func (s Survey) HasNewPrefix(name string) bool {
	return s.guardsNeighbors() && slices.ContainsFunc(s.successors, func(plane controlPlane) bool { return plane.name() == name })
}

// checkNewPrefix refuses a live restore that would reach no control plane but those with a new prefix. A user who names
// the old prefix itself has asked for those keys.
func (s Survey) checkNewPrefix() *checkpoint.Refusal {
	coversSuccessor := slices.ContainsFunc(s.controlPlanes, controlPlane.hasNewPrefix)
	if !coversSuccessor || s.RestoresAnyUser() {
		return nil
	}
	return refuse(backupsv1alpha1.ReasonPrefixNotFound, "%s", s.NewPrefixAdvice())
}

// RestoresAnyUser reports whether any control plane on this etcd gets data from the snapshot.
func (s Survey) RestoresAnyUser() bool { return slices.ContainsFunc(s.controlPlanes, s.isRestoredUser) }

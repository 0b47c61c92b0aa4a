package recovery

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// intendedAfter is the age from which a deletion may count as intended.
const intendedAfter = 7 * 24 * time.Hour

// expectation is what the rules say about one control plane. They depend only on the records and on what the command
// line includes or excludes. A state that the plugin has advised excuses no loss.
type expectation struct {
	name client.ObjectKey
	// states has what it may serve with.
	states []fakePlane
	// required means that exit code 0 is wrong without it.
	required bool
	// forbidden means that it must not return.
	forbidden bool
	// undecided means that it or a predecessor was deleted, and that exit code 0 needs the user's decision.
	undecided bool
}

// sighting is a control plane in a record of an etcd.
type sighting struct {
	etcd   string
	record record
	plane  fakePlane
}

// sightings returns those of each control plane in all stores, oldest data first. It includes what the mirror lacks,
// and what the user has no key for.
func (h *history) sightings() map[client.ObjectKey][]sighting {
	all := map[client.ObjectKey][]sighting{}
	for _, etcd := range slices.Sorted(maps.Keys(h.records)) {
		for _, r := range h.records[etcd] {
			for name, plane := range r.planes {
				plane.moved = false
				all[name] = append(all[name], sighting{etcd: etcd, record: r, plane: plane})
			}
		}
	}
	for _, ofOne := range all {
		slices.SortStableFunc(ofOne, func(a, b sighting) int { return a.plane.data - b.plane.data })
	}
	return all
}

func (h *history) expectations() []expectation {
	var all []expectation
	for name, sightings := range h.sightings() {
		all = append(all, h.expectationFor(name, sightings))
	}
	slices.SortFunc(all, func(a, b expectation) int { return strings.Compare(a.name.String(), b.name.String()) })
	return all
}

func (h *history) expectationFor(name client.ObjectKey, sightings []sighting) expectation {
	last := sightings[len(sightings)-1]
	newest := h.newest(last.etcd)
	_, alive := newest.planes[name]
	want := expectation{name: name, states: h.lastStates(sightings)}
	named := slices.Contains(h.line.values("include-control-planes"), name.String())

	switch {
	case h.isExcluded(name):
		want.forbidden = true
	case h.isNeighbour(name):
		// It has kept running, with writes that no record may have.
		running, isRunning := h.etcds[parentTenant].planes[name]
		want.states = []fakePlane{running}
		want.required = isRunning
	case h.tenant == childTenant:
		want.required = named || slices.Contains(h.childsLast, name)
		want.forbidden = !want.required && h.childOutlived(last)
	case !h.counts(last):
		// The user has given up its last state. What another etcd has of it may return.
	case slices.Contains(h.wantsPrevious, name.String()):
		want.required = !h.hasEarlierState
	case alive:
		want.states = []fakePlane{last.plane}
		want.required = true
		want.undecided = slices.ContainsFunc(sightings, func(s sighting) bool {
			isPredecessor := s.etcd == last.etcd && h.counts(s) && s.plane.uid != last.plane.uid
			return isPredecessor && s.record.backup != "" && newest.at.Sub(s.record.at) < intendedAfter
		})
	default:
		want.required = named
		lastCopy := h.lastRecord(last.etcd, func(r record) bool {
			return r.backup != "" && r.planes[name].uid != ""
		})
		want.undecided = !named && newest.at.Sub(lastCopy.at) < intendedAfter
	}
	return want
}

// counts reports whether a sighting is in the newest lineage of an etcd that the command is to recover.
func (h *history) counts(s sighting) bool {
	return h.covers(s.etcd) && s.record.lineage == h.newest(s.etcd).lineage
}

func (h *history) covers(etcd string) bool {
	if h.tenant != "" {
		return etcd == parentTenant
	}
	excluded := h.line.values("exclude")
	return !slices.Contains(excluded, etcd) && !slices.Contains(excluded, etcd+"/etcd")
}

func (h *history) isExcluded(name client.ObjectKey) bool {
	return slices.Contains(h.line.values("exclude"), name.Namespace) ||
		slices.Contains(h.line.values("exclude-control-planes"), name.String())
}

// lastStates returns the last state of each control plane that has had one name.
func (h *history) lastStates(sightings []sighting) []fakePlane {
	byUID := map[string]fakePlane{}
	for _, s := range sightings {
		if h.counts(s) {
			byUID[s.plane.uid] = s.plane
		}
	}
	return slices.Collect(maps.Values(byUID))
}

// childOutlived reports whether a copy shows the child after a control plane's last sighting.
func (h *history) childOutlived(last sighting) bool {
	lastOfChild := h.lastRecord(parentTenant, func(r record) bool {
		_, hasChild := r.planes[h.childsLast[0]]
		return r.backup != "" && hasChild
	})
	return lastOfChild.at.After(last.record.at)
}

// runAndCheck runs a command, and checks the rules that hold for its result.
func (h *history) runAndCheck(line commandLine) pluginRun {
	h.line = line
	wasReadOnly := h.mirrorIsReadOnly()
	r := h.runPlugin(line)
	require.NotEqual(h.t, command.ExitUsage, r.code, r.output)

	for _, etcd := range h.overwritten {
		confirms := func(value string) bool { return strings.HasPrefix(value, etcd+"/etcd") }
		confirmed := slices.ContainsFunc(line.values("overwrite-etcd"), confirms)
		require.True(h.t, confirmed, "the etcd of %s was replaced unasked\n%s", etcd, r.output)
	}
	if h.etcdKeepsRunning() {
		require.NotContains(h.t, h.restored, parentTenant, "the parent's etcd was replaced\n%s", r.output)
	}

	tookOverMirror := wasReadOnly && !h.mirrorIsReadOnly()
	claimsSuccess := r.code == command.ExitOK || tookOverMirror
	for _, want := range h.expectations() {
		if !h.hasEarlierState || claimsSuccess {
			h.checkServing(want, r)
		}
		if claimsSuccess {
			h.checkReturned(want, r)
		}
	}
	if r.code == command.ExitOK {
		h.checkPlans(r)
	}
	return r
}

// serves reports whether a control plane exists, and is not stopped.
func (h *history) serves(name client.ObjectKey) bool {
	tcp := &kamajiv1alpha1.TenantControlPlane{}
	err := h.Get(h.t.Context(), name, tcp)
	require.NoError(h.t, client.IgnoreNotFound(err))
	replicas := tcp.Spec.ControlPlane.Deployment.Replicas
	stopped := replicas != nil && *replicas == 0
	return err == nil && !stopped
}

// checkServing requires that a control plane never serves empty, rewound or with other keys.
func (h *history) checkServing(want expectation, r pluginRun) {
	if !h.serves(want.name) {
		return
	}
	if want.forbidden {
		require.True(h.t, h.hasEarlierState, "%s has returned unasked\n%s", want.name, r.output)
		return
	}
	// An earlier run may have recovered an etcd that is excluded now.
	if h.covers(h.etcdOf(want.name)) {
		require.Contains(h.t, want.states, h.holds(want.name), "%s serves a wrong state\n%s", want.name, r.output)
	}
}

func (h *history) checkReturned(want expectation, r pluginRun) {
	if want.required {
		require.True(h.t, h.serves(want.name), "%s is missing\n%s", want.name, r.output)
	}
	if h.hasEarlierState {
		return
	}
	if want.undecided {
		require.True(h.t, h.hasDecisions(), "nothing was asked about the deletion of %s\n%s", want.name, r.output)
	}
	if want.required && !h.isNeighbour(want.name) {
		row := regexp.MustCompile("(?m)^ *" + want.name.Namespace + "[: ].*" + want.name.Name + " ")
		require.Regexp(h.t, row, r.output)
	}
}

// hasDecisions reports whether the command has a flag that can decide about a deleted control plane.
func (h *history) hasDecisions() bool {
	for _, flag := range []string{"to", "backup", "state", "exclude", "exclude-control-planes"} {
		if len(h.line.values(flag)) > 0 {
			return true
		}
	}
	return false
}

// checkPlans requires that each recovered etcd is backed up again.
func (h *history) checkPlans(r pluginRun) {
	if slices.Contains(h.line, "--rehearse") {
		return
	}
	for etcd := range h.restored {
		plans := &backupsv1alpha1.PlanList{}
		require.NoError(h.t, h.List(h.t.Context(), plans, client.InNamespace(etcd)))
		if h.covers(etcd) {
			require.NotEmpty(h.t, plans.Items, "the etcd of %s has no Plan\n%s", etcd, r.output)
		}
	}
}

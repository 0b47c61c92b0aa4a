// Package soak runs random steps against three tenants, and compares what happens with a model of their acknowledged writes.
//
// Read it in this order: model.go, soak_test.go (the run), steps_test.go, disasters_test.go, recoveryfaults_test.go,
// outages_test.go, blocked_test.go and time_test.go (the steps), rules_test.go, revisions_test.go and verdicts_test.go
// (the rules). local_test.go and cluster_test.go have all that depends on the environment.
// README.md explains how to run it.
package soak

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// state is the data of one control plane, by the key below its prefix.
type state map[string]string

// period includes both of its ends. One without an end is still in progress.
type period struct{ from, to time.Time }

func (p period) String() string {
	const layout = "15:04:05.000"
	return p.from.UTC().Format(layout) + " to " + p.to.UTC().Format(layout)
}

func (p period) overlaps(other period) bool {
	endsBefore := !p.to.IsZero() && p.to.Before(other.from)
	startsAfter := !other.to.IsZero() && other.to.Before(p.from)
	return !endsBefore && !startsAfter
}

// change took effect at an unknown moment of its period, which runs from the request to the acknowledgement.
type change struct {
	period
	result state
	// gradual marks a change with intermediate states that the model does not know, such as a live restore.
	gradual bool
}

// history is a sequence of changes that starts from the empty state. Only the last one can be unacknowledged.
type history []change

// begin records a request.
func (h *history) begin(at time.Time, result state) {
	*h = append(*h, change{from: at, result: result})
}

// acknowledge ends the last change, if that is pending.
func (h history) acknowledge(at time.Time) {
	if h.pending() {
		h[len(h)-1].to = at
	}
}

func (h history) pending() bool { return len(h) > 0 && h[len(h)-1].to.IsZero() }

// overwrite records a change that does not depend on the previous state. A pending write may or may not have preceded it.
func (h *history) overwrite(c change) {
	h.acknowledge(c.to)
	*h = append(*h, c)
}

// before returns the state before the change with this index.
func (h history) before(i int) state {
	if i == 0 {
		return state{}
	}
	return h[i-1].result
}

// last returns the state after all changes.
func (h history) last() state { return h.before(len(h)) }

// version is a state, with the longest period in which it can have been the current one.
type version struct {
	period
	state state
}

// during returns the states that can have been the current one at some moment of p, oldest first.
func (h history) during(p period) (found []version) {
	for i := range len(h) + 1 {
		v := version{state: h.before(i)}
		if i > 0 {
			v.from = h[i-1].from
		}
		if i < len(h) {
			v.to = h[i].to
		}
		if v.overlaps(p) {
			found = append(found, v)
		}
	}
	return found
}

// current returns the last state, and also the one before it while a write is pending.
func (h history) current() []version { return h.during(period{from: time.Now()}) }

// known reports whether during returns all states of p.
func (h history) known(p period) bool {
	return !slices.ContainsFunc(h, func(c change) bool { return c.gradual && c.overlaps(p) })
}

// find returns the newest version that has this state.
func find(versions []version, s state) (version, bool) {
	for _, v := range slices.Backward(versions) {
		if maps.Equal(v.state, s) {
			return v, true
		}
	}
	return version{}, false
}

// selection is the part of a control plane that a restore writes. The zero value selects everything.
type selection struct {
	namespace string
	addOnly   bool
}

func (s selection) covers(key string) bool {
	return s.namespace == "" || key == namespaceKey(s.namespace) || strings.HasPrefix(key, configMapKey(s.namespace, ""))
}

// restored returns each result that restoring one of the sources over one of the current states can have.
func (s selection) restored(current, sources []version) (results []version) {
	for _, now := range current {
		for _, source := range sources {
			result := maps.Clone(now.state)
			maps.DeleteFunc(result, func(key, _ string) bool { return s.covers(key) && !s.addOnly })
			for key, value := range source.state {
				if _, kept := result[key]; !kept && s.covers(key) {
					result[key] = value
				}
			}
			results = append(results, version{source.period, result})
		}
	}
	return results
}

func namespaceKey(name string) string            { return "namespaces/" + name }
func configMapKey(namespace, name string) string { return "configmaps/" + namespace + "/" + name }

// disruptions are the periods in which a tenant's operations may fail, and the writer of its change log may be behind.
type disruptions []period

func (d disruptions) overlap(p period) bool { return slices.ContainsFunc(d, p.overlaps) }

// extend moves the start of p back to that of the disruptions that include it. Each counts from earlier, by the time that a killed
// writer may not have flushed.
func (d disruptions) extend(p period, unflushed time.Duration) period {
	for _, one := range slices.Backward(d) {
		if one.from = one.from.Add(-unflushed); one.overlaps(period{p.from, p.from}) {
			p.from = one.from
		}
	}
	return p
}

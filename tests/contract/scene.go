package contract

import (
	"context"
	"slices"
)

// Fact is a statement about the operator and its check.
type Fact struct {
	Name      string
	Statement string
	// check returns nil if the statement holds. It sets up its own preconditions, so it can also run alone.
	check func(ctx context.Context, l *fixture) error
}

// Scene is a sequence of facts that are checked in one namespace, mostly on one cluster.
type Scene struct {
	Name  string
	Facts []Fact
}

// Scenes lists all facts that apply to the target. Scenes are independent and may run in parallel.
func Scenes(t *Target) []Scene {
	return []Scene{
		{"three-members", growthFacts()},
		{"outage", outageFacts(t)},
		{"restored", restoreFacts(t)},
		{"changed", changeFacts()},
		{"snapshots", snapshotFacts(t)},
		{"idle", slices.Concat(objectFacts(), certificateFacts())},
		{"auth", authFacts(t)},
		{"seeds", seedFacts()},
		{"peers", peerFacts()},
		{"peers-without-short-name", shortNameFacts()},
	}
}

// Find returns the fact of that name, and false if it does not apply to the target.
func Find(t *Target, name string) (Fact, bool) {
	for _, s := range Scenes(t) {
		if i := slices.IndexFunc(s.Facts, func(f Fact) bool { return f.Name == name }); i >= 0 {
			return s.Facts[i], true
		}
	}
	return Fact{}, false
}

// Stage checks the facts of one scene.
type Stage struct {
	Target  *Target
	fixture *fixture
}

// See returns nil if the fact holds. After a failure, the next fact gets a new namespace.
func (s *Stage) See(ctx context.Context, f Fact) (err error) {
	if s.fixture == nil {
		if s.fixture, err = newFixture(ctx, s.Target); err != nil {
			return err
		}
	}
	if err = f.check(ctx, s.fixture); err != nil {
		s.Close(ctx)
	}
	return err
}

// Close deletes the objects that the facts created.
func (s *Stage) Close(ctx context.Context) {
	if s.fixture != nil {
		s.fixture.close(ctx)
		s.fixture = nil
	}
}

package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
)

// Values of --to, besides a time.
const (
	toLatest   = moment.Latest
	toSnapshot = "snapshot"
)

// position is the state in a change log that an etcd is recovered to.
type position struct {
	base changelog.Base
	changelog.Point
	changes changes
	// missedThrough is the end of the log according to its head, if the mirror has less.
	missedThrough time.Time
}

// changed reports whether the state differs from the snapshot's.
func (p *position) changed() bool { return p != nil && p.Recorded > p.base.Revision }

// summary continues the sentence "recovered from Backup NAME".
func (p *position) summary() string {
	if p == nil {
		return ""
	}
	text := " and its change log, as of " + moment.Format(p.Time.Truncate(time.Second))
	if p.EndUnverified {
		text += ". The end of the log is unverified"
	}
	return text
}

// loadTarget parses --to and reads --signing-keys.
func (o *options) loadTarget(now time.Time) (err error) {
	if o.to != toSnapshot && (o.to != "" || o.backup == "") {
		if o.target, err = moment.Parse(cmp.Or(o.to, toLatest), now); err != nil {
			return fmt.Errorf("--to: %w. To recover without the change log, write --to %s", err, toSnapshot)
		}
	}
	if o.signingKeysFile == "" {
		return nil
	}
	text, err := os.ReadFile(o.signingKeysFile)
	if err == nil {
		o.signingKeys, err = changelog.ParseKeys(text)
	}
	if err == nil && len(o.signingKeys) == 0 {
		err = errors.New("the file has no public key in PEM format")
	}
	if err != nil {
		return fmt.Errorf("--signing-keys: %w", err)
	}
	return nil
}

// loadKeys collects the keys that may have signed a log. None comes from a store that tenants can write.
func (s *session) loadKeys(ctx context.Context) (err error) {
	switch {
	case s.target.IsZero():
		return nil
	case s.Mirror != "":
		s.keys, err = s.source.Mirror.SigningKeys(ctx)
	default:
		s.keys, err = logstate.TrustedKeys(ctx, s.client, s.ControllerNamespace)
	}
	all := changelog.Keys{}
	maps.Copy(all, s.keys)
	maps.Copy(all, s.signingKeys)
	s.keys = all
	return s.Explain(err)
}

// trustKeys lets the controller verify the log too.
func (s *session) trustKeys(ctx context.Context, t *tenant) error {
	if len(s.signingKeys) == 0 || !t.position.changed() {
		return nil
	}
	if err := logstate.Trust(ctx, s.client, s.client, s.ControllerNamespace, s.signingKeys.PEM()); err != nil {
		return fmt.Errorf("trust the keys of --signing-keys: %w", err)
	}
	return nil
}

// choosePosition verifies the change log up to the target. It may replace the snapshot by an older one of the same lineage, which is the
// log's base. A log that exists and cannot be used refuses the etcd.
func (s *session) choosePosition(ctx context.Context, t *tenant) error {
	if t.resumed() {
		s.resumePosition(ctx, t)
		return nil
	}
	if s.target.IsZero() {
		return nil
	}
	item, base, err := s.findBase(ctx, t, t.item, s.target)
	var p *position
	if err == nil {
		p, err = s.readLog(ctx, t, item, base, s.target)
	}
	switch {
	case errors.Is(err, errNoBase) && s.to == "":
		t.withoutLog = "it is not the base of a change log"
		t.warnf("%v, so later changes are not recovered. The log may be of another lineage, or its base record may be missing", errNoBase)
		return nil
	case errors.Is(err, changelog.ErrNoLog) && s.to == "":
		t.withoutLog = "it has no change log"
		return nil
	case errors.Is(err, errLogIsOlder), err == nil && s.target.Latest && item != t.item && p.Time.Before(t.item.TakenAt):
		t.withoutLog = errLogIsOlder.Error()
		return nil
	case errors.Is(err, changelog.ErrUntrusted):
		err = fmt.Errorf("%w. Pass the public keys of the cluster that wrote it with --signing-keys FILE", err)
	}
	if err != nil {
		return fmt.Errorf("its change log cannot be used: %w. To recover the snapshot alone, use --to %s", err, toSnapshot)
	}
	t.item, t.position = item, p
	s.warnOfPosition(t, p)
	return nil
}

// resumePosition reads the log up to the revision of an earlier run's restore, which decides the keys and specs of the control planes.
func (s *session) resumePosition(ctx context.Context, t *tenant) {
	var options struct {
		Revision int64 `json:"recoveryRevision"`
	}
	if raw := t.job.Spec.Options; raw == nil || json.Unmarshal(raw.Raw, &options) != nil || options.Revision == 0 {
		return
	}
	base, err := s.baseOf(ctx, t.item)
	if err == nil {
		t.position, err = s.readLog(ctx, t, t.item, base, changelog.Target{Revision: options.Revision})
	}
	if err != nil {
		t.warnf("its keys and specs are those of the snapshot, and may be outdated, because the change log cannot be read again: %v", err)
	}
}

var (
	errLogIsOlder = errors.New("its change log ends before it")
	errNoBase     = errors.New("the source has segments of a change log, but no snapshot of this lineage is their base")
)

// findBase returns the newest snapshot of the chosen lineage that a log follows, and that is after neither an item nor the target.
func (s *session) findBase(
	ctx context.Context, t *tenant, newest *importer.Item, target changelog.Target,
) (*importer.Item, changelog.Base, error) {
	item := newest
	base, err := s.baseOf(ctx, item)
	if s.backup != "" || !needsOlderBase(base, err, target) {
		return item, base, err
	}
	if err != nil {
		end, listErr := lastRevision(ctx, s.source.ChangeLog(item))
		switch {
		case listErr != nil || end == 0:
			return item, base, cmp.Or(listErr, err)
		case target.Latest && end <= item.Revision():
			return item, base, errLogIsOlder
		}
		err = fmt.Errorf("%w: %w", errNoBase, err)
	}
	for _, candidate := range slices.Backward(t.items) {
		if !candidate.Usable() || candidate.Lineage != newest.Lineage || candidate == newest || candidate.TakenAt.After(newest.TakenAt) {
			continue
		}
		found, findErr := s.baseOf(ctx, candidate)
		if !errors.Is(findErr, changelog.ErrNoLog) {
			item, base, err = candidate, found, findErr
		}
		if !needsOlderBase(found, findErr, target) {
			break
		}
	}
	return item, base, err
}

func needsOlderBase(base changelog.Base, err error, target changelog.Target) bool {
	return errors.Is(err, changelog.ErrNoLog) || err == nil && !target.Latest && base.TakenBy.After(target.Time)
}

func (s *session) baseOf(ctx context.Context, item *importer.Item) (changelog.Base, error) {
	checksum := item.Object().Checksum
	if checksum == "" {
		return changelog.Base{}, fmt.Errorf("%w: the snapshot has no manifest with its checksum", changelog.ErrNoLog)
	}
	return changelog.FindBase(ctx, s.source.ChangeLog(item), s.keys, item.Namespace, checksum)
}

// lastRevision returns the highest revision in the names of an etcd's segments, or 0. The names are not verified.
func lastRevision(ctx context.Context, logs changelog.Archive) (last int64, _ error) {
	for entry, err := range logs.List(ctx, "") {
		if err != nil {
			return 0, err
		}
		if _, to, ok := changelog.SegmentRange(entry.Name); ok {
			last = max(last, to)
		}
	}
	return last, nil
}

// readLog uses the head if this cluster has it. A mirror is often a few minutes behind that, so it is then read to its own end.
func (s *session) readLog(
	ctx context.Context, t *tenant, item *importer.Item, base changelog.Base, target changelog.Target,
) (*position, error) {
	state, _, err := logstate.Get(ctx, s.client, s.ControllerNamespace, t.name.Namespace, t.name.Name)
	if err != nil {
		return nil, err
	}
	var head *changelog.Head
	if l, found := state.Log(base.LogID); found {
		head = &l.Head
	}
	p := &position{base: base}
	read := func(head *changelog.Head) (err error) {
		p.changes = changes{}
		p.Point, err = changelog.Read(ctx, s.source.ChangeLog(item), s.keys, item.Namespace, base, head, target, p.changes.record)
		return err
	}
	if err = read(head); errors.Is(err, changelog.ErrDamaged) && head != nil && s.Mirror != "" {
		p.missedThrough, err = head.Through, read(nil)
	}
	if err != nil {
		return nil, err
	}
	return p, state.Audited(base.LogID, base.Revision, p.Recorded)
}

func (s *session) warnOfPosition(t *tenant, p *position) {
	switch {
	case s.target.Latest && !p.missedThrough.IsZero():
		t.warnf("the end of the log is unverified: it went on until %s, but the mirror lacks the last changes. "+
			"If the primary bucket still has them, recover from there", moment.Format(p.missedThrough.Truncate(time.Second)))
	case p.EndUnverified:
		t.warnf("the end of the log is unverified: this cluster has no record of it, so later changes may be missing")
	}
	if p.Uncertain {
		t.warnf("the time of the next change is uncertain, so the earlier revision is used")
	}
}

// describeTarget says what the data will be.
func (s *session) describeTarget(t *tenant) string {
	p := t.position
	switch {
	case p == nil && t.withoutLog != "":
		return "the snapshot; " + t.withoutLog
	case p == nil:
		return "the snapshot, without any change log"
	}
	at := moment.Describe(p.Time.Truncate(time.Second), s.Now())
	if !p.changed() {
		return at + ": the snapshot, because its change log has no change until then"
	}
	return fmt.Sprintf("%s: revision %d, from the snapshot and its change log", at, p.Recorded)
}

package objects

import (
	"context"
	"fmt"
	"iter"
	"reflect"
	"strings"

	textdiff "github.com/rogpeppe/go-internal/diff"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/manifest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// changes yields the differences within one control plane. In each, Now is the old entry and Then the new one.
func changes(ctx context.Context, p catalog.Pair, q catalog.Query) iter.Seq2[keyspace.Change, error] {
	return keyspace.Compare(compared(ctx, p.New, q), compared(ctx, p.Old, q), func(after, before keyspace.Entry) (bool, error) {
		if same, err := keyspace.SameValue(after, before); same || err != nil {
			return same, err
		}
		return sameContent(p, before, after), nil
	})
}

// compared yields the objects to compare. Events and Leases change all the time, so they count only if the query names their type.
func compared(ctx context.Context, p catalog.ControlPlane, q catalog.Query) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for e, err := range p.Objects(ctx, q) {
			// keyspace.Compare skips what is leased.
			e.Leased = len(q.Terms) == 0 && (e.Leased || keyspace.OfServers(e.Key))
			if !yield(e, err) {
				return
			}
		}
	}
}

// sameContent reports whether two different values are known to differ only in fields that the server sets.
func sameContent(p catalog.Pair, before, after keyspace.Entry) bool {
	a, errA := content(p.Old, before)
	b, errB := content(p.New, after)
	return errA == nil && errB == nil && len(a.Losses)+len(b.Losses) == 0 && reflect.DeepEqual(a.Object, b.Object)
}

// content returns an object without the fields that the server sets, or nil for the missing side of a change.
func content(p catalog.ControlPlane, e keyspace.Entry) (*manifest.Object, error) {
	if e.Value == nil {
		return nil, nil
	}
	o, definition, err := p.Decode(e)
	if err == nil {
		o.RemoveServerFields(definition)
	}
	return o, err
}

// unified returns a change as a unified diff of YAML. If a side cannot be decoded, it warns and returns "".
func (d *diff) unified(p catalog.Pair, c keyspace.Change) (string, error) {
	ref := catalog.RefOf(c.Key)
	var (
		objects       [2]*manifest.Object
		texts, labels [2]string
		err           error
	)
	for i, side := range []catalog.ControlPlane{p.Old, p.New} {
		if objects[i], err = content(side, []keyspace.Entry{c.Now, c.Then}[i]); err != nil {
			d.warn(ref, fmt.Sprintf("differs, but cannot be read from %s: %v", d.sources[i], err))
			return "", nil
		}
		labels[i] = escapeLine(d.sources[i] + ":" + side.Prefix + string(c.Key))
	}
	if !d.showSecrets {
		manifest.HideSecrets(objects[0], objects[1])
	}
	for i, o := range objects {
		if o == nil {
			continue
		}
		d.warn(fmt.Sprintf("%v of %s", ref, d.sources[i]), o.Losses...)
		if texts[i], err = terminal.EncodeYAML(o.Object); err != nil {
			return "", err
		}
	}
	out := string(textdiff.Diff(labels[0], []byte(texts[0]), labels[1], []byte(texts[1])))
	_, withoutCommand, _ := strings.Cut(out, "\n")
	return withoutCommand, nil
}

// escapeLine keeps a key from forging a line of the diff.
func escapeLine(s string) string { return strings.ReplaceAll(s, "\n", `\n`) }

package objects

import (
	"context"
	"fmt"
	"iter"
	"reflect"
	"strings"

	textdiff "github.com/rogpeppe/go-internal/diff"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/manifest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// changesOf yields the differences within one control plane. Note that in each change, Now is the old entry and Then is
// the new entry. The names come from restores, which lead from the state Now to the state Then.
func changesOf(ctx context.Context, pair catalog.Pair, query catalog.Query) iter.Seq2[keyspace.Change, error] {
	isSame := func(after, before keyspace.Entry) (bool, error) {
		sameBytes, err := keyspace.SameValue(after, before)
		if err != nil {
			return sameBytes, err
		}
		return sameBytes || sameContent(pair, before, after), nil
	}
	return keyspace.Compare(objectsToCompare(ctx, pair.New, query), objectsToCompare(ctx, pair.Old, query), isSame)
}

// objectsToCompare yields the objects of one side. Events and Leases change all the time, so they are compared only if
// the query names types. keyspace.Compare skips leased entries, so Leased is set to mean "skip this entry".
func objectsToCompare(
	ctx context.Context, controlPlane catalog.ControlPlane, query catalog.Query,
) iter.Seq2[keyspace.Entry, error] {
	namesTypes := len(query.Terms) > 0
	return func(yield func(keyspace.Entry, error) bool) {
		for entry, err := range controlPlane.Objects(ctx, query) {
			if namesTypes {
				entry.Leased = false
			} else {
				// Events have an etcd lease, and OfServers matches the control plane's runtime state, such as Leases.
				entry.Leased = entry.Leased || keyspace.OfServers(entry.Key)
			}
			if !yield(entry, err) {
				return
			}
		}
	}
}

// sameContent reports whether two values are equal apart from the fields that the server sets. It reports false if a
// value cannot be decoded completely, because the difference may be in the part that is lost.
func sameContent(pair catalog.Pair, before, after keyspace.Entry) bool {
	oldObject, oldErr := contentOf(pair.Old, before)
	newObject, newErr := contentOf(pair.New, after)
	if oldErr != nil || newErr != nil {
		return false
	}
	if len(oldObject.Losses) > 0 || len(newObject.Losses) > 0 {
		return false
	}
	return reflect.DeepEqual(oldObject.Object, newObject.Object)
}

// contentOf returns an object without the fields that the server sets. It returns nil for the side of a change on
// which the object does not exist.
func contentOf(controlPlane catalog.ControlPlane, entry keyspace.Entry) (*manifest.Object, error) {
	if entry.Value == nil {
		return nil, nil
	}
	object, definition, err := controlPlane.Decode(entry)
	if err != nil {
		return nil, err
	}
	object.RemoveServerFields(definition)
	return object, nil
}

// hasController reports whether an object has a controller in each state in which it exists. It reports false for an
// object that cannot be decoded.
func hasController(pair catalog.Pair, change keyspace.Change) bool {
	absentOrControlled := func(controlPlane catalog.ControlPlane, entry keyspace.Entry) bool {
		object, err := contentOf(controlPlane, entry)
		return err == nil && (object == nil || metav1.GetControllerOfNoCopy(object) != nil)
	}
	return absentOrControlled(pair.Old, change.Now) && absentOrControlled(pair.New, change.Then)
}

// diffSide is the old or the new side of a unified diff.
type diffSide struct {
	// inputName names the Backup, file or time that the side comes from.
	inputName    string
	controlPlane catalog.ControlPlane
	entry        keyspace.Entry
	// object is nil, and yaml is empty, if the object does not exist on this side.
	object *manifest.Object
	yaml   string
}

// label returns the side's name in the header of the diff. It escapes line breaks, so that a key cannot forge a line.
func (s *diffSide) label(key []byte) string {
	return strings.ReplaceAll(s.inputName+":"+s.controlPlane.Prefix+string(key), "\n", `\n`)
}

// unifiedDiff returns a change as a unified diff of YAML. If a side cannot be decoded, it warns and returns "".
func (d *diffRun) unifiedDiff(pair catalog.Pair, change keyspace.Change) (string, error) {
	ref := catalog.RefOf(change.Key)
	before := &diffSide{inputName: d.oldName, controlPlane: pair.Old, entry: change.Now}
	after := &diffSide{inputName: d.newName, controlPlane: pair.New, entry: change.Then}
	sides := []*diffSide{before, after}

	for _, side := range sides {
		object, err := contentOf(side.controlPlane, side.entry)
		if err != nil {
			d.warn(ref, fmt.Sprintf("differs, but cannot be read from %s: %v", side.inputName, err))
			return "", nil
		}
		side.object = object
	}
	if !d.showSecrets {
		manifest.HideSecrets(before.object, after.object)
	}

	for _, side := range sides {
		if side.object == nil {
			continue
		}
		d.warn(fmt.Sprintf("%v of %s", ref, side.inputName), side.object.Losses...)
		encoded, err := terminal.EncodeYAML(side.object.Object)
		if err != nil {
			return "", err
		}
		side.yaml = encoded
	}

	unified := textdiff.Diff(before.label(change.Key), []byte(before.yaml), after.label(change.Key), []byte(after.yaml))
	// The first line is "diff OLD NEW", which the two lines after it repeat.
	_, withoutFirstLine, _ := strings.Cut(string(unified), "\n")
	return withoutFirstLine, nil
}

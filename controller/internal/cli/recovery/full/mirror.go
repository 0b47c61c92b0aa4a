package full

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// writablePatch makes a BackupMirror writable.
const writablePatch = `{"spec":{"readOnly":null}}`

var errWrittenSinceRestore = errors.New("another cluster has written to it since a restore began, " +
	"and may still be running. Once that cluster is off, remove spec.readOnly")

// mirrorContent summarizes all objects in a mirror, including those of change logs.
type mirrorContent struct {
	objects int
	// lastWrite is by the store's clock.
	lastWrite time.Time
}

// takesOverMirror reports whether this run is to make the mirror writable.
func (s *Steps) takesOverMirror() bool {
	recoversPlatform := s.AllNamespaces && !s.Rehearse
	return recoversPlatform && s.mirrorReadOnly
}

// ObserveMirror notes the state of the mirror at the start of a run. takeOverMirror compares a second listing with this
// one. A single listing would depend on the store's clock agreeing with ours.
func (s *Steps) ObserveMirror(ctx context.Context) error {
	if !s.FromMirror() {
		return nil
	}
	mirror := &mirrorv1alpha1.BackupMirror{}
	if err := s.client.Get(ctx, client.ObjectKey{Name: s.Mirror}, mirror); err != nil {
		return err
	}
	s.mirrorReadOnly = mirror.Spec.ReadOnly

	// A read-only mirror selects nothing.
	mirror.Spec.ReadOnly = false
	selected, err := mirroring.SelectionOf(mirror)
	if err != nil {
		return err
	}
	s.mirrorSelection = selected
	if !s.takesOverMirror() || s.DryRun {
		return nil
	}

	s.mirrorAtStart, err = s.listMirror(ctx)
	return s.Explain(err)
}

func (s *Steps) listMirror(ctx context.Context) (mirrorContent, error) {
	s.printer.Progressf("Listing the mirror…")
	bucket := s.Inventory.Mirror.Bucket
	prefix := strings.Trim(bucket.Prefix, "/")
	if prefix != "" {
		prefix += "/"
	}

	var content mirrorContent
	for object, err := range bucket.Store.List(ctx, prefix) {
		if err != nil {
			return content, err
		}
		content.objects++
		content.lastWrite = state.Later(content.lastWrite, object.Modified)
	}
	return content, nil
}

// takeOverMirror makes the mirror writable, or returns why it stays read-only. A writable mirror deletes old copies,
// and two clusters must never write to the same one.
func (s *Steps) takeOverMirror(ctx context.Context, etcds []*execution.Etcd) error {
	for _, t := range etcds {
		if !t.Recoverable() {
			return fmt.Errorf("etcd %s is neither recovered nor left out with --exclude", t.Name)
		}
	}
	for _, t := range etcds {
		if missing := firstMissing(t); missing != "" {
			return fmt.Errorf("%s is not back, so new copies would lack it. "+
				"To give it up, use --exclude or --exclude-control-planes, or remove spec.readOnly yourself", missing)
		}
	}
	now, err := s.listMirror(ctx)
	if err != nil {
		return err
	}
	if now.objects > s.mirrorAtStart.objects || now.lastWrite.After(s.mirrorAtStart.lastWrite) {
		return errors.New("it has gained objects since the recovery began, so the old cluster is still running. " +
			"Decide which cluster keeps the tenants. If it is this one, stop the other, and run this command again")
	}
	if restoreBeganBefore(etcds, now.lastWrite) {
		return errWrittenSinceRestore
	}

	mirror := &mirrorv1alpha1.BackupMirror{}
	mirror.Name = s.Mirror
	patch := client.RawPatch(types.MergePatchType, []byte(writablePatch))
	if err := s.client.Patch(ctx, mirror, patch); err != nil {
		return err
	}
	s.mirrorReadOnly = false
	s.printer.Notef("BackupMirror %s is writable now. If Git has it with spec.readOnly, remove that there too.\n",
		s.Mirror)
	return nil
}

// firstMissing names a namespace or a control plane of the etcd that has not returned, or returns "".
func firstMissing(t *execution.Etcd) string {
	if len(t.Moved) > 0 {
		return "control plane " + t.Moved[0].String()
	}
	for _, n := range t.Namespaces {
		if !t.Ready[n.Name] {
			return "namespace " + n.Name
		}
	}
	for _, cp := range t.ControlPlanes {
		awaitsApplication := cp.IsApplication() && !t.Outcome(cp).Adopted
		if !t.InPlace(cp) || awaitsApplication {
			return "control plane " + cp.Name.String()
		}
	}
	return ""
}

// checkMirrorSelects fails if the mirror will never copy the etcd's Backups. Most labels of a namespace do not return.
func (s *Steps) checkMirrorSelects(ctx context.Context, t *execution.Etcd) error {
	if !s.FromMirror() {
		return nil
	}
	namespace := &corev1.Namespace{}
	if err := s.client.Get(ctx, client.ObjectKey{Name: t.Name.Namespace}, namespace); err != nil {
		return err
	}
	if class := t.BackupJob.Spec.BackupClassName; !s.mirrorCopiesClass(class) {
		return fmt.Errorf("BackupMirror %s does not copy BackupClass %q: add it to spec.backupClassNames",
			s.Mirror, class)
	}
	selector := s.mirrorSelection.Namespaces
	if !selector.Matches(labels.Set(namespace.Labels)) {
		return fmt.Errorf("BackupMirror %s copies only namespaces with %s: label this one", s.Mirror, selector)
	}
	return nil
}

// restoreBeganBefore finds another writer that a repeated run is too short to see. A rehearsal does not count, because
// production is meant to write during one.
func restoreBeganBefore(etcds []*execution.Etcd, lastWrite time.Time) bool {
	return slices.ContainsFunc(etcds, func(t *execution.Etcd) bool {
		if t.Action == planning.KeepRunning {
			return false
		}
		started := t.RestoreJob.CreationTimestamp.Time
		return !started.IsZero() && lastWrite.After(started) && !state.NoteOf(t.RestoreJob).Rehearsal
	})
}

// mirrorCopiesClass reports whether the mirror selects the Backups of a BackupClass.
func (s *Steps) mirrorCopiesClass(name string) bool {
	classes := s.mirrorSelection.Classes
	return len(classes) == 0 || slices.Contains(classes, name)
}

// DescribeMirror adds the mirror's state to a report.
func (s *Steps) DescribeMirror(r *report.Report) {
	r.MirrorReadOnly = s.mirrorReadOnly
	r.TakesOverMirror = s.takesOverMirror()
	r.MirrorErr = s.mirrorErr
	if errors.Is(s.mirrorErr, errWrittenSinceRestore) {
		r.Advice = append(r.Advice, planning.Advice{
			About:   []client.ObjectKey{{Name: s.Mirror}},
			Purpose: planning.MakeWritable,
			Kubectl: []string{"patch", "backupmirror", s.Mirror, "--type=merge", "-p", writablePatch},
		})
	}
}

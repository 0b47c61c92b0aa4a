package recovery

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
)

// mirrorContent summarizes all objects in a mirror, including those of change logs.
type mirrorContent struct {
	objects int
	// lastWrite is by the store's clock.
	lastWrite time.Time
}

// takesOverMirror reports whether this run is to make the mirror writable.
func (s *session) takesOverMirror() bool {
	recoversPlatform := s.full && s.allNamespaces && !s.rehearse
	return recoversPlatform && s.mirrorReadOnly
}

// observeMirror notes the state of the mirror at the start of a run with --full.
func (s *session) observeMirror(ctx context.Context) error {
	if !s.full {
		return nil
	}
	mirror := &mirrorv1alpha1.BackupMirror{}
	if err := s.client.Get(ctx, client.ObjectKey{Name: s.Mirror}, mirror); err != nil {
		return err
	}
	s.mirrorReadOnly = mirror.Spec.ReadOnly

	// A read-only mirror selects nothing.
	mirror.Spec.ReadOnly = false
	selected, err := offsite.SelectionOf(mirror)
	if err != nil {
		return err
	}
	s.mirrorSelector = selected.Namespaces
	if !s.takesOverMirror() || s.dryRun {
		return nil
	}

	s.mirrorAtStart, err = s.listMirror(ctx)
	return s.Explain(err)
}

func (s *session) listMirror(ctx context.Context) (mirrorContent, error) {
	s.Progressf("Listing the mirror…")
	bucket := s.source.Mirror.Bucket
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
		content.lastWrite = later(content.lastWrite, object.Modified)
	}
	return content, nil
}

// takeOverMirror makes the mirror writable, or returns why it stays read-only. A writable mirror deletes old copies,
// and two clusters must never write to the same one.
func (s *session) takeOverMirror(ctx context.Context, tenants []*tenant) error {
	for _, t := range tenants {
		if !t.recoverable() {
			return fmt.Errorf("etcd %s is neither recovered nor left out with --exclude", t.name)
		}
		if missing := t.firstMissing(); missing != "" {
			return fmt.Errorf("%s is not back, so new copies would lack it. "+
				"To give it up, leave out its namespace with --exclude, or remove spec.readOnly yourself", missing)
		}
	}
	now, err := s.listMirror(ctx)
	if err != nil {
		return err
	}
	if s.mirrorHasGrown(now, tenants) {
		return errors.New("it has gained objects since the recovery began, so the old cluster is still running. " +
			"Decide which cluster keeps the tenants. If it is this one, stop the other, and remove spec.readOnly")
	}

	mirror := &mirrorv1alpha1.BackupMirror{}
	mirror.Name = s.Mirror
	patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"readOnly":null}}`))
	if err := s.client.Patch(ctx, mirror, patch); err != nil {
		return err
	}
	s.mirrorReadOnly = false
	s.Notef("BackupMirror %s is writable now. If Git has it with spec.readOnly, remove that there too.\n", s.Mirror)
	return nil
}

// firstMissing names a namespace or a control plane of the etcd that has not returned, or returns "".
func (t *tenant) firstMissing() string {
	for _, n := range t.namespaces {
		if !n.ready {
			return "namespace " + n.Name
		}
	}
	for _, cp := range t.controlPlanes {
		awaitsApplication := cp.isApplication() && !cp.adopted
		if !cp.inPlace() || awaitsApplication {
			return "control plane " + cp.name.String()
		}
	}
	return ""
}

// checkMirrorSelects fails if the mirror will never copy the etcd's Backups. Most labels of a namespace do not return.
func (s *session) checkMirrorSelects(ctx context.Context, t *tenant) error {
	namespace := &corev1.Namespace{}
	if err := s.client.Get(ctx, client.ObjectKey{Name: t.name.Namespace}, namespace); err != nil {
		return err
	}
	if !s.mirrorSelector.Matches(labels.Set(namespace.Labels)) {
		return fmt.Errorf("BackupMirror %s copies only namespaces with %s: label this one", s.Mirror, s.mirrorSelector)
	}
	return nil
}

// mirrorHasGrown reports whether another cluster has written to the mirror. A repeated run can be too short to see
// that, so any write since the start of a restore counts too.
func (s *session) mirrorHasGrown(now mirrorContent, tenants []*tenant) bool {
	for _, t := range tenants {
		started := t.job.CreationTimestamp.Time
		if !started.IsZero() && now.lastWrite.After(started) {
			return true
		}
	}
	return now.objects > s.mirrorAtStart.objects || now.lastWrite.After(s.mirrorAtStart.lastWrite)
}

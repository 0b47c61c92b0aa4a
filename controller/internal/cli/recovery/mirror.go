package recovery

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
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
	if !s.takesOverMirror() || s.dryRun {
		return nil
	}

	var err error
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

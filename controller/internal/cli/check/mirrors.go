package check

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// checkMirrors checks the BackupMirrors. A tenant cannot read them, but still learns of the lag from the Backups.
func (c *checker) checkMirrors(ctx context.Context, r *result) error {
	etcds, _ := c.etcds() // other checks report the error
	copied := 0
	for _, e := range etcds {
		if e.Mirror != nil {
			copied++
		}
		r.present(e, protectionv1alpha1.AreaBackups, string(protectionv1alpha1.MirrorBehind))
	}
	mirrors := &mirrorv1alpha1.BackupMirrorList{}
	switch err := c.List(ctx, mirrors); {
	case meta.IsNoMatchError(err), err == nil && len(mirrors.Items) == 0, apierrors.IsForbidden(err) && copied == 0:
		return errUnused
	case err != nil:
		return err
	}
	lagging := r.Failures // they follow their causes
	r.Failures = nil
	for i := range mirrors.Items {
		m := &mirrors.Items[i]
		failures, warnings := fleet.MirrorFindings(m, c.now)
		for _, finding := range failures {
			r.failf("BackupMirror %s: %s", m.Name, finding)
		}
		for _, finding := range warnings {
			r.warnf("BackupMirror %s: %s", m.Name, finding)
		}
	}
	r.Failures = append(r.Failures, lagging...)
	r.Summary = text.Count(len(mirrors.Items), "BackupMirror") + " for the Backups of " + text.Count(copied, "etcd")
	return nil
}

package check

import (
	"context"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// checkMirrors checks the BackupMirrors. A tenant cannot read them, but still learns of a lag from the Backups.
func (c *checker) checkMirrors(ctx context.Context, r *result) error {
	etcds, _ := c.etcds() // Other checks report the error.
	mirroredEtcds := 0
	for _, e := range etcds {
		if e.Mirror != nil {
			mirroredEtcds++
		}
		r.addProblems(e, protectionv1alpha1.AreaBackups,
			string(protectionv1alpha1.MirrorBehind), protectionv1alpha1.ProblemMirrorReadOnly)
	}

	mirrors := &mirrorv1alpha1.BackupMirrorList{}
	err := c.List(ctx, mirrors)
	switch {
	case meta.IsNoMatchError(err):
		return errUnused
	case apierrors.IsForbidden(err) && mirroredEtcds == 0:
		return errUnused
	case err != nil:
		return err
	}
	if len(mirrors.Items) == 0 {
		return errUnused
	}

	// The mirrors' failures come first, because they may be why etcds lag.
	laggingEtcds := r.Failures
	r.Failures = nil
	for i := range mirrors.Items {
		mirror := &mirrors.Items[i]
		failures, warnings := fleet.MirrorFindings(mirror, c.now)
		for _, finding := range failures {
			r.failf("BackupMirror %s: %s. For the remedy, see %s",
				mirror.Name, strings.TrimSuffix(finding, "."), manual.MirrorReasons)
		}
		for _, finding := range warnings {
			r.warnf("BackupMirror %s: %s", mirror.Name, finding)
		}
	}
	r.Failures = append(r.Failures, laggingEtcds...)

	r.Summary = text.Count(len(mirrors.Items), "BackupMirror") +
		" for the Backups of " + text.Count(mirroredEtcds, "etcd")
	return nil
}

package check

import (
	"context"
	"errors"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// checkEncryptionKeys reports the control planes whose API server has dropped a key that the newest verified Backup
// needs. It passes over a control plane whose EncryptionConfiguration is not in a Secret or ConfigMap.
func (c *checker) checkEncryptionKeys(
	ctx context.Context, r *result, etcds []*fleet.Etcd, controlPlanesOf controlPlaneLister,
) error {
	finder := &kamaji.Finder{Reader: deps.Uncached{Reader: c}}
	for _, e := range etcds {
		backup, needed := e.EncryptionKeys()
		if len(needed) == 0 {
			continue
		}
		planes, err := controlPlanesOf(e)
		if err != nil {
			return err
		}
		for _, plane := range planes {
			config, err := finder.EncryptionOf(ctx, &plane)
			if errors.Is(err, kamaji.ErrNoConfiguration) || apierrors.IsNotFound(err) {
				continue
			}
			if err != nil {
				return skipIfDenied(err)
			}
			if missing := config.Missing(needed[string(kamaji.SchemaOf(&plane))]); len(missing) > 0 {
				r.failf("%s/%s: A restore of Backup %s would be refused (%s): control plane %s lacks the key %s. "+
					"Add it to the EncryptionConfiguration again, or take a new Backup: %s",
					e.Namespace, e.Name, backup, backupsv1alpha1.ReasonEncryptionKeyUnknown,
					kamaji.QualifiedName(&plane), strings.Join(missing, ", "), e.CommandOn("backup", "--wait"))
			}
		}
	}
	return nil
}

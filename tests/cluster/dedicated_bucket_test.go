package cluster

import (
	"os/exec"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const dedicatedCopy = "cozy-etcd-bucket-creds"

// keyRotation keeps ROTATE_KEY from revoking the key during another test's backup.
var keyRotation sync.Mutex

// TestDedicatedBucket leaves it to the controller to give S3 credentials to the tenants.
func TestDedicatedBucket(t *testing.T) {
	c := connect(t)
	needSetting(t, "ROTATE_KEY")
	require.Empty(t, setting("CREDENTIALS", ""), "unset CREDENTIALS: this row creates no Secret for a tenant")

	t.Run("no-etcd", c.checkJobsAloneGetNoKey)
	t.Run("new-tenant", c.rotateKeyAndRecover)
	t.Run("previous-bucket", c.restoreFromPreviousBucket)
	t.Run("built-in-driver", c.restoreWithBuiltInDriver)
}

func (c *cluster) checkJobsAloneGetNoKey(t *testing.T) {
	t.Parallel()
	tn := c.newTenant(t)
	tn.prepareInstall(nil)
	tn.planWithChangeLog()

	require.Equal(t, backupsv1alpha1.ReasonApplicationNotFound, tn.awaitEnd(tn.backUp()).reason)
	require.Equal(t, backupsv1alpha1.ReasonBackupNotFound, tn.awaitEnd(tn.restore("missing", map[string]any{})).reason)

	err := tn.Get(t.Context(), tn.key(dedicatedCopy), &corev1.Secret{})
	require.True(t, apierrors.IsNotFound(err), "the namespace must have no copy: %v", err)
}

func (c *cluster) rotateKeyAndRecover(t *testing.T) {
	t.Parallel()
	c.needKamaji(t)
	needSetting(t, "MIRROR_ENDPOINT")
	tn := c.install(t, map[string]any{"replicas": 1})
	fromMirror := tn.newRecovery(tn.createBackupMirror())
	plane := tn.startControlPlane()
	tn.planWithChangeLog()
	tn.awaitCopy(tn.awaitBaseOtherThan(""))
	plane.put("early", "before the rotation")
	kubeconfig := plane.kubeconfig()
	previous := tn.secret(dedicatedCopy).Data

	keyRotation.Lock()
	output, err := exec.CommandContext(t.Context(), "sh", "-c", setting("ROTATE_KEY", "")).CombinedOutput()
	keyRotation.Unlock()
	require.NoError(t, err, "%s", output)
	tn.mustSucceed(tn.backUp())
	rotated := tn.secret(dedicatedCopy).Data
	require.NotEqual(t, previous, rotated)

	// Only the change log has this write, so its writer must have picked up the new key.
	plane.put("late", "after the rotation")
	fromMirror.awaitLog()
	tn.deleteNamespace(controlPlaneName)

	fromMirror.mustRun("--full", "--yes")

	require.Equal(t, "after the rotation", plane.getWith(kubeconfig, "late"))
	require.Equal(t, rotated, tn.secret(dedicatedCopy).Data)
}

func (c *cluster) restoreFromPreviousBucket(t *testing.T) {
	t.Parallel()
	previousClass := needSetting(t, "PREVIOUS_CLASS")
	tn := c.install(t, map[string]any{"replicas": 1})
	tn.put("bucket", "previous")
	older := tn.backUpWithClass(previousClass, nil)
	tn.mustSucceed(older)
	tn.put("bucket", "dedicated")
	tn.backUpBetweenRotations()

	tn.mustSucceed(tn.restore(older.name, map[string]any{"method": "Replace"}))
	require.Equal(t, "previous", tn.get("bucket"))
}

// restoreWithBuiltInDriver stops the controller, so it cannot run beside the other tests.
func (c *cluster) restoreWithBuiltInDriver(t *testing.T) {
	driver := needSetting(t, "COZYSTACK_DRIVER")
	tn := c.install(t, map[string]any{"replicas": 1})
	tn.put("written", "before the backup")
	backup := tn.backUp()
	tn.mustSucceed(backup)
	tn.put("written", "after the backup")
	require.NotEmpty(t, tn.secret(dedicatedCopy).Data)

	tn.withCozystackDriver(driver, func() {
		tn.mustSucceed(tn.restore(backup.name, map[string]any{}))
		tn.awaitHealthy()
		require.Equal(t, "before the backup", tn.get("written"))
	})
}

func (tn *tenant) backUpBetweenRotations() {
	keyRotation.Lock()
	defer keyRotation.Unlock()
	tn.mustSucceed(tn.backUp())
}

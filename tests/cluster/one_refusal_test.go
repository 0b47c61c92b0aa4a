package cluster

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// Each case gets at most one refusal, and then does only what the plugin prints.
func TestOneRefusal(t *testing.T) {
	t.Run("three-obstacles", testThreeObstacles)
	t.Run("safety-pod", testRefusedSafetyPod)
	t.Run("limit-range", testMigrationBelowALimitRange)
}

func testThreeObstacles(t *testing.T) {
	owner, backup := installWithFullPodQuota(t)
	// Only the platform may update claims. The expression also refuses the probe of refuseUnless.
	owner.refuseUnless("request.operation == 'UPDATE' && !request.userInfo.username.contains('etcd-controller')",
		"UPDATE persistentvolumeclaims")

	refusal := owner.pasteAfterRefusal("restore", backup)
	require.Regexp(t, "(?s)- RecreateRefused: .*- DownloadNotChecked: .*- SafetySnapshotFailed: ", refusal)
	require.Equal(t, 1, strings.Count(refusal, "kubectl cozy-etcd restore"))
	owner.checkData(owner.tenant, true)
}

func testRefusedSafetyPod(t *testing.T) {
	owner, backup := installWithFullPodQuota(t)

	refusal := owner.pasteAfterRefusal("restore", backup, "--skip-download-check")
	require.Regexp(t, "its Pod is refused: .*exceeded quota", refusal)
	owner.checkData(owner.tenant, true)
}

func installWithFullPodQuota(t *testing.T) (owner pluginUser, backup string) {
	owner = connectParallel(t).installLight(t, map[string]any{"replicas": 1}).newPlugin()
	backup = owner.backUpThenChange(owner)

	quota := &corev1.ResourceQuota{ObjectMeta: owner.meta("pods")}
	quota.Spec.Hard = corev1.ResourceList{corev1.ResourcePods: resource.MustParse("1")}
	require.NoError(t, owner.Create(t.Context(), quota))
	t.Cleanup(func() { require.NoError(t, owner.Delete(context.Background(), quota)) })
	eventually(t, "the quota to count the member", func(ctx context.Context) error {
		err := owner.Get(ctx, owner.key(quota.Name), quota)
		return errors.Join(err, unless(quota.Status.Used.Pods().Value() == 1, "it counts %v", quota.Status.Used))
	})
	return owner, backup
}

// pasteAfterRefusal runs a command that must fail, and then the first restore that it prints. It returns the refusal.
func (p pluginUser) pasteAfterRefusal(args ...string) string {
	code, refusal := p.runForExit(args...)
	p.t.Logf("kubectl cozy-etcd %s\n%s", strings.Join(args, " "), refusal)
	require.Equal(p.t, exitFailed, code)

	advice := regexp.MustCompile(`kubectl cozy-etcd (restore .*)`).FindStringSubmatch(refusal)
	require.NotNil(p.t, advice)
	p.mustRun(strings.Fields(advice[1])...)
	return refusal
}

func testMigrationBelowALimitRange(t *testing.T) {
	values := map[string]any{"replicas": 1, "size": "2Gi", "quotaBackendBytes": "256Mi"}
	owner := connectParallel(t).installLight(t, values).newPlugin()
	owner.put("note", "before the migration")

	smaller := resource.MustParse("1Gi")
	limits := &corev1.LimitRange{ObjectMeta: owner.meta("claims")}
	limits.Spec.Limits = []corev1.LimitRangeItem{{
		Type: corev1.LimitTypePersistentVolumeClaim,
		Max:  corev1.ResourceList{corev1.ResourceStorage: smaller},
	}}
	require.NoError(t, owner.Create(t.Context(), limits))
	claim := &corev1.PersistentVolumeClaim{}
	require.NoError(t, owner.Get(t.Context(), owner.key("data-"+owner.members()[0].Name), claim))
	eventually(t, "the LimitRange to take effect", func(ctx context.Context) error {
		err := owner.Patch(ctx, claim, client.RawPatch(types.MergePatchType, []byte("{}")), client.DryRunAll)
		return unless(mentions(err, "maximum storage"), "an update of the claim gets: %v", err)
	})

	migration := owner.request(opsv1alpha1.EtcdOpsRequestSpec{
		Type:             opsv1alpha1.StorageMigration,
		StorageMigration: &opsv1alpha1.StorageMigrationSpec{StorageClassName: *claim.Spec.StorageClassName, Size: &smaller},
		BackupClassName:  setting("BACKUP_CLASS", "etcd-s3"),
	})
	owner.mustRun(owner.awaitAdvice("ops approve ", "why", "etcdopsrequest/"+migration.name)...)
	owner.mustSucceed(migration)
	require.Equal(t, "before the migration", owner.get("note"))
}

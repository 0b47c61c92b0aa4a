package cluster

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/clientcmd"

	objectstore "github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// While a change log runs, one control plane is created, deleted and created again, and another gets a new CA.
func TestGoodStateOfControlPlanes(t *testing.T) {
	c := connectParallel(t)
	c.needKamaji(t)
	needMirror(t)
	tn := c.install(t, map[string]any{"replicas": 1})
	recovery := tn.newRecovery(tn.createBackupMirror())
	prod := tn.startNamedControlPlane("prod")
	prod.put("note", "in the base")
	tn.planWithChangeLog()
	first := tn.awaitBaseOtherThan("")

	trial := tn.startNamedControlPlane("trial")
	trial.put("note", "of the predecessor")
	tn.awaitCopy(tn.awaitBaseOtherThan(first))
	eventually(t, "the control plane to be deleted", func(ctx context.Context) error {
		err := tn.Delete(ctx, &kamajiv1alpha1.TenantControlPlane{ObjectMeta: tn.meta("trial")})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
	next := tn.backUpFor(&corev1.LocalObjectReference{Name: "logged"})
	tn.mustSucceed(next)
	tn.awaitCopy(next.name)
	output, err := recovery.run("--dry-run", "--overwrite")
	t.Logf("%s", output)
	require.Error(t, err)
	require.NotEmpty(t, printedCommand(output, "bring back "+tn.namespace+"/trial"))

	prod.put("note", "after the deletion")
	reach := map[string]any{"recoveryTime": time.Now().UTC().Format(time.RFC3339), "dryRun": true, "controlPlane": tn.namespace + "/prod"}
	tn.mustSucceed(tn.restore(first, reach)) // the log has no gap since the first base

	tn.startNamedControlPlane("trial").put("note", "of the successor")
	prod.rotateCA()
	manual := tn.backUp()
	tn.mustSucceed(manual)
	tn.awaitCopy(manual.name)
	prod.put("note", "with the new CA")
	ofProd := prod.kubeconfig()
	ofTrial := trial.kubeconfig()
	recovery.awaitLog()

	tn.deleteNamespace("prod", "trial")
	recovery.mustFollow([]string{"--apply", "--yes"}, "get the last .*", bringBackDeleted)
	require.Equal(t, "with the new CA", prod.getWith(ofProd, "note"))
	require.Equal(t, "of the successor", trial.getWith(ofTrial, "note"))
}

// rotateCA returns once the control plane serves a kubeconfig with another CA.
func (p controlPlane) rotateCA() {
	ca := func() []byte {
		config, err := clientcmd.RESTConfigFromKubeConfig(p.kubeconfig())
		require.NoError(p.t, err)
		return config.CAData
	}
	old := ca()
	p.patch(&corev1.Secret{ObjectMeta: p.meta(p.name + "-ca")}, `{"metadata":{"annotations":{"certs.kamaji.clastix.io/rotate":""}}}`)
	eventually(p.t, "a new CA", func(context.Context) error { return unless(!bytes.Equal(old, ca()), "the kubeconfig has the old one") })
	p.put("rotated", "yes")
}

// Some stores page by directory, so that "a/…" comes before "a-b/…", unlike in S3.
func TestGoodStateInALargeMirror(t *testing.T) {
	c := connectParallel(t)
	needMirror(t)
	values := map[string]any{"replicas": 1}
	tn := c.install(t, values)
	neighbour := c.newNamedTenant(t, tn.namespace+"-b").installEtcd(values)
	recovery := tn.newRecovery(tn.createBackupMirror(neighbour.namespace))
	var newest string
	for _, each := range []*tenant{tn, neighbour, neighbour} {
		newest = each.backUpThenChange(each)
		each.awaitCopy(newest)
	}
	config, _, credentials := tn.mirrorStore()
	bucket := openStore(config, credentials)
	for i := range 1100 {
		key := fmt.Sprintf("%[1]s/%[1]s/%s/other-%d", tn.namespace, release, i)
		require.NoError(t, bucket.Put(t.Context(), key, objectstore.Content{Body: strings.NewReader("x"), Size: 1}))
	}
	output, err := recovery.run("-A", "--dry-run", "--overwrite")
	t.Logf("%s", output)
	require.NoError(t, err)
	require.Contains(t, output, "recover 2 etcds")
	require.Contains(t, output, "Backup "+newest)
}

// The only survivor has missed the writes of the last Backup.
func TestGoodStateOfAStaleMember(t *testing.T) {
	tn := connectParallel(t).install(t, map[string]any{"changes": "Off"})
	tn.put("first", "write")
	stale := tn.follower()
	makePending(&cell{tenant: tn, member: stale})
	tn.etcd("1,000 keys", func(ctx context.Context, etcd *clientv3.Client) (err error) {
		for i := 0; i < 1000 && err == nil; i++ {
			_, err = etcd.Put(ctx, fmt.Sprint("key-", i), "v")
		}
		return err
	})
	backup := tn.backUp()
	tn.mustSucceed(backup)
	tn.awaitVerified(backup.name)
	for _, pod := range tn.members() {
		if pod.Name != stale {
			tn.destroyVolume(pod.Name)
		}
	}

	j := tn.request(opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.RecoverFromQuorumLoss, BackupClassName: setting("BACKUP_CLASS", "etcd-s3")})
	proposal := tn.await(j, func(p progress) bool {
		return p.reason == opsv1alpha1.ReasonProposed || p.reason == opsv1alpha1.ReasonMemberStale
	})
	require.Equal(t, opsv1alpha1.ReasonMemberStale, proposal.reason, "%s", proposal)
	tn.patch(&opsv1alpha1.EtcdOpsRequest{ObjectMeta: tn.meta(j.name)}, fmt.Sprintf(`{"spec":{"member":%q}}`, stale))
	end := tn.awaitEnd(j)
	require.Equal(t, opsv1alpha1.ReasonMemberStale, end.reason, "%s", end)
	command := regexp.MustCompile(`run: kubectl cozy-etcd (restore ` + backup.name + ` -n [\w-]+)`).FindStringSubmatch(end.message)
	require.NotNil(t, command, end.message)
	tn.newPlugin().mustRun(strings.Fields(command[1])...)
	require.Equal(t, "v", tn.get("key-999"))
}

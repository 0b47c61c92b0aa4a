package replay

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// orphanKey is an object of the deleted namespace that a fake garbage collector deletes whenever it returns.
const orphanKey = "/registry/secrets/shop/orphan"

// The namespace owned this ClusterRole. It does not return, so the report has to suggest another restore.
const (
	ownedRoleKey = "/registry/clusterroles/shop"
	ownedRole    = `{"metadata":{"uid":"5",` +
		`"ownerReferences":[{"apiVersion":"v1","kind":"Namespace","name":"shop","uid":"1"}]}}`
)

// undelete starts from a Backup that lacks the namespace. It has a fake change log flushed first, one of its
// objects does not stay, and another is outside its selection.
var undelete = scenario{
	name: "undelete",
	prepare: func(ctx context.Context, s *session) {
		etcd := stage.Login(s.t, s.tenant)
		_, err := etcd.Put(ctx, orphanKey, storedObject("4"))
		require.NoError(s.t, err)
		_, err = etcd.Put(ctx, ownedRoleKey, ownedRole)
		require.NoError(s.t, err)
		livePart.prepare(ctx, s)
		_, err = etcd.Delete(ctx, ownedRoleKey)
		require.NoError(s.t, err)
		collectGarbage := func() {
			_, err := etcd.Delete(ctx, orphanKey)
			assert.NoError(s.t, err)
		}
		collectGarbage()
		stage.Backup(s.t, s.tenant, "without")
		clusterUID := startFakeLog(ctx, s)
		// The fakes act before each write of the controller, so that the outcome does not depend on their speed.
		s.api.Around(func(string) {
			collectGarbage()
			assert.NoError(s.t, answerFlushRequest(ctx, s, clusterUID))
		}, func(string) {})
	},
	create: func(ctx context.Context, s *session) error {
		_, err := s.tenant.Restore(ctx, "r", "without", map[string]any{"controlPlane": "kube", "undelete": "ns/shop"})
		return err
	},
	await: func(ctx context.Context, s *session) error {
		job, err := s.tenant.AwaitRestore(ctx, "r", 2*time.Minute)
		s.api.Around(func(string) {}, func(string) {})
		if err := errors.Join(err, s.tenant.Client.Delete(ctx, logState(s))); err != nil {
			return err
		}
		present := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionObjectsPresent)
		if present == nil || !strings.HasPrefix(present.Message, "1 object was deleted again (secrets shop/orphan).") {
			return fmt.Errorf("the job does not name the object that was deleted again: %s", job.Status.Message)
		}
		return checkRemainderIsReported(ctx, s)
	},
}

// checkRemainderIsReported requires the report, and its copy for tenants, to suggest a restore of the ClusterRole.
func checkRemainderIsReported(ctx context.Context, s *session) error {
	configMap := &corev1.ConfigMap{}
	key := client.ObjectKey{Namespace: s.tenant.Namespace, Name: "r-report"}
	if err := s.tenant.Client.Get(ctx, key, configMap); err != nil {
		return err
	}
	if text := configMap.Data["report.txt"]; !strings.Contains(text, "restore clusterroles, ") {
		return fmt.Errorf("the report suggests no restore of the ClusterRole:\n%s", text)
	}

	published := &protectionv1alpha1.EtcdRestoreReport{}
	key.Name = "r"
	if err := s.tenant.Client.Get(ctx, key, published); err != nil {
		return err
	}
	if !maps.Equal(published.Data, configMap.Data) {
		return fmt.Errorf("the EtcdRestoreReport differs from the ConfigMap:\n%s", published.Data["report.txt"])
	}
	return nil
}

// logState names the ConfigMap with the state of the tenant's change log.
func logState(s *session) *corev1.ConfigMap {
	sum := sha256.Sum256([]byte(s.tenant.Namespace + "/" + harness.ReleaseName))
	name := fmt.Sprintf("change-log-%s-%x", s.tenant.Namespace, sum[:8])
	return &corev1.ConfigMap{Namespace: harness.SystemNamespace, Name: name}
}

func openLog(clusterUID, quotedThrough string) string {
	return fmt.Sprintf(`{"open":{"clusterUID":%q,"head":{"through":%s}}}`, clusterUID, quotedThrough)
}

// startFakeLog stores the state of a running change log, and returns the cluster's UID. The state has no label, which hides it from the
// controller that would end a log without a Plan.
func startFakeLog(ctx context.Context, s *session) string {
	cluster, err := s.tenant.Cluster(ctx)
	require.NoError(s.t, err)
	state := logState(s)
	state.Data = map[string]string{
		"namespace":   s.tenant.Namespace,
		"application": harness.ReleaseName,
		"assignment":  `{"flushInterval":"1h"}`,
		"logs":        openLog(string(cluster.UID), fmt.Sprintf("%q", time.Now().Format(time.RFC3339))),
	}
	require.NoError(s.t, s.tenant.Client.Create(ctx, state))
	return string(cluster.UID)
}

// answerFlushRequest is a fake writer that moves the head only on request.
func answerFlushRequest(ctx context.Context, s *session, clusterUID string) error {
	state := logState(s)
	if err := s.tenant.Client.Get(ctx, client.ObjectKeyFromObject(state), state); err != nil {
		return client.IgnoreNotFound(err)
	}
	requested := state.Data["flushRequest"]
	if requested == "" {
		return nil
	}
	before := state.DeepCopy()
	state.Data["logs"] = openLog(clusterUID, requested)
	return client.IgnoreNotFound(s.tenant.Client.Patch(ctx, state, client.MergeFrom(before)))
}

// A controller that takes over gets the log flushed, restores the Backup that the search has found, names the same
// lost object, and suggests the same restore for the rest.
func TestUndeleteDisturbedAtEachWrite(t *testing.T) {
	end := acquire(t).replay(t, undelete, 1)
	require.Subset(t, end.keys, harness.Keys{
		"/registry/namespaces/shop": storedObject("1"), "/registry/configmaps/shop/a": storedObject("2"),
		"/registry/configmaps/blog/a": storedObject("later"),
	})
	require.Contains(t, end.writes, "PATCH configmaps/change-log-<etcd>", "the flush request")
	require.Contains(t, end.writes, "PATCH etcdrestorereports/r", "the report")
}

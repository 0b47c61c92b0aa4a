package cluster

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

const annotationPatch = `{"metadata":{"annotations":{%q:%q}}}`

// The store gets a new address, and the old one stops answering. After the step that the refusal names, a Backup from
// before is verified, restored with its change log, and deleted.
func TestMovedStore(t *testing.T) {
	c := connect(t)
	store := c.newMovingStore(t)
	tn := c.install(t, map[string]any{"replicas": 1, "changes": "Off"})
	base, revision := tn.logWriteIn(store)

	store.move(tn)
	tn.put("logged", "after the move")
	tn.awaitBaseOtherThan(base)
	tn.awaitVerdict(isProtected, hasProblem(protectionv1alpha1.AreaBackups, protectionv1alpha1.ProblemStoreUnreadable))
	options := map[string]any{"method": "Replace", "recoveryRevision": revision}
	store.declareAfterRefusal(tn, base, options)
	tn.awaitVerdict(isProtected, hasNoProblem)

	backup := &backupsv1alpha1.Backup{ObjectMeta: tn.meta(base)}
	tn.patch(backup, fmt.Sprintf(annotationPatch, backupsv1alpha1.AnnotationNextVerification, "now"))
	before := meta.FindStatusCondition(backup.Status.Conditions, backupsv1alpha1.ConditionVerified).Message
	eventually(t, "another verification", func(ctx context.Context) error {
		if err := tn.Get(ctx, tn.key(base), backup); err != nil {
			return err
		}
		verified := meta.FindStatusCondition(backup.Status.Conditions, backupsv1alpha1.ConditionVerified)
		return unless(verified.Status == metav1.ConditionTrue && verified.Message != before, "%s", verified.Message)
	})

	tn.mustSucceed(tn.restore(base, options))
	require.Equal(t, "before the move", tn.get("logged"))

	tn.removeAll(&backupsv1alpha1.RestoreJob{}, &backupsv1alpha1.RestoreJobList{})
	tn.patch(backup, fmt.Sprintf(annotationPatch, backupsv1alpha1.AnnotationRemove, "true"))
	eventually(t, "the Backup to be deleted with its object", func(ctx context.Context) error {
		err := tn.Get(ctx, tn.key(base), backup)
		return unless(apierrors.IsNotFound(err), "%v: %v", err, backup.Status.Conditions)
	})
}

// The store moves while a large etcd is broken. A write that was logged at the old address is restored all the same.
func TestStoreMovesDuringIncident(t *testing.T) {
	const (
		dataBytes = 300_000_000
		quota     = 512 << 20
		// A volume may be a tmpfs. The database and the write-ahead log then count against the limit too.
		memory = "4Gi"
	)
	cl := connect(t)
	for _, s := range commonStates() {
		s.values = map[string]any{"size": "3Gi", "quotaBackendBytes": quota, "resources": map[string]any{"memory": memory}}
		t.Run(s.name, func(t *testing.T) {
			runRow(t, cl, s, []operation{{name: "restore"}}, func(t *testing.T, _ operation, node *nodeUser) {
				store := cl.newMovingStore(t)
				c := newCell(t, cl, s, node)
				defer node.release() // before the cleanup, which needs the node
				c.raisedQuota = 2 * quota
				neighbors := c.copierForNeighbors()
				neighbors.fillTo(dataBytes, bulkTransaction)
				c.backup, c.options["recoveryRevision"] = c.logWriteIn(store)
				c.put("logged", "after the revision")

				c.enterState()
				store.move(c.tenant)
				store.declareAfterRefusal(c.tenant, c.backup, c.options)
				if s.name == "pods-ended" {
					s.enter(c) // the members have restarted meanwhile
				}
				t.Log(c.attempt(operation{name: "replace-restore", start: restoreWith("Replace"), check: func(c *cell, _ job) {
					require.Equal(t, "before the move", c.get("logged"))
					require.Equal(t, neighbors.keys, c.countNeighborKeys())
				}}))
				c.put("probe", "after the restore")
			})
		})
	}
}

// movingStore is the store of the BackupClass behind two more addresses, with a class and a strategy of its own.
type movingStore struct {
	strategy   *strategyv1alpha1.Etcd
	oldService *corev1.Service
	oldAddress string
	newAddress string
}

// newMovingStore must precede the tenant, so that the store is still there when the tenant's Backups are removed.
func (c *cluster) newMovingStore(t *testing.T) movingStore {
	var store movingStore
	store.oldService, store.oldAddress = c.addStoreAddress(t)
	_, store.newAddress = c.addStoreAddress(t)
	store.strategy = c.copyClass(t, store.oldAddress)
	return store
}

// logWriteIn starts a change log. It returns its base, and the revision of a write that the log has stored.
func (tn *tenant) logWriteIn(store movingStore) (base string, revision int64) {
	tn.planWithChangeLogIn(store.strategy.Name)
	base = tn.awaitBaseOtherThan("")
	tn.etcd("a write", func(ctx context.Context, etcd *clientv3.Client) error {
		written, err := etcd.Put(ctx, "logged", "before the move")
		if err == nil {
			revision = written.Header.Revision
		}
		return err
	})
	// A restore of the latest state waits until the log has stored the write.
	tn.mustSucceed(tn.restore(base, map[string]any{"recoveryTime": "latest", "dryRun": true}))
	return base, revision
}

// move ends the old address, and gives the strategy the new one.
func (s movingStore) move(tn *tenant) {
	require.NoError(tn.t, tn.Delete(tn.t.Context(), s.oldService))
	tn.patch(s.strategy, fmt.Sprintf(`{"spec":{"template":{"destination":{"s3":{"endpoint":%q}}}}}`, s.newAddress))
}

// declareAfterRefusal expects a restore to be refused, and takes the step that the refusal names.
func (s movingStore) declareAfterRefusal(tn *tenant, backup string, options map[string]any) {
	tn.awaitStored(backup, backupsv1alpha1.ReasonDestinationMismatch)
	refusal := tn.awaitEnd(tn.restore(backup, options))
	require.Equal(tn.t, backupsv1alpha1.ReasonDestinationMismatch, refusal.reason, "%s", refusal)
	move := s.oldAddress + "=" + s.newAddress
	require.Contains(tn.t, refusal.message, move)

	tn.patch(s.strategy, fmt.Sprintf(annotationPatch, backupstrategy.AnnotationMovedEndpoints, move))
	tn.awaitStored(backup, backupsv1alpha1.ReasonSnapshotStored)
}

// addStoreAddress creates another Service for the store of the BackupClass, and returns its endpoint.
func (c *cluster) addStoreAddress(t *testing.T) (*corev1.Service, string) {
	t.Helper()
	endpoint, err := url.Parse(c.classEntry(t).Parameters["endpoint"])
	require.NoError(t, err)
	services := &corev1.ServiceList{}
	require.NoError(t, c.List(t.Context(), services))

	for _, original := range services.Items {
		hasName := strings.HasPrefix(endpoint.Hostname()+".", original.Name+"."+original.Namespace+".")
		servesStore := hasName || original.Spec.ClusterIP == endpoint.Hostname()
		if !servesStore || len(original.Spec.Selector) == 0 {
			continue
		}
		added := &corev1.Service{Namespace: original.Namespace, GenerateName: "moved-"}
		added.Spec.Selector = original.Spec.Selector
		for _, port := range original.Spec.Ports {
			port.NodePort = 0
			added.Spec.Ports = append(added.Spec.Ports, port)
		}
		c.createUntilEnd(t, added)
		return added, "http://" + net.JoinHostPort(added.Spec.ClusterIP, endpoint.Port())
	}
	t.Skip("needs a BACKUP_CLASS whose parameter endpoint is a Service with a selector")
	return nil, ""
}

// copyClass copies the BackupClass and its strategy, with another endpoint. Both copies have the same name.
func (c *cluster) copyClass(t *testing.T, endpoint string) *strategyv1alpha1.Etcd {
	t.Helper()
	entry := c.classEntry(t)
	original := &strategyv1alpha1.Etcd{}
	require.NoError(t, c.Get(t.Context(), client.ObjectKey{Name: entry.StrategyRef.Name}, original))

	name := "moved-" + rand.String(5)
	strategy := &strategyv1alpha1.Etcd{Name: name, Spec: original.Spec}
	strategy.Spec.Template.Destination.S3.Endpoint = endpoint
	c.createUntilEnd(t, strategy)

	entry.StrategyRef.Name = name
	class := &backupsv1alpha1.BackupClass{Name: name}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{entry}
	c.createUntilEnd(t, class)
	return strategy
}

func (c *cluster) createUntilEnd(t *testing.T, object client.Object) {
	t.Helper()
	require.NoError(t, c.Create(t.Context(), object))
	t.Cleanup(func() { require.NoError(t, client.IgnoreNotFound(c.Delete(context.Background(), object))) })
}

// awaitStored waits until the condition Stored of a Backup has a reason.
func (tn *tenant) awaitStored(name, reason string) {
	tn.t.Helper()
	eventually(tn.t, "Backup "+name+" to report "+reason, func(ctx context.Context) error {
		backup := &backupsv1alpha1.Backup{}
		if err := tn.Get(ctx, tn.key(name), backup); err != nil {
			return err
		}
		stored := meta.FindStatusCondition(backup.Status.Conditions, backupsv1alpha1.ConditionStored)
		return unless(stored != nil && stored.Reason == reason, "%v", stored)
	})
}

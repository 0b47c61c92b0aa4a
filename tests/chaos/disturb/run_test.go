package disturb

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	patience = 3 * time.Minute
	// Ends of a request, beside the reasons for which it stops.
	successful, gone = string(opsv1alpha1.Successful), "gone"
)

// run is one request with one disturbance, in a namespace of its own.
type run struct {
	*testing.T
	change      change
	disturbance disturbance
	tenant      *harness.Tenant
	etcd        *clientv3.Client
	writer      *writer
	outside     *observer
	plane       *kamajiv1alpha1.TenantControlPlane
	request     *opsv1alpha1.EtcdOpsRequest // as it was made
	kubeconfig  string
	givenUp     atomic.Value // UID of a cluster

	mu         sync.Mutex          // the controller's writes come beside each other
	controller *harness.Controller // nil while it is dead
	second     *opsv1alpha1.EtcdOpsRequest
	steps      map[string]bool
	halfway    bool
	over       bool
	killed     int // members
	deaths     int // of the controller
}

var runs int

// play gives the cells of the table.
func play(t *testing.T, c change, d disturbance) string {
	r := &run{T: t, change: c, disturbance: d, steps: map[string]bool{}}
	r.install()
	r.request = r.newRequest("first", c.what)
	if c.edit != "" {
		r.edit(c.edit)
	}
	for _, prepare := range []func(*run){c.prepare, d.before} {
		if prepare != nil {
			prepare(r)
		}
	}
	count := r.outside.watch()
	require.NoError(t, platform.Client.Create(t.Context(), r.request))
	r.connect()
	end, status := r.await(r.request)
	require.True(t, end == successful || d.stops != nil && slices.Contains(d.stops(c), end), "%+v", status)
	r.mu.Lock()
	r.over = true
	r.mu.Unlock()
	require.True(t, r.halfway, "the request came to its first deed")
	if r.second != nil {
		end, status := r.await(r.second)
		require.Equal(t, successful, end, "the second request: %+v", status)
	}
	looks, without := count()
	if !c.anew() && !d.costsQuorum {
		require.Zero(t, without, "of %d looks found no quorum", looks)
	}
	r.writer.stop()
	r.mend(end, status)
	r.requireNothingLost()
	if end == successful {
		c.arrived(r)
	}
	if d.each != nil {
		require.NotZero(t, r.killed+r.deaths)
		end += fmt.Sprintf(", %d kills", max(r.killed, r.deaths))
	}
	return fmt.Sprintf("%s | %s | %d | %d", end, r.writer, looks, without)
}

func (r *run) install() {
	runs++
	values := harness.Quick(3)
	values["changes"], values["storageClass"], values["size"] = "Off", firstClass, "4Gi"
	maps.Copy(values, r.change.values)
	r.tenant = stage.Tenant(r.T, platform, fmt.Sprint("disturb-", runs), time.Hour, values)
	r.Cleanup(platform.Operator.Faults.Clear)
	r.etcd, r.outside = stage.Login(r.T, r.tenant), observe(r.T, r.tenant)
	r.writer = write(r.T, r.etcd)
}

// connect leads the controller's writes past the disturbance.
func (r *run) connect() {
	api, err := crash.NewAPI(platform.Config, platform.Token, &crash.Journal{})
	require.NoError(r, err)
	api.Around(r.beforeWrite, r.afterWrite)
	r.kubeconfig, err = platform.KubeconfigVia(api.URL)
	require.NoError(r, err)
	r.Cleanup(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.Failed() && r.controller != nil {
			r.Logf("the controller's log ends with:\n%s", r.controller.LogTail(2048))
		}
		r.over = true
		r.killController()
		api.Close()
	})
}

// takesAway are the writes that end a member.
var takesAway = regexp.MustCompile(`^(?:POST pods|DELETE pods|DELETE etcdmembers)/(etcd-\w+)`)

func (r *run) beforeWrite(write string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if strings.HasPrefix(write, "PATCH tenantcontrolplanes") {
		r.writer.stop() // it stands for the API server
	}
	if m := takesAway.FindStringSubmatch(write); m != nil {
		if now := r.outside.look(); now.up[m[1]] != nil {
			assert.Greater(r, len(now.up)-1, len(now.voters)/2, "%s: the quorum needs it", write)
			assert.NotEqual(r, now.leader, m[1], "%s: it leads", write)
		}
	}
}

func (r *run) afterWrite(write string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := &opsv1alpha1.EtcdOpsRequest{}
	if r.over || platform.Client.Get(context.Background(), client.ObjectKeyFromObject(r.request), now) != nil {
		return
	}
	if !r.halfway && now.Status.StartedAt != nil && strings.Contains(write, r.change.middle) {
		if r.halfway = true; r.disturbance.middle != nil {
			r.disturbance.middle(r)
		}
	}
	if r.disturbance.each != nil && (now.Status.StartedAt != nil || !r.disturbance.costsQuorum) {
		r.disturbance.each(r, write+" at "+now.Status.Done)
	}
}

func (r *run) killController() {
	if r.controller != nil {
		r.controller.Kill()
		r.controller = nil
		r.deaths++
	}
}

// revive starts a controller where there is none. Its first write waits for that.
func (r *run) revive() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.controller == nil {
		var err error
		r.controller, err = platform.StartUnreadyController(r.Context(), "--kubeconfig="+r.kubeconfig)
		require.NoError(r, err)
	}
}

// await keeps a controller running until it has let a request go, and says how that has ended.
func (r *run) await(request *opsv1alpha1.EtcdOpsRequest) (string, opsv1alpha1.EtcdOpsRequestStatus) {
	for end := time.Now().Add(2 * patience); ; time.Sleep(100 * time.Millisecond) {
		r.revive()
		now := &opsv1alpha1.EtcdOpsRequest{}
		err := platform.Client.Get(r.Context(), client.ObjectKeyFromObject(request), now)
		require.NoError(r, client.IgnoreNotFound(err))
		switch {
		case apierrors.IsNotFound(err):
			return gone, now.Status
		case !now.Status.Phase.Terminal() || len(now.Finalizers) > 0:
			require.True(r, time.Now().Before(end), "it does not end: %+v", now.Status)
		case now.Status.Phase == opsv1alpha1.Successful:
			return successful, now.Status
		default:
			r.Log(now.Status.Message)
			return meta.FindStatusCondition(now.Status.Conditions, "Ready").Reason, now.Status
		}
	}
}

// mend ends the disturbance. An etcd that had lost its quorum has no way back: the request names the Backup that has its data.
func (r *run) mend(end string, status opsv1alpha1.EtcdOpsRequestStatus) {
	r.revive()
	switch {
	case r.change.what != opsv1alpha1.RecoverFromQuorumLoss:
		platform.Operator.Faults.Clear()
	case end == opsv1alpha1.ReasonRestoreFailed:
		_, err := r.tenant.Restore(r.Context(), "by-hand", status.RestoreJob, nil)
		require.NoError(r, err)
		_, err = r.tenant.AwaitRestore(r.Context(), "by-hand", patience)
		require.NoError(r, err)
	}
	r.awaitWhole()
}

func (r *run) requireNothingLost() {
	stage.Backup(r.T, r.tenant, "afterwards") // nobody has kept the lock
	keys, err := harness.ReadKeys(r.Context(), r.etcd)
	require.NoError(r, err)
	for _, key := range r.writer.acknowledged {
		require.NotEmpty(r, keys[key], "%s was acknowledged, and is lost", key)
	}
	for _, m := range r.members() {
		require.Empty(r, m.Annotations[opsv1alpha1.AnnotationUnderWay], m.Name)
	}
	if r.plane != nil {
		require.NoError(r, platform.Client.Get(r.Context(), client.ObjectKeyFromObject(r.plane), r.plane))
		require.EqualValues(r, 1, *r.plane.Spec.ControlPlane.Deployment.Replicas, "the control plane is awake")
	}
	if r.change.what == opsv1alpha1.RotateAuth {
		_, err := r.tenant.RootPassword(r.Context())
		require.NoError(r, err, "etcd takes the password in the Secret")
	}
	if r.change.anew() && r.givenUp.Load() != nil {
		spec := r.cluster().Spec
		require.Equal(r, firstClass, *spec.Storage.StorageClassName, "the way back")
		require.NotEqual(r, otherPeers, spec.TLS.Peer.SecretRef.Name, "the way back")
	}
}

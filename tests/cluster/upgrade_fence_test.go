package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

const (
	fencePolicy = "etcd-restore-fence.cozy-etcd.io"

	holdMessage = "the test holds this restore"
	// holdPolicy admits dry runs, so a restore meets it only after the deletion, and only the fence refuses a probe.
	holdPolicy = `
kind: ValidatingAdmissionPolicy
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    resourceRules: [{apiGroups: [etcd-operator.cozystack.io], apiVersions: ["*"], resources: [etcdclusters], operations: [CREATE]}]
  validations: [{expression: request.dryRun, message: %[2]s, reason: %[3]s}]
---
kind: ValidatingAdmissionPolicyBinding
spec: {policyName: %[1]s, validationActions: [Deny]}
`
)

// fencedRestore is a Replace that has deleted its cluster, and could not recreate it.
type fencedRestore struct {
	*tenant
	backup string
	job    job
	// empty is the cluster as the chart creates it.
	empty *etcdv1alpha2.EtcdCluster
}

// startFencedRestore starts a Replace whose new cluster is refused. The controller retries after the reason Forbidden,
// and fails the job after Invalid.
func (tn *tenant) startFencedRestore(reason metav1.StatusReason) *fencedRestore {
	tn.awaitHealthy()
	running := &etcdv1alpha2.EtcdCluster{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(release), running))
	r := &fencedRestore{
		tenant: tn,
		backup: tn.backUpThenChange(tn),
		empty:  &etcdv1alpha2.EtcdCluster{ObjectMeta: tn.meta(release), Spec: running.Spec},
	}
	tn.createPolicy(fmt.Sprintf(holdPolicy, tn.namespace, holdMessage, reason))
	eventually(tn.t, "the policy to take effect", func(ctx context.Context) error {
		err := tn.Create(ctx, r.empty.DeepCopy())
		return unless(mentions(err, holdMessage), "a creation gets: %v", err)
	})
	r.awaitNoFence()
	r.job = tn.restore(r.backup, map[string]any{"method": "Replace", "safetySnapshot": false})
	return r
}

// awaitHeld returns the job's status once its new cluster has been refused.
func (r *fencedRestore) awaitHeld() progress {
	held := r.await(r.job, func(p progress) bool { return strings.Contains(p.message, holdMessage) })
	err := r.Get(r.t.Context(), r.key(release), &etcdv1alpha2.EtcdCluster{})
	require.True(r.t, apierrors.IsNotFound(err), "the cluster must be gone (%v): %s", err, held)
	return held
}

// admitCluster turns the test's policy off.
func (r *fencedRestore) admitCluster() {
	binding := &admissionv1.ValidatingAdmissionPolicyBinding{Name: r.namespace}
	r.patch(binding, `{"spec":{"validationActions":["Audit"]}}`)
}

func (r *fencedRestore) probe(ctx context.Context) error {
	return r.Create(ctx, r.empty.DeepCopy(), client.DryRunAll)
}

// awaitNoFence needs a cluster. The API server reports its name as taken only after admission.
func (r *fencedRestore) awaitNoFence() {
	eventually(r.t, "an empty cluster to pass admission", func(ctx context.Context) error {
		err := r.probe(ctx)
		return unless(apierrors.IsAlreadyExists(err), "a dry run gets: %v", err)
	})
}

// watchFence probes the fence until the result is called. The fence must have refused each probe.
func (r *fencedRestore) watchFence() (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var refused int
	var gaps []string
	probeOnce := func() {
		if err := r.probe(r.t.Context()); mentions(err, fencePolicy) {
			refused++
		} else {
			gaps = append(gaps, fmt.Sprintf("%s: error %v", time.Now().Format(time.StampMilli), err))
		}
	}
	var prober sync.WaitGroup
	prober.Go(func() { wait.Until(probeOnce, 100*time.Millisecond, ctx.Done()) })

	return func() {
		cancel()
		prober.Wait()
		probeOnce()
		r.t.Logf("RESULT the fence of %s refused %d of %d dry runs", r.namespace, refused, refused+len(gaps))
		require.Empty(r.t, gaps, "the fence did not refuse these dry runs")
	}
}

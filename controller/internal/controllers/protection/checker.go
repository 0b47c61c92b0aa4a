package protection

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/certificates"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// An outage shows after checkInterval, confirmDelay and three times probeTimeout at most. That must stay below two minutes.
const (
	checkInterval = time.Minute
	// confirmDelay is the time until a failed attempt is repeated. Only the second failure changes the result.
	confirmDelay = 15 * time.Second
	probeTimeout = 5 * time.Second
	// maxCheckAge is how long a result counts if the checks fall behind, or cannot read the API.
	maxCheckAge = 3 * time.Minute
	// inspectInterval is how often the certificates of an etcd are inspected while nothing is wrong and no Pod changes.
	inspectInterval = 10 * time.Minute
)

// checker checks each etcd once a minute, and when one of its Pods changes. It keeps the results in memory, and writes nothing.
type checker struct {
	cache  client.Reader
	reader client.Reader // uncached
	probe  func(context.Context, etcd.Target) etcd.ProbeResult
	now    func() time.Time
	// controlPlanes returns those that use an etcd, from the cache.
	controlPlanes func(context.Context, client.ObjectKey) ([]*kamajiv1alpha1.TenantControlPlane, error)
	// notify is called when the evidence of an etcd in a namespace has changed.
	notify func(namespace string)

	mu        sync.Mutex
	states    map[client.ObjectKey]checkState
	startedAt time.Time     // of the first use, which is after the leader election
	spacing   time.Duration // between the first checks of the etcds that existed then
	nextFirst time.Time
}

// checkState is what the checker remembers of one etcd.
type checkState struct {
	cluster types.UID
	due     time.Time

	check     *protectionv1alpha1.HealthCheck // nil before the first result, and once that is too old
	checkedAt time.Time
	// unconfirmed means that the last attempt has failed, and that check is still the result from before.
	unconfirmed bool
	// turn selects the member that is asked first, so that all of them take turns.
	turn int

	// versions identifies the state of the members and Pods at the last attempt.
	versions string
	pods     []memberPod // nil until they are read

	certificates         protectionv1alpha1.Certificates
	inspectionDue        time.Time
	inspectionFailsSince time.Time
}

// Reconcile implements reconcile.Reconciler. It does nothing unless a check is due or a Pod has changed.
func (c *checker) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	key := request.NamespacedName
	cached := etcdv1alpha2.WholeCluster()
	err := c.cache.Get(ctx, key, cached, client.UnsafeDisableDeepCopy)
	if apierrors.IsNotFound(err) {
		c.forget(key)
		return reconcile.Result{}, nil
	}
	if err != nil {
		return reconcile.Result{}, fmt.Errorf("read the EtcdCluster: %w", err)
	}
	owned, err := members.Of(ctx, c.cache, cached)
	if err != nil {
		return reconcile.Result{}, err
	}
	versions, err := c.versionsOf(ctx, key, owned)
	if err != nil {
		return reconcile.Result{}, err
	}
	state, err := c.stateOf(ctx, cached, versions)
	if err != nil {
		return reconcile.Result{}, err
	}
	podsChanged := versions != state.versions
	if wait := state.due.Sub(c.now()); wait > 0 && !podsChanged {
		return reconcile.Result{RequeueAfter: wait}, nil
	}

	if podsChanged || state.pods == nil {
		if state.pods, err = c.readPods(ctx, key); err != nil {
			return reconcile.Result{}, err
		}
		state.versions = versions
	}
	if podsChanged {
		state.inspectionDue = time.Time{}
	}
	cluster, err := readableCluster(cached)
	if err != nil {
		return reconcile.Result{}, err
	}
	began := c.now()
	reader := newSecretsOnce(c.reader)
	if specdiff.Replicas(cluster.Spec) == 0 {
		state.check = nil
		state.due = began.Add(checkInterval)
	} else {
		voters := votersOf(owned)
		attempt := c.attempt(ctx, reader, cluster, voters, state)
		if ctx.Err() != nil {
			return reconcile.Result{}, ctx.Err()
		}
		metrics.HealthChecks.WithLabelValues(string(attempt.Result)).Inc()
		state.record(attempt, len(voters), began)
	}
	c.save(key, state) // a slow inspection must not delay the result
	if state.inspectionIsDue(began) {
		c.inspect(ctx, reader, cluster, &state)
		c.save(key, state)
	}
	return reconcile.Result{RequeueAfter: max(state.due.Sub(c.now()), time.Second)}, nil
}

// record takes the result of an attempt, unless it is a new failure that a second attempt has to confirm.
func (s *checkState) record(attempt protectionv1alpha1.HealthCheck, voters int, now time.Time) {
	s.turn++
	known := s.check != nil && sameFailure(s.check, &attempt)
	// The kubelet marks a Pod as not ready only after several failed probes.
	confirmedByPods := attempt.ReadyMembers < quorum.Of(voters)
	confirmed := known || confirmedByPods || s.secondAttemptIsDue(now)
	if failed(&attempt) && !confirmed {
		if !s.unconfirmed {
			s.unconfirmed = true
			s.due = now.Add(confirmDelay)
		}
		if s.check != nil {
			s.check = s.check.DeepCopy()
			s.check.ReadyMembers = attempt.ReadyMembers
		}
		return
	}
	s.check = &attempt
	s.checkedAt = now
	s.unconfirmed = false
	s.due = now.Add(checkInterval)
}

func failed(check *protectionv1alpha1.HealthCheck) bool {
	return check.Result != protectionv1alpha1.CheckServing || check.RefusingMembers > 0
}

func sameFailure(a, b *protectionv1alpha1.HealthCheck) bool {
	return a.Result == b.Result && a.RefusingMembers == b.RefusingMembers
}

func (s *checkState) lastAttemptFailed() bool {
	if s.unconfirmed {
		return true
	}
	return s.check != nil && failed(s.check)
}

// secondAttemptIsDue is false for an attempt that a Pod's change has caused right after the first failure, as during a leader election.
func (s *checkState) secondAttemptIsDue(now time.Time) bool {
	return s.unconfirmed && !now.Before(s.due)
}

// inspectionIsDue is true at each check while there is a problem with a certificate, so that a cause and a repair both show at once.
func (s *checkState) inspectionIsDue(now time.Time) bool {
	refused := s.check != nil && s.check.Result == protectionv1alpha1.CheckRefused
	if refused || len(s.certificates.Problems) > 0 {
		return true
	}
	return !now.Before(s.inspectionDue)
}

// notInspected is the problem of an etcd whose certificates could not be inspected twice in a row.
var notInspected = protectionv1alpha1.Problem{
	Area:    protectionv1alpha1.AreaCertificates,
	Reason:  string(protectionv1alpha1.HealthUnknown),
	Message: "The controller cannot inspect its certificates. The controller's log has the cause.",
}

// inspect updates the state's certificates. After an error the previous findings stay, and the next check tries again.
func (c *checker) inspect(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, state *checkState) {
	subject := certificates.Etcd{
		Cluster:     cluster,
		OldestStart: oldestStart(state.pods),
		Previous:    state.certificates,
		ControlPlanes: func(ctx context.Context) ([]*kamajiv1alpha1.TenantControlPlane, error) {
			return c.controlPlanes(ctx, client.ObjectKeyFromObject(cluster))
		},
	}
	result, err := certificates.Inspect(ctx, reader, subject, c.now())
	if err == nil {
		result.Problems = first(result.Problems)
		state.certificates = result
		state.inspectionDue = c.now().Add(inspectInterval)
		state.inspectionFailsSince = time.Time{}
		return
	}
	log.FromContext(ctx).Error(err, "cannot inspect the certificates")
	if state.inspectionFailsSince.IsZero() {
		state.inspectionFailsSince = c.now()
	}
	problems := state.certificates.Problems
	reported := slices.ContainsFunc(problems, func(p protectionv1alpha1.Problem) bool { return p.Reason == notInspected.Reason })
	if !reported && c.now().Sub(state.inspectionFailsSince) >= confirmDelay {
		state.certificates.Problems = append(slices.Clone(problems), notInspected)
	}
}

// stateOf returns the state of a cluster. It starts a new one from the EtcdProtection, so that the stored result stands until the cluster's
// turn in the first round.
func (c *checker) stateOf(ctx context.Context, cluster client.Object, versions string) (checkState, error) {
	key := client.ObjectKeyFromObject(cluster)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.start()
	if state, found := c.states[key]; found && state.cluster == cluster.GetUID() {
		return state, nil
	}
	stored := &protectionv1alpha1.EtcdProtection{}
	if err := c.cache.Get(ctx, key, stored); client.IgnoreNotFound(err) != nil {
		return checkState{}, fmt.Errorf("read the EtcdProtection: %w", err)
	}
	state := checkState{cluster: cluster.GetUID(), versions: versions, certificates: stored.Status.Certificates}
	if cluster.GetCreationTimestamp().Time.Before(c.startedAt) {
		var err error
		if state.due, err = c.turnInFirstRound(ctx); err != nil {
			return checkState{}, err
		}
		// An inspection makes ten more reads than a check, so the first ones are spread over their own, longer interval.
		const checksPerInspection = float64(inspectInterval / checkInterval)
		untilFirstCheck := state.due.Sub(c.now())
		state.inspectionDue = c.now().Add(time.Duration(checksPerInspection * float64(untilFirstCheck)))
	}
	if check := stored.Status.Check; check != nil && check.ClusterUID == state.cluster {
		state.check = check
		state.checkedAt = c.startedAt
	}
	c.states[key] = state
	return state, nil
}

// start notes the time of the first use. The caller holds the lock.
func (c *checker) start() {
	if c.startedAt.IsZero() {
		c.startedAt = c.now()
	}
}

// turnInFirstRound spreads the first checks over one interval, and so all later ones. A small fleet needs less. The caller holds the lock.
func (c *checker) turnInFirstRound(ctx context.Context) (time.Time, error) {
	if c.nextFirst.IsZero() {
		clusters := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
		if err := c.cache.List(ctx, clusters, client.UnsafeDisableDeepCopy); err != nil {
			return time.Time{}, fmt.Errorf("count the EtcdClusters: %w", err)
		}
		c.spacing = min(checkInterval/time.Duration(max(len(clusters.Items), 1)), time.Second)
		c.nextFirst = c.now()
	}
	turn := c.nextFirst
	c.nextFirst = turn.Add(c.spacing)
	return turn, nil
}

func (c *checker) save(key client.ObjectKey, state checkState) {
	c.mu.Lock()
	previous := c.states[key]
	c.states[key] = state
	c.mu.Unlock()
	if !reflect.DeepEqual(previous.check, state.check) || !reflect.DeepEqual(previous.certificates, state.certificates) {
		c.notify(key.Namespace)
	}
}

func (c *checker) forget(key client.ObjectKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.states, key)
}

// dropOldResults removes the results that no check has confirmed for maxCheckAge, so that the health becomes unknown.
func (c *checker) dropOldResults() {
	var namespaces []string
	c.mu.Lock()
	for key, state := range c.states {
		if state.check != nil && c.now().Sub(state.checkedAt) > maxCheckAge {
			state.check = nil
			c.states[key] = state
			namespaces = append(namespaces, key.Namespace)
		}
	}
	c.mu.Unlock()
	for _, namespace := range namespaces {
		c.notify(namespace)
	}
}

// results is what the checker knows of one etcd.
type results struct {
	check        *protectionv1alpha1.HealthCheck
	certificates protectionv1alpha1.Certificates
	// awaitsFirstRound means that the controller has just started, and has no result for the etcd yet.
	awaitsFirstRound bool
}

func (r results) evidence() assessment.Evidence {
	return assessment.Evidence{Stored: r.check, CertificateProblems: r.certificates.Problems}
}

// resultsOf returns the current results of an etcd. stored is its EtcdProtection, or nil.
func (c *checker) resultsOf(key client.ObjectKey, stored *protectionv1alpha1.EtcdProtection) results {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.start()
	firstRound := c.now().Sub(c.startedAt) < maxCheckAge
	if state, found := c.states[key]; found {
		neverChecked := state.checkedAt.IsZero()
		return results{check: state.check, certificates: state.certificates, awaitsFirstRound: firstRound && neverChecked}
	}
	if stored == nil {
		return results{}
	}
	// The record of the CAs outlives a cluster, because the Secrets do.
	found := results{certificates: stored.Status.Certificates, awaitsFirstRound: firstRound}
	if firstRound {
		found.check = stored.Status.Check
	}
	return found
}

package cluster

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const (
	denialMessage = "the platform forbids this"
	// blockedFor is how long a job must name the same object before the test lifts the denial.
	// The longer it lasts, the longer Kubernetes, Kamaji and the operator back off afterwards.
	blockedFor = 15 * time.Second
	// maxUnexplained is how long a job may keep any other message.
	maxUnexplained = time.Minute
)

// denial is one row of TestDenials.
type denial struct {
	restoreWrite
	name    string
	message string
	impose  func(*tenant) (lift func())
}

func denials() []denial {
	var all []denial
	for _, write := range restoreWrites {
		impose := func(tn *tenant) func() { return tn.refuseUnless("false", write.pair) }
		all = append(all, denial{restoreWrite: write, name: write.name(), message: denialMessage, impose: impose})
	}
	for _, write := range []restoreWrite{{method: "Live"}, {method: "Replace", waitsFor: `Pod \S+ is not evicted yet`}} {
		all = append(all, denial{
			restoreWrite: write,
			name:         strings.ToLower(write.method) + "-pod-security",
			message:      "violates PodSecurity",
			impose:       (*tenant).enforceRestrictedPods,
		})
	}
	return all
}

// TestDenials runs a restore under a policy that refuses one of its writes to everyone. The rows share one etcd and one
// control plane, until a row fails.
func TestDenials(t *testing.T) {
	c := connect(t)
	selected := regexp.MustCompile("^(" + setting("OPERATION", ".*") + ")$")
	var shard, shards int
	_, err := fmt.Sscanf(setting("SHARD", "1/1"), "%d/%d", &shard, &shards)
	require.NoError(t, err, "SHARD must be like 1/3")
	require.Positive(t, shards, "SHARD must be like 1/3")

	var site *liveBench
	var results []string
	for i, row := range denials() {
		if i%shards+1 != shard || !selected.MatchString(row.name) {
			continue
		}
		if site == nil {
			site = new(newLiveBench(t, c))
		}
		outcome := "FAILED"
		if !t.Run(row.name, func(t *testing.T) { outcome = site.in(t).restoreUnder(row) }) {
			site = nil
		}
		results = append(results, row.name+": "+outcome)
	}
	if len(results) == 0 {
		t.Skip("OPERATION and SHARD select no row")
	}
	t.Logf("RESULT\n%s", strings.Join(results, "\n"))
}

// in returns a copy that reports to a subtest.
func (b liveBench) in(t *testing.T) liveBench {
	tn := *b.tenant
	tn.t = t
	b.tenant = &tn
	return b
}

func (b liveBench) restoreWith(write restoreWrite) job {
	options := map[string]any{"method": write.method}
	if write.late {
		options["safetySnapshot"] = false
	}
	if write.method == "Live" {
		return b.restoreLive(b.backup, options)
	}
	if write.late {
		options["skipDownloadCheck"] = true
	}
	return b.restore(b.backup, options)
}

// restoreUnder returns the way in which the row has passed.
func (b liveBench) restoreUnder(row denial) (outcome string) {
	b.put("changed", "after")
	b.put("added", "after")
	undisturbed := (&cell{tenant: b.tenant}).inventory()
	lift := row.impose(b.tenant)

	restore := b.restoreWith(row.restoreWrite)
	last := b.awaitEndOrBlock(restore, row.waitsFor)
	switch {
	case last.succeeded:
		outcome = "succeeds"
		lift()
	case last.ended:
		outcome = "refused, " + last.reason
		b.requireHarmlessRefusal(last, row.message, undisturbed)
		b.requireCheckFinds(row.message)
		lift()
		restore = b.restoreWith(restoreWrite{method: row.method, late: !row.ofSafetySnapshot})
	default:
		outcome = "waits, " + last.String()
		b.requireWhyExplains(restore, last)
		lift()
	}

	b.mustSucceed(restore)
	b.awaitCleanup(restore)
	b.checkData(b.controlPlane, true)
	b.awaitHealthy()
	return outcome
}

// awaitEndOrBlock returns the job's status once it has ended, or once its message has matched for blockedFor. An empty
// pattern matches nothing. The test fails if the job is stuck with another message.
func (tn *tenant) awaitEndOrBlock(j job, pattern string) progress {
	names := regexp.MustCompile(pattern)
	var previous progress
	unchangedSince := time.Now()
	matchingSince := time.Now()
	return tn.await(j, func(now progress) bool {
		if now != previous {
			previous = now
			unchangedSince = time.Now()
		}
		if pattern != "" && names.MatchString(now.message) {
			return time.Since(matchingSince) >= blockedFor
		}
		matchingSince = time.Now()
		require.Less(tn.t, time.Since(unchangedSince), maxUnexplained, "%s is stuck: %s", j.name, now)
		return false
	})
}

// requireHarmlessRefusal checks that a job has failed with a denial and a remedy, while everything kept serving.
func (b liveBench) requireHarmlessRefusal(end progress, denial string, undisturbed []string) {
	require.False(b.t, end.succeeded, "%s", end)
	require.Contains(b.t, end.message, denial)
	require.Regexp(b.t, `(?i)exempt|fix the field or the policy|remove the cause`, end.message)
	require.ElementsMatch(b.t, undisturbed, (&cell{tenant: b.tenant}).inventory())
	b.checkData(b.controlPlane, false)
}

func (tn *tenant) requireCheckFinds(denial string) {
	code, output := tn.newPlugin().runForExit("check", "-n", tn.namespace)
	require.Equal(tn.t, exitFailed, code, output)
	require.Contains(tn.t, strings.Join(strings.Fields(output), " "), denial)
}

// downtimeReasons are the reasons of a job that has taken the etcd or a control plane down.
var downtimeReasons = []string{
	backupsv1alpha1.ReasonWaitingForDeletion,
	backupsv1alpha1.ReasonWaitingForMembers,
	backupsv1alpha1.ReasonSleeping,
	backupsv1alpha1.ReasonWaking,
}

func (tn *tenant) requireWhyExplains(restore job, blocked progress) {
	_, output := tn.newPlugin().runForExit("why", "restorejob/"+restore.name)
	tn.t.Logf("kubectl cozy-etcd why\n%s", output)
	require.Contains(tn.t, output, blocked.reason)
	if slices.Contains(downtimeReasons, blocked.reason) {
		require.NotContains(tn.t, output, "No problem found")
	}
}

// refuseUnless refuses writes in the tenant's namespace to everyone, unless a CEL expression is true. Each write is an
// operation and a resource. The denial lasts until the test ends or calls the result.
func (tn *tenant) refuseUnless(expression string, writes ...string) (lift func()) {
	// The policy also refuses a PodTemplate, which shows when it is in effect.
	name := metav1.ObjectMeta{Name: tn.namespace + "-denial"}
	policy := &admissionv1.ValidatingAdmissionPolicy{ObjectMeta: name}
	policy.Spec.MatchConstraints = &admissionv1.MatchResources{
		NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: tn.namespace}},
	}
	for _, write := range append(writes, "CREATE podtemplates") {
		operation, resource, _ := strings.Cut(write, " ")
		var rule admissionv1.NamedRuleWithOperations
		rule.Operations = []admissionv1.OperationType{admissionv1.OperationType(operation)}
		rule.Rule = admissionv1.Rule{APIGroups: []string{"*"}, APIVersions: []string{"*"}, Resources: []string{resource}}
		policy.Spec.MatchConstraints.ResourceRules = append(policy.Spec.MatchConstraints.ResourceRules, rule)
	}
	policy.Spec.Validations = []admissionv1.Validation{{Expression: expression, Message: denialMessage}}
	binding := &admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: name}
	binding.Spec.PolicyName = policy.Name
	binding.Spec.ValidationActions = []admissionv1.ValidationAction{admissionv1.Deny}

	awaitEnforced := func(want bool) {
		eventually(tn.t, "the API server to reload its policies", func(ctx context.Context) error {
			probe := &corev1.PodTemplate{ObjectMeta: tn.meta("probe"), Template: podsOf("probe", "")}
			err := tn.Create(ctx, probe, client.DryRunAll)
			return unless(mentions(err, denialMessage) == want, "a PodTemplate gets: %v", err)
		})
	}
	require.NoError(tn.t, tn.Create(tn.t.Context(), policy))
	require.NoError(tn.t, tn.Create(tn.t.Context(), binding))
	lift = sync.OnceFunc(func() {
		require.NoError(tn.t, tn.Delete(context.Background(), binding))
		require.NoError(tn.t, tn.Delete(context.Background(), policy))
		awaitEnforced(false)
	})
	tn.t.Cleanup(lift)
	awaitEnforced(true)
	return lift
}

func (tn *tenant) enforceRestrictedPods() (lift func()) {
	setLevel := func(level string) {
		patch := fmt.Appendf(nil, `{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":%q}}}`, level)
		namespace := &corev1.Namespace{Name: tn.namespace}
		require.NoError(tn.t, tn.Patch(context.Background(), namespace, client.RawPatch(types.MergePatchType, patch)))
	}
	setLevel("restricted")
	lift = sync.OnceFunc(func() { setLevel("privileged") })
	tn.t.Cleanup(lift)
	return lift
}

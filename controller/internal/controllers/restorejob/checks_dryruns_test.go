package restorejob

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// requireRefusedBefore runs a job to its end. It fails as soon as the job retries, or makes the forbidden write.
func (f *fixture) requireRefusedBefore(name, reason, forbiddenWrite string) *backupsv1alpha1.RestoreJob {
	f.t.Helper()
	job := f.run(name, func(job *backupsv1alpha1.RestoreJob) bool {
		require.NotContains(f.t, f.writes, forbiddenWrite)
		require.NotEqual(f.t, "False/"+backupsv1alpha1.ReasonRetrying, condition(job, "Ready"), job.Status.Message)
		return Finished(job)
	})
	require.Equal(f.t, "True/"+reason, condition(job, "Stalled"), job.Status.Message)
	return job
}

func TestAReplaceIsRefusedIfAPolicyWouldRejectALaterWrite(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		operation admissionv1.OperationType
		resource  string
		reason    string
	}{
		{admissionv1.Create, "persistentvolumeclaims", backupsv1alpha1.ReasonMembersNotAdmitted},
		{admissionv1.Create, "services", backupsv1alpha1.ReasonMembersNotAdmitted},
		{admissionv1.Create, "etcdclusters", backupsv1alpha1.ReasonRecreateRefused},
		{admissionv1.Update, "persistentvolumeclaims", backupsv1alpha1.ReasonRecreateRefused},
		{admissionv1.Delete, "pods", backupsv1alpha1.ReasonRecreateRefused},
		{admissionv1.Update, "helmreleases", backupsv1alpha1.ReasonReleaseUnsafe},
		{admissionv1.Update, "persistentvolumes", backupsv1alpha1.ReasonVolumesNotKept},
	} {
		t.Run(string(c.operation)+" "+c.resource, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("r")
			f.setOptions("r", map[string]any{"keepOldVolumes": "1h"})
			f.bind()
			before := f.cluster()
			rule := policy.Rule{Operation: c.operation, Resource: c.resource, Requires: "false"}
			rule.Enforce(t, f.admin, f.ns)

			job := f.requireRefusedBefore("r", c.reason, "delete EtcdCluster")
			require.Contains(t, job.Status.Message, policy.Denial)
			f.requireUntouched(before)
		})
	}
}

func TestTheAnnotationSkipsTheDryRunsOfClaimsAndServices(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	for _, resource := range []string{"persistentvolumeclaims", "services"} {
		rule := policy.Rule{Operation: admissionv1.Create, Resource: resource, Requires: "!request.dryRun"}
		rule.Enforce(t, f.admin, f.ns)
	}
	f.patchCluster(`{"metadata":{"annotations":{"cozy-etcd.io/skip-pod-dry-run":"true"}}}`)

	job := f.finish("r")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
}

func TestAReplaceWaitsForAWebhookOnClaimsAndKeepsItsError(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	before := f.cluster()

	webhook := admissionv1.ValidatingWebhook{
		Name:                    "claims.example.com",
		AdmissionReviewVersions: []string{"v1"},
		SideEffects:             new(admissionv1.SideEffectClassNone),
		NamespaceSelector:       &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: f.ns}},
		Rules: []admissionv1.RuleWithOperations{{
			Operations:  []admissionv1.OperationType{admissionv1.Create},
			APIGroups:   []string{""},
			APIVersions: []string{"v1"},
			Resources:   []string{"persistentvolumeclaims"},
		}},
	}
	webhook.ClientConfig.Service = &admissionv1.ServiceReference{Namespace: f.ns, Name: "absent"}
	configuration := &admissionv1.ValidatingWebhookConfiguration{
		Name:     f.ns,
		Webhooks: []admissionv1.ValidatingWebhook{webhook},
	}
	require.NoError(t, f.admin.Create(t.Context(), configuration))
	f.deleteAtEnd(configuration)
	f.await(func() bool {
		claim := &corev1.PersistentVolumeClaim{Namespace: f.ns, Name: "probe"}
		claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
		claim.Spec.Resources.Requests = amounts("storage", "1Gi")
		return apierrors.IsInternalError(f.admin.Create(t.Context(), claim, client.DryRunAll))
	})

	f.runUntilReason("r", backupsv1alpha1.ReasonRetrying)
	f.clockOffset = time.Hour
	job := f.finish("r")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonDeadlineExceeded, condition(job, "Stalled"), job.Status.Message)
	require.Contains(t, job.Status.Message, webhook.Name)
	f.requireUntouched(before)
}

func TestNoControlPlaneIsStoppedIfAPolicyProtectsAnother(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	_, err := in.keys.Put(t.Context(), "/b_kube/pods/ns/1", "good")
	require.NoError(t, err)
	in.keys.snapshot = snapshots.Of(t, in.keys.Server)
	protected, _ := in.createKube("b", 1)

	// The policy appears after the first job's report, and before the second job.
	in.create(newJob("late"))
	in.setOptions("late", map[string]any{"method": "Live", "safetySnapshot": false})
	in.run("late", func(job *backupsv1alpha1.RestoreJob) bool {
		key := client.ObjectKey{Namespace: in.ns, Name: job.Name + "-report"}
		return in.admin.Get(t.Context(), key, &corev1.ConfigMap{}) == nil
	})
	rule := policy.Rule{
		Operation: admissionv1.Update,
		Resource:  "tenantcontrolplanes",
		Requires:  "object.spec.controlPlane.deployment.replicas > 0",
	}
	rule.Enforce(t, in.admin, protected)
	job := in.requireRefusedBefore("late", backupsv1alpha1.ReasonSleepRefused, "patch TenantControlPlane")
	require.Regexp(t, protected+"/kube.*"+policy.Denial+".*exempt", job.Status.Message)

	in.create(newJob("dry-run"))
	in.setOptions("dry-run", map[string]any{"method": "Live", "dryRun": true})
	in.requireRefusedBefore("dry-run", backupsv1alpha1.ReasonSleepRefused, "patch TenantControlPlane")
}

func TestAScaleDownThatTimesOutKeepsItsLastError(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.failWrite = func(write string, _ client.Object) error {
		if write == "patch TenantControlPlane" {
			return errors.New("the webhook is down")
		}
		return nil
	}
	in.start(noSafety)
	in.runUntilReason("r", backupsv1alpha1.ReasonRetrying)

	in.clockOffset = live.ScaleTimeout
	require.Regexp(t, "did not stop within.*the webhook is down", in.end().Status.Message)
}

func TestAReplaceIsRefusedIfItCouldNotUpdateTheCluster(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	rule := policy.Rule{Operation: admissionv1.Update, Resource: "etcdclusters", Requires: policy.HasTeamLabel}
	rule.Enforce(t, f.admin, f.ns)
	f.requireRefusedBefore("r", backupsv1alpha1.ReasonRecreateRefused, "delete EtcdCluster")
}

func TestAReplaceSucceedsOnceTheOldClaimsMeetThePolicy(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	rule := policy.Rule{Operation: admissionv1.Update, Resource: "persistentvolumeclaims", Requires: policy.HasTeamLabel}
	rule.Enforce(t, f.admin, f.ns)
	claims := &corev1.PersistentVolumeClaimList{}
	require.NoError(t, f.admin.List(t.Context(), claims, client.InNamespace(f.ns)))
	claim := &claims.Items[0]

	job := f.requireRefusedBefore("r", backupsv1alpha1.ReasonRecreateRefused, "delete EtcdCluster")
	require.Contains(t, job.Status.Message, "label persistentvolumeclaim "+claim.Name)

	label := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"labels":{"team":"a"}}}`))
	require.NoError(t, f.admin.Patch(t.Context(), claim, label))
	f.create(newJob("again"))
	job = f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
}

func TestAPolicyThatLetsOnlyKubernetesDeleteMembersDoesNotRefuseAReplace(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("r")
	rule := policy.Rule{Operation: admissionv1.Delete, Resource: "etcdmembers", Requires: "!request.dryRun"}
	rule.Enforce(t, f.admin, f.ns)

	job := f.finish("r")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
}

// stampLabel has admission give the label "stamp" a new value at each update of an object.
func (f *fixture) stampLabel(resource string, object client.Object) {
	ctx := f.t.Context()
	name := metav1.ObjectMeta{Name: "stamp-" + f.ns}
	var updates admissionv1.NamedRuleWithOperations
	updates.Operations = []admissionv1.OperationType{admissionv1.Update}
	updates.Rule = admissionv1.Rule{APIGroups: []string{"*"}, APIVersions: []string{"*"}, Resources: []string{resource}}

	stamp := &admissionv1.MutatingAdmissionPolicy{ObjectMeta: name}
	stamp.Spec.ReinvocationPolicy = admissionv1.NeverReinvocationPolicy
	stamp.Spec.MatchConstraints = &admissionv1.MatchResources{
		NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: f.ns}},
		ResourceRules:     []admissionv1.NamedRuleWithOperations{updates},
	}
	stamp.Spec.Mutations = []admissionv1.Mutation{{
		PatchType: admissionv1.PatchTypeJSONPatch,
		JSONPatch: &admissionv1.JSONPatch{Expression: `has(object.metadata.labels)
			? [JSONPatch{op: "add", path: "/metadata/labels/stamp", value: oldObject.metadata.resourceVersion}]
			: [JSONPatch{op: "add", path: "/metadata/labels", value: {"stamp": oldObject.metadata.resourceVersion}}]`},
	}}
	binding := &admissionv1.MutatingAdmissionPolicyBinding{ObjectMeta: name}
	binding.Spec.PolicyName = stamp.Name
	for _, created := range []client.Object{stamp, binding} {
		require.NoError(f.t, f.admin.Create(ctx, created))
		f.deleteAtEnd(created)
	}
	f.await(func() bool {
		err := f.admin.Patch(ctx, object, client.RawPatch(types.MergePatchType, []byte("{}")), client.DryRunAll)
		return err == nil && object.GetLabels()["stamp"] != ""
	})
}

func TestAReplaceIsRefusedIfAStampedLabelWouldBlockItsEnd(t *testing.T) {
	t.Parallel()
	for resource, reason := range map[string]string{
		"namespaces":   backupsv1alpha1.ReasonFenceMissing,
		"helmreleases": backupsv1alpha1.ReasonReleaseUnsafe,
	} {
		t.Run(resource, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("r")
			// Like the chart's write policy, this rule lets a label be added, but not changed.
			rule := policy.Rule{Operation: admissionv1.Update, Resource: resource, Requires: "" +
				"!oldObject.metadata.?labels.?stamp.hasValue() || object.metadata.labels.stamp == oldObject.metadata.labels.stamp"}
			rule.Enforce(t, f.admin, f.ns)
			var stamped client.Object = &corev1.Namespace{Name: f.ns}
			if resource == "helmreleases" {
				stamped = fluxv2.WholeRelease()
				stamped.SetNamespace(f.ns)
				stamped.SetName("etcd")
			}
			f.stampLabel(resource, stamped)

			job := f.requireRefusedBefore("r", reason, "delete EtcdCluster")
			require.Contains(t, job.Status.Message, policy.Denial)
			namespace := &corev1.Namespace{}
			require.NoError(t, f.admin.Get(t.Context(), client.ObjectKey{Name: f.ns}, namespace))
			require.Empty(t, namespace.Annotations, "no fence is left behind")
		})
	}
}

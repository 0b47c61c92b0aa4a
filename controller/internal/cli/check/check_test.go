package check

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

const root = "../../../.."

// installation is a fake cluster that passes all checks, until a test changes it. Objects whose name is cleared are left out.
type installation struct {
	*fleettest.Tenant
	controller, operator *appsv1.Deployment
	class                backupsv1alpha1.BackupClass
	strategy             strategyv1alpha1.Etcd
	secret               corev1.Secret
	store                kamajiv1alpha1.DataStore
	policies             map[string]*admissionv1.ValidatingAdmissionPolicy
	bindings             map[string]*admissionv1.ValidatingAdmissionPolicyBinding
	missingKind, denied  string
	// rewritten is the image that admission gives to every Pod.
	rewritten string
}

func deployment(name, image string, args ...string) *appsv1.Deployment {
	d := &appsv1.Deployment{Namespace: "system", Name: name}
	d.Labels = map[string]string{etcdv1alpha2.LabelName: name}
	d.Spec.Template.Spec.Containers = []corev1.Container{{Image: image, Args: args}}
	d.Status.AvailableReplicas = 1
	return d
}

func newInstallation(t *testing.T) *installation {
	i := &installation{
		Tenant:     fleettest.NewTenant("a"),
		controller: deployment(controllerName, "etcd-controller:v1", "--stock-driver-namespace=cozy"),
		operator:   deployment(operatorName, "etcd-operator:v0.5.6"),
		policies:   map[string]*admissionv1.ValidatingAdmissionPolicy{},
		bindings:   map[string]*admissionv1.ValidatingAdmissionPolicyBinding{},
	}
	for file, into := range map[string]any{"backupclass.yaml": &i.class, "strategy.yaml": &i.strategy} {
		raw, err := os.ReadFile(filepath.Join(root, "examples", "backup", file))
		require.NoError(t, err)
		require.NoError(t, yaml.Unmarshal(raw, into))
	}
	i.Plan.Spec.BackupClassName = i.class.Name
	i.secret.Namespace = "a"
	i.secret.Name = "etcd-backup-credentials"
	i.secret.Data = map[string][]byte{etcdv1alpha2.AccessKeyIDKey: []byte("id"), etcdv1alpha2.SecretAccessKeyKey: []byte("key")}
	i.Cluster.Spec.Version = "3.6.16"
	i.store.Name = "a"
	i.store.Status.Ready = true
	i.store.Spec = kamajiv1alpha1.DataStoreSpec{Driver: kamajiv1alpha1.DriverEtcd, Endpoints: []string{"etcd.a.svc:2379"}}
	for short, action := range policies {
		name := metav1.ObjectMeta{Name: short + policySuffix}
		i.policies[short] = &admissionv1.ValidatingAdmissionPolicy{ObjectMeta: name}
		i.bindings[short] = &admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: name}
		i.bindings[short].Spec.PolicyName = name.Name
		i.bindings[short].Spec.ValidationActions = []admissionv1.ValidationAction{action}
	}
	return i
}

// log enables the change log, and returns its writer.
func (i *installation) log(reason string) *appsv1.Deployment {
	writer := deployment(writerName, "etcd-controller:v1")
	i.Log(reason, 0)
	i.Others = append(i.Others, writer, fleettest.PublicKeys("system"))
	return writer
}

// rewriteImages makes admission rewrite images. The policy for volume readers admits one mirror.
func (i *installation) rewriteImages(to string) {
	i.rewritten = to
	i.policies["etcd-volume-reader"].Spec.Variables = []admissionv1.Variable{{Name: "images", Expression: `["origin/c:v1","listed/c:v1"]`}}
}

func (i *installation) check(t *testing.T) []result {
	i.Others = append(i.Others, i.controller, i.operator, &i.class, &i.strategy, &i.secret, &i.store)
	for short := range policies {
		i.Others = append(i.Others, i.policies[short], i.bindings[short])
	}
	i.Others = slices.DeleteFunc(i.Others, func(o client.Object) bool { return o.GetName() == "" })
	mapper := meta.NewDefaultRESTMapper(nil)
	defrag := etcdv1alpha2.GroupVersion.WithKind("EtcdDefrag")
	for _, kind := range append(slices.Collect(maps.Keys(api.NewScheme().AllKnownTypes())), defrag) {
		if kind.Kind != i.missingKind {
			mapper.Add(kind, meta.RESTScopeNamespace)
		}
	}
	authorize := func(_ context.Context, _ client.WithWatch, o client.Object, _ ...client.CreateOption) error {
		if pod, ok := o.(*corev1.Pod); ok {
			pod.Spec.Containers[0].Image = i.rewritten
			return nil
		}
		review, isReview := o.(*authorizationv1.SubjectAccessReview)
		if !isReview {
			return nil
		}
		asked := review.Spec.ResourceAttributes
		review.Status.Allowed = i.denied != asked.Resource && i.denied != asked.Resource+"/"+asked.Subresource
		return nil
	}
	c := fleettest.Builder(i.Tenant).WithRESTMapper(mapper).WithInterceptorFuncs(interceptor.Funcs{Create: authorize}).Build()
	checks := newChecker(t.Context(), c, fleettest.Source(c), "")
	checks.impersonate = func(string) (client.Client, error) { return c, nil }
	return checks.run(t.Context())
}

func TestASoundInstallationPasses(t *testing.T) {
	i := newInstallation(t)
	i.policies["etcd-takeover"].Name = "" // not needed without Cozystack's driver
	for _, r := range i.check(t) {
		require.Equal(t, passed, r.Outcome, "%+v", r)
		require.NotEmpty(t, r.Summary, r.Name)
	}
}

func TestEachFaultIsFound(t *testing.T) {
	type in = *installation
	for _, c := range []struct {
		check, outcome, finding string
		change                  func(in)
	}{
		{"CRDs", failed, "EtcdSnapshot. Install the etcd-operator", func(i in) { i.missingKind = "EtcdSnapshot" }},
		{"CRDs", warning, "KubernetesProtection", func(i in) { i.missingKind = "KubernetesProtection" }},
		{"CRDs", warning, "crds.ops=true", func(i in) { i.missingKind = "EtcdOpsRequest" }},
		{"Controller", failed, "Install or upgrade", func(i in) { i.controller.Name = "" }},
		{"Controller", failed, "kubectl -n system describe", func(i in) { i.controller.Status.AvailableReplicas = 0 }},
		{"Operator", failed, "was not found", func(i in) { i.operator.Name = "" }},
		{"Operator", failed, "no available replica", func(i in) { i.operator.Status.AvailableReplicas = 0 }},
		{"Operator", failed, "v0.5.6 or later", func(i in) { i.operator = deployment(operatorName, "etcd-operator:v0.5.4") }},
		{"Operator", failed, "lacks its kind EtcdDefrag", func(i in) { i.missingKind = "EtcdDefrag" }},
		{"Operator", warning, "not a version", func(i in) { i.operator = deployment(operatorName, "etcd-operator:latest") }},
		{"Policies", failed, "etcd-in-use.cozy-etcd.io is missing", func(i in) { i.policies["etcd-in-use"].Name = "" }},
		{"Policies", passed, "are installed", func(i in) {
			i.policies["etcd-in-use"].Name = ""
			i.missingKind = "DataStore"
		}},
		{"Policies", failed, "deletion.cozy-etcd.io is missing", func(i in) { i.policies["etcd-member-deletion"].Name = "" }},
		{"Policies", passed, "are installed", func(i in) { i.policies["etcd-worker"].Name = "" }},
		{"Policies", failed, "no binding with the action Deny", func(i in) { i.bindings["etcd-in-use"].Spec.ValidationActions[0] = "Warn" }},
		{"Policies", failed, "takeover.enabled=true", func(i in) {
			lease := &coordinationv1.Lease{Namespace: "cozy", Name: backupsv1alpha1.CozystackStrategyLease}
			lease.Spec.RenewTime = &metav1.MicroTime{Time: fleettest.Now}
			i.policies["etcd-takeover"].Name = ""
			i.Others = []client.Object{lease}
		}},
		{"Policies", failed, "image to other/c:v1", func(i in) { i.rewriteImages("other/c:v1") }},
		{"Policies", passed, "are installed and bound", func(i in) { i.rewriteImages("listed/c:v1") }},
		{"Policies", failed, "options.cozy-etcd.io is missing", func(i in) { i.policies["etcd-restore-options"].Name = "" }},
		{"RBAC", failed, "may not create pods/eviction", func(i in) { i.denied = "pods" }},
		{"RBAC", failed, "may not create etcdprotections", func(i in) { i.denied = "etcdprotections" }},
		{"RBAC", failed, "may not create kubernetesprotections", func(i in) { i.denied = "kubernetesprotections" }},
		{"RBAC", passed, "has all", func(i in) {
			i.denied = "etcdprotections"
			i.missingKind = "EtcdProtection"
		}},
		{"RBAC", skipped, "needs the controller's Deployment", func(i in) { i.controller.Name = "" }},
		{"Store", failed, "No BackupClass", func(i in) { i.class.Name = "" }},
		{"Store", failed, "not an existing Etcd strategy", func(i in) { i.strategy.Name = "" }},
		{"Store", failed, "bucket", func(i in) { delete(i.class.Spec.Strategies[0].Parameters, "bucket") }},
		{"Store", failed, "correct backupClassName", func(i in) { i.Plan.Spec.BackupClassName = "other" }},
		{"Store", failed, "a/etcd-backup-credentials with the store's credentials is missing", func(i in) { i.secret.Name = "" }},
		{"Store", failed, "has a line break", func(i in) { i.secret.Data[etcdv1alpha2.AccessKeyIDKey] = []byte("id\n") }},
		{"Store", failed, "a/etcd: The controller cannot read Backup last-night: refused", func(i in) {
			i.Backup.Status.Conditions = []metav1.Condition{{Type: "Stored", Reason: backupsv1alpha1.ReasonStoreUnavailable, Message: "refused"}}
		}},
		{"Store", warning, "untested", func(i in) { i.Backup = nil }},
		{"DataStores", failed, "DataStore a is not ready", func(i in) { i.store.Status.Ready = false }},
		{"DataStores", failed, "which does not exist", func(i in) { i.Cluster = nil }},
		{"Plans", failed, "a/etcd: No Plan backs it up", func(i in) { i.Plan = nil }},
		{"Plans", failed, "starts no runs: spec.schedule.cron", func(i in) { i.Plan.Spec.Schedule.Cron = "x" }},
		{"Plans", failed, "why plan/nightly", func(i in) { i.Backup.Spec.TakenAt.Time = fleettest.Now.AddDate(0, 0, -2) }},
		{"Mirrors", passed, "1 BackupMirror for the Backups of 1 etcd", func(i in) { i.Mirror("True", "Copied") }},
		{"Mirrors", failed, "offsite: Not Ready (Why): details. For the remedy, see https://", func(i in) { i.Mirror("False", "Copied") }},
		{"Mirrors", failed, "why backup/last-night", func(i in) { i.Mirror("True", "Pending") }},
		{"Mirrors", warning, "offsite: It is read-only", func(i in) { i.ReadOnlyMirror() }},
		{"Mirrors", failed, "read-only, so its new Backups have no off-site copy", func(i in) {
			i.ReadOnlyMirror()
			i.BackUpWithoutCopy()
		}},
		{"ChangeLogs", passed, "1 writer records the changes of 1 etcd", func(i in) { i.log("ChangeLogCurrent") }},
		{"ChangeLogs", failed, "why plan/nightly", func(i in) { i.log("ChangeLogLagging") }},
		{"ChangeLogs", failed, "changeLogWriter.enabled=true", func(i in) { i.log("ChangeLogCurrent").Namespace = "tenant" }},
		{"ChangeLogs", failed, "no available replica", func(i in) { i.log("ChangeLogCurrent").Status.AvailableReplicas = 0 }},
		{"ChangeLogs", failed, "has no public key", func(i in) { i.Log("ChangeLogCurrent", 0) }},
		{"Autoscalers", passed, "1 autoscaled etcd", func(i in) { i.Autoscale("MemoryLimited") }},
		{"Autoscalers", failed, "cannot grow the memory: remedy", func(i in) { i.Autoscale("MemoryLimited", "MemoryPressure") }},
		{"Health", failed, "2 of 3 members are ready", func(i in) { i.Cluster.Status.ReadyMembers = 2 }},
		{"Mirrors", failed, "offsite: Not Ready (Why)", func(i in) { i.Mirror("Unknown", "Copied") }},
		{"ChangeLogs", failed, "ChangeLogMismatch: details", func(i in) { i.log("ChangeLogMismatch") }},
		{"Plans", warning, "backup --wait", func(i in) { i.Backup = nil }},
		{"ChangeLogs", failed, "s3:ListBucket", func(i in) { i.log("ChangeLogCurrent"); i.Deny("ListDenied", "s3:ListBucket") }},
		{"Store", warning, "s3:ListBucket", func(i in) { i.Deny("ListDenied", "s3:ListBucket") }},
		{"Store", failed, "s3:PutObject", func(i in) { i.Deny("WriteDenied", "s3:PutObject") }},
		{"Store", warning, "s3:DeleteObject", func(i in) { i.Deny("CleanupDenied", "s3:DeleteObject") }},
	} {
		i := newInstallation(t)
		c.change(i)
		results := i.check(t)
		r := results[slices.IndexFunc(results, func(r result) bool { return r.Name == c.check })]
		require.Equal(t, c.outcome, r.Outcome, "%s: %+v", c.finding, r)
		require.Contains(t, r.Summary+strings.Join(slices.Concat(r.Failures, r.Warnings), "\n"), c.finding)
	}
}

func TestThePoliciesAreThoseOfTheChart(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(root, "charts", "etcd-controller", "templates", "*.yaml"))
	require.NoError(t, err)
	declared := regexp.MustCompile(`kind: ValidatingAdmissionPolicy\nmetadata:\n  name: ([a-z-]+)`)
	count := 0
	for _, file := range files {
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range declared.FindAllStringSubmatch(string(raw), -1) {
			require.Contains(t, policies, match[1])
			count++
		}
	}
	require.Len(t, policies, count)
}

package liverestore

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// family is a tenant with an etcd and the application "neighbor", and a child tenant with the application "prod" on that etcd.
// Their control planes run no API servers.
type family struct {
	t             *testing.T
	parent, child *harness.Tenant
	etcd          *clientv3.Client
	prod          *kamajiv1alpha1.TenantControlPlane
	asParent      func(code int, answer, args string) string
	plugin        func(code int, answer, args string) string
}

const noteKey = "/configmaps/kube-system/note"

func (f *family) put(schema, uid string) {
	require.NoError(f.t, harness.WriteAdminRole(f.t.Context(), f.etcd, "/"+schema))
	_, err := f.etcd.Txn(f.t.Context()).Then(clientv3.OpPut("/"+schema+noteKey, fmt.Sprintf(`{"metadata":{"uid":%q}}`, uid)),
		clientv3.OpPut("/"+schema+"/namespaces/kube-system", `{"metadata":{"uid":"1"}}`)).Commit()
	require.NoError(f.t, err)
}

func (f *family) get(schema string) string {
	keys, err := harness.ReadKeys(f.t.Context(), f.etcd)
	require.NoError(f.t, err)
	return keys["/"+schema+noteKey]
}

// asChild runs the plugin, whose output must reveal neither the neighbor nor the store.
func (f *family) asChild(code int, args string) string {
	f.t.Helper()
	output := f.plugin(code, "child/prod", args)
	require.NotRegexp(f.t, "neighbor|s3://|example/", output)
	return output
}

func (f *family) awaitGone(o client.Object) {
	require.Eventually(f.t, func() bool { return apierrors.IsNotFound(platform.Client.Get(f.t.Context(), keyOf(o), o)) },
		2*time.Minute, harness.Poll, "%T %s", o, keyOf(o))
}

// createProd deletes the child's control plane if it exists, and creates a new one.
func (f *family) createProd(schema string) {
	if f.prod != nil {
		require.NoError(f.t, platform.Client.Delete(f.t.Context(), f.prod))
		f.awaitGone(f.prod)
	}
	var err error
	f.prod, err = f.child.CreateControlPlaneOn(f.t.Context(), "parent", "kubernetes-prod", schema)
	require.NoError(f.t, err)
}

func (f *family) awaitPlan(tenant *harness.Tenant, name, reason string) *backupsv1alpha1.Plan {
	plan := &backupsv1alpha1.Plan{}
	require.NoError(f.t, tenant.Await(f.t.Context(), name, plan, time.Minute, func() bool {
		return slices.ContainsFunc(plan.Status.Conditions, func(c metav1.Condition) bool { return c.Type == "Ready" && c.Reason == reason })
	}), "%+v", plan)
	return plan
}

func (f *family) backups(namespace string, options ...client.ListOption) []backupsv1alpha1.Backup {
	list := &backupsv1alpha1.BackupList{}
	require.NoError(f.t, platform.Client.List(f.t.Context(), list, append(options, client.InNamespace(namespace))...))
	return list.Items
}

func (f *family) annotate(o client.Object, name, value string) {
	require.NoError(f.t, platform.Client.Patch(f.t.Context(), o,
		client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"metadata":{"annotations":{"cozy-etcd.io/%s":%q}}}`, name, value))))
}

func TestJobsOfKubernetesApplications(t *testing.T) {
	stage.Parallel(t, platform)
	f := &family{t: t, parent: stage.Tenant(t, platform, "parent", time.Hour, harness.Quick(1))}
	f.child = &harness.Tenant{Platform: platform, Namespace: "child"}
	require.NoError(t, platform.Env.Namespace(t.Context(), "child"))
	require.NoError(t, platform.Client.Patch(t.Context(), &corev1.Namespace{Name: "child"},
		client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"labels":{"namespace.cozystack.io/etcd":"parent"}}}`))))
	f.etcd = stage.Login(t, f.parent)
	f.asParent = pluginOf(t, f.parent)
	f.plugin = pluginOf(t, f.child)
	stage.KubernetesClass(t, platform.Client, "etcd-s3", "clusters")
	stage.ControlPlane(t, f.parent, "kubernetes-neighbor", "neighbor")
	f.createProd("first")
	t.Cleanup(func() { require.NoError(t, platform.Client.Delete(context.Background(), f.prod)) })
	f.put("neighbor", "old")
	f.put("first", "old")

	f.share()
	f.followOwner()
	f.restoreChild()
	require.NotRegexp(t, "neighbor|s3://|example/", stage.Visible(t, platform.Client, "child"))
	f.replaceChild()
}

// share backs up the parent's own application, and then lets the child in.
func (f *family) share() {
	t := f.t
	own := stage.Plan(t, platform.Client, client.ObjectKey{Namespace: "parent", Name: "neighbor"}, "Kubernetes", "clusters", "retention.daily=7")
	require.Equal(t, own.Annotations, f.awaitPlan(f.parent, "neighbor-etcd", "Scheduled").Annotations)
	f.awaitPlan(f.parent, "neighbor", "Scheduled")
	f.asParent(0, "", "backup --wait --kubernetes neighbor --name own")
	require.NotContains(t, f.asParent(0, "", "restore own --dry-run"), "prod")

	stage.Plan(t, platform.Client, client.ObjectKey{Namespace: "child", Name: "prod"}, "Kubernetes", "clusters")
	f.awaitPlan(f.child, "prod", "EtcdNotShared")
	require.Contains(t, f.asChild(3, "backup --wait"), "descendants.enabled=true")
	require.Contains(t, f.asChild(3, "why plan/prod"), "descendants.enabled=true")
	require.Contains(t, f.asChild(3, "status"), "EtcdNotShared")
	require.Empty(t, f.backups("child"))

	f.annotate(own, "descendants.enabled", "true")
	f.awaitPlan(f.child, "prod", "Scheduled")
	require.Eventually(t, func() bool { return len(f.backups("child")) == 1 }, time.Minute, harness.Poll)
}

// setState reports the state of the child's control plane, which the fake Kamaji leaves empty.
func (f *family) setState(state string) {
	patch := fmt.Appendf(nil, `{"status":{"kubernetesResources":{"version":{"version":"v1.34.0","status":%q}}}}`, state)
	require.NoError(f.t, platform.Client.Status().Patch(f.t.Context(), f.prod, client.RawPatch(types.MergePatchType, patch)))
}

// awaitVerdict waits for the child's health and protection, and for a Lease that shows them as current.
func (f *family) awaitVerdict(want string) {
	f.t.Helper()
	p := &protectionv1alpha1.KubernetesProtection{}
	require.NoError(f.t, f.child.Await(f.t.Context(), "prod", p, 2*time.Minute, func() bool {
		return fmt.Sprint(p.Status.Health, " ", p.Status.Protection) == want
	}), "%+v", p)
	require.Eventually(f.t, func() bool {
		lease := &coordinationv1.Lease{}
		key := client.ObjectKey{Namespace: p.Status.ControllerNamespace, Name: protectionv1alpha1.LeaseName}
		return platform.Client.Get(f.t.Context(), key, lease) == nil && lease.Spec.RenewTime != nil
	}, time.Minute, harness.Poll)
}

// followOwner requires that a child without a Plan sees the owner's newer Backup, and the end of the sharing.
func (f *family) followOwner() {
	t := f.t
	require.NoError(t, platform.Client.Delete(t.Context(), f.awaitPlan(f.child, "prod", "Scheduled")))
	f.asParent(0, "", "backup --wait --etcd etcd --name for-neighbor")
	require.Eventually(t, func() bool { return len(f.backups("child")) == 2 }, time.Minute, harness.Poll)
	f.setState("Ready")
	f.awaitVerdict("Healthy Protected")
	newest := f.backups("child")[1].Name
	require.Regexp(t, `(?s)Health: +Healthy.*Protected.*`+newest+`.*Change log: +off`, f.asChild(0, "status"))

	own := f.awaitPlan(f.parent, "neighbor", "Scheduled")
	f.annotate(own, "descendants.enabled", "false")
	f.awaitVerdict("Healthy NotRestorable")
	require.Contains(t, f.asChild(3, "status"), "descendants.enabled=true")

	f.annotate(own, "descendants.enabled", "true")
	f.awaitVerdict("Healthy Protected")
	stage.Plan(t, platform.Client, client.ObjectKey{Namespace: "child", Name: "prod"}, "Kubernetes", "clusters")
	f.awaitPlan(f.child, "prod", "Scheduled")
}

func (f *family) restoreChild() {
	t := f.t
	_, err := f.etcd.Delete(t.Context(), "/first"+noteKey)
	require.NoError(t, err)
	f.asChild(0, "undelete cm/note -N kube-system")
	require.Contains(t, f.get("first"), "old")

	f.asChild(0, "backup --wait --name mine")
	f.put("neighbor", "new")
	f.put("first", "new")
	for _, flag := range stage.WideningFlags("parent/kubernetes-neighbor", "/neighbor/") {
		require.Contains(t, f.asChild(2, "restore mine "+flag), "cannot be set for a Kubernetes application")
	}
	undo := regexp.MustCompile(`To undo the restore, run:\n  kubectl cozy-etcd restore (prod-\S+) --kubernetes=prod -n child`).
		FindStringSubmatch(f.asChild(0, "restore mine"))
	require.Contains(t, f.get("first"), "old")
	require.NotNil(t, undo)
	f.asChild(0, "restore --skip-dry-run --safety-snapshot=false --kubernetes=prod "+undo[1])
	require.Contains(t, f.get("first"), "new")
	require.Contains(t, f.get("neighbor"), "new")
	safety := &f.backups("child", client.MatchingFields{"metadata.name": undo[1]})[0]
	sources := len(f.backups("parent"))
	f.annotate(safety, "remove", "true")
	f.awaitGone(safety)
	require.Len(t, f.backups("parent"), sources)
	f.awaitVerdict("Healthy Protected")
	f.asChild(0, "status")
	require.Contains(t, f.asChild(0, "backups"), "mine")
}

// replaceChild requires that only the etcd's owner can give a successor the data, and that references end with their sources.
func (f *family) replaceChild() {
	t := f.t
	ctx := f.t.Context()
	mine := &f.backups("child", client.MatchingFields{"metadata.name": "mine"})[0]
	sources := f.backups("parent")
	source := &sources[slices.IndexFunc(sources, func(b backupsv1alpha1.Backup) bool { return strings.HasSuffix(b.Name, "-base") })]
	restore := "restore --safety-snapshot=false " + source.Name + " --control-plane "
	require.Contains(t, f.asParent(3, "", restore+"kubernetes-neighbor --from-prefix first"), "still has the prefix")

	// The tenant can delete its application also as an unfinished restore leaves it.
	require.NoError(t, platform.Client.Patch(ctx, f.prod, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{
		"kamaji.clastix.io/paused":"cozy-etcd.io","cozy-etcd.io/asleep-for":"gone","cozy-etcd.io/half-restored":"gone"}}}`))))
	f.createProd("second")
	f.awaitGone(mine.DeepCopy())
	mine.ObjectMeta = metav1.ObjectMeta{Namespace: "child", Name: "kept", Labels: mine.Labels}
	require.NoError(t, platform.Client.Create(ctx, mine))
	require.Contains(t, f.asChild(3, "undelete cm/note -N kube-system"), "is of a predecessor")
	require.Contains(t, f.asParent(3, "", restore+"kubernetes-neighbor --from-prefix first"), "only a successor of that name")
	require.Contains(t, f.asParent(3, "", restore+"kubernetes-prod"), "--from-prefix to /first/")
	require.Empty(t, f.get("second"))
	f.asParent(0, "parent/etcd", restore+"kubernetes-prod --from-prefix first")
	require.Contains(t, f.get("second"), "old")
	require.Empty(t, f.get("first"))

	require.NoError(t, platform.Client.Delete(ctx, source))
	f.awaitGone(mine)
}

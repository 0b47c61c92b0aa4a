package plugin

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// shows repeats a command until it has the exit code and its stdout matches all patterns. The plugin reports a slow member as down.
func (u user) shows(code int, args string, patterns ...string) (r result) {
	u.t.Helper()
	require.EventuallyWithT(u.t, func(t *assert.CollectT) {
		r = u.run(strings.Fields(args)...)
		require.Equal(t, code, r.code, r.String())
		for _, pattern := range patterns {
			require.Regexp(t, pattern, r.stdout, r.stderr)
		}
	}, 2*time.Minute, time.Second)
	u.t.Logf("%s: %s", args, r)
	return r
}

func createYearlyPlan(t *testing.T, namespace, class string) *backupsv1alpha1.Plan {
	t.Helper()
	plan := &backupsv1alpha1.Plan{Namespace: namespace, Name: "yearly"}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: harness.ReleaseName}
	plan.Spec.BackupClassName = class
	plan.Spec.Schedule.Cron = fmt.Sprintf("0 0 1 %d *", time.Now().AddDate(0, 6, 0).Month()) // never during the test
	require.NoError(t, platform.Client.Create(t.Context(), plan))
	t.Cleanup(func() { require.NoError(t, platform.Client.Delete(context.Background(), plan)) })
	return plan
}

// One cluster goes from healthy to broken, because starting one is most of the cost.
func TestStatusAndBackups(t *testing.T) {
	const namespace = "status"
	values := harness.Quick(3)
	values["quotaBackendBytes"] = "4Mi"
	tenant := stage.Tenant(t, platform, namespace, time.Hour, values)
	etcd := stage.Login(t, tenant)
	administrator := admin(t, namespace)
	restricted := tenantUser(t, namespace)
	for name, keys := range map[string]int{"large": 10, "small": 30} {
		stage.ControlPlane(t, tenant, name, name)
		require.NoError(t, harness.Write(t.Context(), etcd, "/"+name, "v", keys))
	}
	_, err := etcd.Put(t.Context(), "/large/secrets/a/b", strings.Repeat("x", 64<<10))
	require.NoError(t, err)
	administrator.shows(3, "status", `Health: +Healthy`, `Alarms: +none`, `Protection: +NoBackup`, `backup --wait`,
		`loopback +yes +leader +3\.6\.\d+ .* of 4\.0 MiB`, `status/small .* 30 +- +-\nstatus/large .* 11 +- +-`)

	t.Run("with Backups", func(t *testing.T) { backUpWithRetention(t, tenant) })
	// The controller has stopped, and its last EtcdProtection reports a problem that no longer exists.
	createYearlyPlan(t, namespace, "etcd-s3")
	administrator.shows(3, "status -o yaml", `health: Healthy`, `protection: Unknown`, `leader: true`, `plan: yearly`)
	r := restricted.shows(3, "status", `Health: +Unknown`, `does not renew Lease`, `Last good Backup: +second`, `yes +voter`,
		`status/large .*in the newest Backup +- +64\.\d KiB +9\d%\nstatus/small .* [0-9]%`)
	require.Equal(t, "status/large\nstatus/small\n:4\n", restricted.exits(0, "__complete", "get", "second", "--control-plane", "").stdout)
	require.Regexp(t, `^Not shown for lack of RBAC permissions: .*list datastores.*list pods in namespace status.*\n$`, r.stderr)
	require.Contains(t, restricted.exits(4, "status", "-A").stderr, "permission to list etcdclusters.etcd-operator.cozystack.io cluster-wide")
	require.Equal(t, "etcd\n:4\n", restricted.exits(0, "__complete", "status", "--etcd", "").stdout)
	t.Run("without port-forward", func(t *testing.T) { statusWithoutPortForward(t, namespace) })

	members := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, platform.Client.List(t.Context(), members, client.InNamespace(namespace)))
	for i := 0; err == nil; i++ {
		require.Less(t, i, 1000)
		_, err = etcd.Put(t.Context(), fmt.Sprint("/fill/", i), strings.Repeat("x", 256<<10))
	}
	require.ErrorContains(t, err, "database space exceeded")
	administrator.shows(3, "why etcdcluster/etcd", `members report the alarm NOSPACE`)
	administrator.shows(3, "status", `Health: +Alarm`, `Alarms: +NOSPACE`, `ops defrag`)
	restricted.shows(3, "status", `Health: +Unavailable`, `An alarm such as NOSPACE`)

	stage.Inject(t, tenant, etcdoperator.Plan{HoldContainer: func(_, _, _ string) bool { return true }})
	require.NoError(t, platform.Operator.KillMember(namespace, members.Items[0].Name))
	administrator.shows(3, "status", `Health: +Alarm`, `Member `+members.Items[0].Name+`: .*exit code`, ` leader `)
	require.NoError(t, platform.Operator.KillMember(namespace, members.Items[1].Name))
	administrator.shows(3, "status", `Health: +NoQuorum`, `Alarms: +NOSPACE`, `no leader`, `status/large .* 11 `, `RecoverFromQuorumLoss`)
}

// backUpWithRetention takes two Backups. The policy is in the class, which a tenant cannot read, and yet both users get one forecast.
func backUpWithRetention(t *testing.T, tenant *harness.Tenant) {
	stage.Controller(t, platform)
	stage.Backup(t, tenant, "first")
	stage.Backup(t, tenant, "second")
	second := &backupsv1alpha1.Backup{Namespace: tenant.Namespace, Name: "second"}
	verifyNow := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"now"}}}`, backupsv1alpha1.AnnotationNextVerification)
	require.NoError(t, platform.Client.Patch(t.Context(), second, client.RawPatch(types.MergePatchType, verifyNow)))
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKey{Name: "etcd-s3"}, class))
	class.ObjectMeta = metav1.ObjectMeta{Name: "status-retention"}
	class.Spec.Strategies[0].Parameters["retention.othersMaxAge"] = "10d"
	require.NoError(t, platform.Client.Create(t.Context(), class))
	t.Cleanup(func() { require.NoError(t, platform.Client.Delete(context.Background(), class)) })
	plan := createYearlyPlan(t, tenant.Namespace, class.Name)
	require.Eventually(t, func() bool {
		return platform.Client.Get(t.Context(), client.ObjectKeyFromObject(plan), plan) == nil &&
			meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionRetention) != nil
	}, time.Minute, harness.Poll)
	for _, u := range []user{admin(t, tenant.Namespace), tenantUser(t, tenant.Namespace)} {
		r := u.shows(0, "backups",
			`second .*KiB +Verified +\w{8} \(current\) +keep: newest good Backup\nfirst .*delete in (9|10)d: othersMaxAge\n`)
		require.Empty(t, r.stderr)
	}
	admin(t, "default").shows(0, "backups -A -o json", `"namespace": "status"`, `"expires": "2`)

	protection := &protectionv1alpha1.EtcdProtection{}
	require.Eventually(t, func() bool {
		return platform.Client.Get(t.Context(), client.ObjectKey{Namespace: tenant.Namespace, Name: harness.ReleaseName}, protection) == nil &&
			meta.IsStatusConditionTrue(protection.Status.Conditions, backupsv1alpha1.ConditionReady)
	}, time.Minute, harness.Poll)
	require.Equal(t, []string{"second", plan.Name}, []string{protection.Status.NewestBackup.Name, protection.Status.NextRun.Plan})
	// A tenant may not list TenantControlPlanes, so only the EtcdProtection can tell it of this.
	halfRestored := func(value string) {
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%s}}}`, backupsv1alpha1.AnnotationHalfRestored, value)
		small := &kamajiv1alpha1.TenantControlPlane{Namespace: tenant.Namespace, Name: "small"}
		require.NoError(t, platform.Client.Patch(t.Context(), small, client.RawPatch(types.MergePatchType, patch)))
	}
	halfRestored(`"job"`)
	defer halfRestored("null")
	tenantUser(t, tenant.Namespace).shows(3, "status", `Health: +ControlPlaneDown`, `status/small is half restored`)
}

func statusWithoutPortForward(t *testing.T, namespace string) {
	name := metav1.ObjectMeta{Name: "status-viewer"}
	role := &rbacv1.ClusterRole{ObjectMeta: name, Rules: []rbacv1.PolicyRule{{
		APIGroups: []string{"*"}, Verbs: []string{"get", "list"},
		Resources: strings.Fields("pods secrets etcdclusters etcdmembers backups backupjobs restorejobs plans etcdopsrequests datastores " +
			"tenantcontrolplanes"),
	}}}
	require.NoError(t, platform.Client.Create(t.Context(), role))
	require.NoError(t, platform.Client.Create(t.Context(), &rbacv1.ClusterRoleBinding{
		ObjectMeta: name, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: name.Name},
		Subjects: []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: name.Name}},
	}))
	admin(t, namespace).shows(3, "status -o json --as "+name.Name, `"health": "Unknown"`, `"node": "loopback"`, `"permission": "create pods/portforward in`)
}

func TestStatusOfAllMakesNoCallPerTenant(t *testing.T) {
	for i := range 3 {
		namespace := fmt.Sprint("status-all-", i)
		require.NoError(t, platform.Env.Namespace(t.Context(), namespace))
		createYearlyPlan(t, namespace, "etcd-s3")
	}
	target, err := url.Parse(platform.Config.Host)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, err = rest.TransportFor(platform.Config)
	require.NoError(t, err)
	var (
		mu    sync.Mutex
		paths []string
	)
	groupVersion := regexp.MustCompile(`^/(api|apis/[^/]+)/[^/]+/`)
	counter := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		discovery := !r.URL.Query().Has("limit") && strings.Count(r.URL.Path, "/") <= 3
		if !discovery && !strings.HasSuffix(r.URL.Path, protectionv1alpha1.LeaseName) { // that is read if an earlier test left an object
			mu.Lock()
			paths = append(paths, groupVersion.ReplaceAllString(r.URL.Path, "")+"?limit="+r.URL.Query().Get("limit"))
			mu.Unlock()
		}
		proxy.ServeHTTP(w, r)
	}))
	defer counter.Close()
	r := admin(t, "default").exits(3, "status", "-A", "--server", counter.URL)
	t.Log(r)
	require.Regexp(t, `(?s)status-all-0 +etcd +Missing +- +- +NoBackup.*status-all-2 `, r.stdout)
	mu.Lock()
	defer mu.Unlock()
	require.ElementsMatch(t, []string{
		"etcdprotections?limit=1000", "etcdprotections?limit=1000", // no controller runs, so the plugin also reads the objects and their checks
		"etcdclusters?limit=1000", "backups?limit=1000", "plans?limit=1000", "backupjobs?limit=1000", "restorejobs?limit=1000",
		"etcdopsrequests?limit=1000", "etcdautoscalers?limit=1000", "etcds?limit=1000", "datastores?limit=1000",
		"tenantcontrolplanes?limit=1000", "etcdmembers?limit=1000",
	}, paths)
}

package opsrequest

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	shopControlPlane = "ops-labels/kubernetes-shop"
	shopNoteKey      = "/shop/configmaps/kube-system/note"

	controlPlanes = "tenantcontrolplanes.kamaji.clastix.io"
	helmReleases  = "helmreleases.helm.toolkit.fluxcd.io"
	etcdClusters  = "etcdclusters.etcd-operator.cozystack.io"
	volumeClaims  = "persistentvolumeclaims"
)

// labeledTenant runs each operation under a policy with a new label. The policy is thus always newer than the objects,
// and the controller's first write to each of them adds that label.
type labeledTenant struct {
	*harness.Tenant
	t    *testing.T
	etcd *clientv3.Client
}

func TestRestoresAndRequestsUnderAPolicyThatLabelsEveryKind(t *testing.T) {
	stage.Controller(t, platform)
	t.Run("three members", changeThreeLabeledMembers)
	t.Run("one member", restoreAndChangeOneLabeledMember)
}

// To save time, all operations that need only one member share an etcd.
func restoreAndChangeOneLabeledMember(t *testing.T) {
	for _, name := range []string{"ops-labels-old", "ops-labels-new"} {
		require.NoError(t, platform.Client.Create(t.Context(), &storagev1.StorageClass{
			Name:                 name,
			Provisioner:          "cozy-etcd.test/loopback",
			AllowVolumeExpansion: new(true),
		}))
	}
	values := harness.Quick(1)
	values["storageClass"] = "ops-labels-old"
	values["allowDowntime"] = true
	values["version"] = "3.6.11"
	tenant := newTenant(t, "ops-labels", 1, values)
	require.NoError(t, tenant.AskForPassword(t.Context(), 1, "the-first-secret"))
	require.NoError(t, tenant.GrantPassword(t.Context()))
	l := labeledTenant{Tenant: tenant, t: t, etcd: stage.Login(t, tenant)}
	l.createControlPlane("shop")
	l.put(shopNoteKey, "good")

	l.restoreFromSnapshots()
	l.restoreFromTheChangeLog()
	l.changeTheOnlyMember()
	l.recreateTheCluster()
	l.requireNote("good")
}

func (l labeledTenant) restoreFromSnapshots() {
	t := l.t
	// In the first restore, one control plane is older than the policy, and the other is newer.
	labelEveryKind(t, "live")
	l.createControlPlane("blog")
	stage.Backup(t, l.Tenant, "good")
	l.restore("live", "good", map[string]any{"method": "Live"}, controlPlanes)

	l.restore("control-plane", "good", ofShop("pauseControlPlane", true), controlPlanes)
	l.restore("partial", "good", ofShop("onlyNamespaces", "kube-system"), controlPlanes)
	l.restore("undelete", "good", ofShop("undelete", "configmap/kube-system/note"))
	l.restore("application", l.backUpTheApplication(), map[string]any{"safetySnapshot": false}, controlPlanes)
	l.restore("replace", "good", map[string]any{"keepOldVolumes": "1h"},
		helmReleases, etcdClusters, volumeClaims, "persistentvolumes", "namespaces")
}

func (l labeledTenant) backUpTheApplication() (backup string) {
	t := l.t
	stage.KubernetesClass(t, l.Client, "etcd-s3", "ops-labels")
	job := &backupsv1alpha1.BackupJob{Namespace: l.Namespace, Name: "shop"}
	job.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Kubernetes", Name: "shop"}
	job.Spec.BackupClassName = "ops-labels"
	require.NoError(t, l.Client.Create(t.Context(), job))
	_, err := l.AwaitBackup(t.Context(), job.Name, 2*time.Minute)
	require.NoError(t, err)
	return job.Name
}

func (l labeledTenant) restoreFromTheChangeLog() {
	t := l.t
	logWriter, err := platform.StartWriter(t.Context())
	require.NoError(t, err)
	defer logWriter.Stop(10 * time.Second)
	etcd := client.ObjectKey{Namespace: l.Namespace, Name: harness.ReleaseName}
	plan := stage.Plan(t, l.Client, etcd, "Etcd", "etcd-s3", "changeLog.enabled=true")

	var base string
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		backups := &backupsv1alpha1.BackupList{}
		require.NoError(c, l.Client.List(t.Context(), backups, client.InNamespace(l.Namespace)))
		for _, backup := range backups.Items {
			var log struct{ LogID string }
			err := json.Unmarshal([]byte(backup.Annotations[backupsv1alpha1.AnnotationChangeLog]), &log)
			if err == nil && log.LogID != "" && backup.Spec.ApplicationRef.Kind == "Etcd" {
				base = backup.Name
			}
		}
		require.NotEmpty(c, base)
	}, 2*time.Minute, harness.Poll)
	revision := l.put(shopNoteKey, "good-in-the-log")
	l.restore("point-in-time", base, ofShop("recoveryRevision", revision), controlPlanes)
	l.requireNote("good-in-the-log")
	require.NoError(t, l.Client.Delete(t.Context(), plan))
}

func (l labeledTenant) changeTheOnlyMember() {
	// The chart refuses to upgrade an etcd with a password, so the test edits the EtcdCluster.
	edit := client.RawPatch(types.MergePatchType, []byte(`{"spec": {
		"storage": {"size": "6Gi"},
		"resources": {"limits": {"memory": "700Mi"}},
		"options": {"autoCompactionRetention": "7m"},
		"version": "3.6.18"
	}}`))
	require.NoError(l.t, l.Client.Patch(l.t.Context(), mustCluster(l.t, l.Tenant), edit))

	defaults := func(*opsv1alpha1.EtcdOpsRequest) {}
	l.request(opsv1alpha1.VolumeExpansion, defaults, volumeClaims)
	l.request(opsv1alpha1.VerticalScaling, defaults, "pods")
	l.request(opsv1alpha1.Reconfigure, defaults, "pods")
	l.request(opsv1alpha1.UpdateVersion, defaults, "pods")
	l.request(opsv1alpha1.Restart, defaults, "pods")
	l.request(opsv1alpha1.Compact, defaults)
	l.request(opsv1alpha1.Defragment, defaults)
	l.request(opsv1alpha1.RotateAuth, defaults, "secrets")
}

func (l labeledTenant) recreateTheCluster() {
	confirmed := func(spec *opsv1alpha1.EtcdOpsRequestSpec) { spec.Confirm = l.Namespace + "/" + harness.ReleaseName }
	l.request(opsv1alpha1.StorageMigration, migrate("ops-labels-new", confirmed), controlPlanes, helmReleases)

	stage.Certificate(l.t, l.Tenant, "peer-other", "etcd-peer", "etcd-issuer")
	tls := mustCluster(l.t, l.Tenant).Spec.TLS
	tls.Peer.SecretRef.Name = "peer-other"
	l.request(opsv1alpha1.ReconfigureTLS, func(r *opsv1alpha1.EtcdOpsRequest) {
		r.Spec.BackupClassName = "etcd-s3"
		r.Spec.ReconfigureTLS = &opsv1alpha1.ReconfigureTLSSpec{TLS: *tls}
		confirmed(&r.Spec)
	}, controlPlanes, helmReleases)
}

func changeThreeLabeledMembers(t *testing.T) {
	tenant := newTenant(t, "ops-labels-three", 1, harness.Quick(1))
	l := labeledTenant{Tenant: tenant, t: t, etcd: stage.Login(t, tenant)}
	l.put(shopNoteKey, "good")

	first := membersOf(t, tenant)[0].Name
	l.request(opsv1alpha1.HorizontalScaling, withReplicas(3), etcdClusters)
	var follower string
	for _, member := range membersOf(t, tenant) {
		if member.Name != first {
			follower = member.Name
		}
	}
	l.request(opsv1alpha1.MoveLeader, withMember(follower))
	l.request(opsv1alpha1.ReplaceMember, withMember(first), volumeClaims)

	cutPower(t, tenant, follower)
	l.request(opsv1alpha1.RecoverFromQuorumLoss, func(r *opsv1alpha1.EtcdOpsRequest) {
		r.Spec.BackupClassName = "etcd-s3"
		r.Spec.Member = follower
	}, helmReleases, etcdClusters)
	l.requireNote("good")
}

// ofShop returns the options that restore only the control plane "shop", with one more option.
func ofShop(option string, value any) map[string]any {
	return map[string]any{"controlPlane": shopControlPlane, "safetySnapshot": false, option: value}
}

// restore deletes the note, and requires that a RestoreJob brings it back and writes these resources.
func (l labeledTenant) restore(name, backup string, options map[string]any, written ...string) {
	t := l.t
	t.Helper()
	t.Log(name)
	labelEveryKind(t, name)
	_, err := l.etcd.Delete(t.Context(), shopNoteKey)
	require.NoError(t, err)

	encoded, err := json.Marshal(options)
	require.NoError(t, err)
	job := &backupsv1alpha1.RestoreJob{Namespace: l.Namespace, Name: name}
	job.Spec.BackupRef.Name = backup
	job.Spec.Options = &runtime.RawExtension{Raw: encoded}
	require.NoError(t, l.Client.Create(t.Context(), job))
	_, err = l.AwaitRestore(t.Context(), name, 3*time.Minute)
	require.NoError(t, err)
	l.requireNote("good")
	requireLabeled(t, name, append(written, "restorejobs.backups.cozystack.io", "configmaps")...)
}

// request requires that a request succeeds and writes these resources.
func (l labeledTenant) request(opType opsv1alpha1.Type, edit func(*opsv1alpha1.EtcdOpsRequest), written ...string) {
	t := l.t
	t.Helper()
	t.Log(opType)
	labelEveryKind(t, string(opType))
	await(t, l.Tenant, request(t, l.Tenant, opType, edit), opsv1alpha1.Successful)
	requireLabeled(t, string(opType), append(written, "etcdopsrequests.ops.cozy-etcd.io")...)
}

func (l labeledTenant) createControlPlane(application string) {
	stage.ControlPlane(l.t, l.Tenant, "kubernetes-"+application, application)
	l.put("/"+application+"/namespaces/kube-system", application)
	require.NoError(l.t, harness.WriteAdminRole(l.t.Context(), l.etcd, "/"+application))
}

func (l labeledTenant) put(key, uid string) (revision int64) {
	response, err := l.etcd.Put(l.t.Context(), key, fmt.Sprintf(`{"metadata":{"uid":%q}}`, uid))
	require.NoError(l.t, err)
	return response.Header.Revision
}

func (l labeledTenant) requireNote(part string) {
	l.t.Helper()
	keys, err := harness.ReadKeys(l.t.Context(), l.etcd)
	require.NoError(l.t, err)
	require.Contains(l.t, keys[shopNoteKey], part)
}

package backupstrategy

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	ownUID     = "11111111-1111-4111-8111-111111111111"
	earlierUID = "22222222-2222-4222-8222-222222222222"
)

var switchedAt = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

// privateCase is a Backup in the namespace "a", which is younger than the switch to a private store.
type privateCase struct {
	strategy    *strategyv1alpha1.Etcd
	namespace   *corev1.Namespace
	application string
	values      map[string]any
	claimed     Destination
	created     time.Time
}

func newPrivateCase() *privateCase {
	strategy := &strategyv1alpha1.Etcd{Name: "s", Annotations: map[string]string{AnnotationPrivateStore: "store"}}
	strategy.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{
		Endpoint: "https://s3.example", Bucket: "backups", CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: "store"},
		Key: "{{ .Application.metadata.namespace }}/{{ .Application.metadata.name }}/",
	}
	strategy.Status.Conditions = []metav1.Condition{{Type: strategyv1alpha1.ConditionPrivate, LastTransitionTime: metav1.NewTime(switchedAt)}}
	return &privateCase{
		strategy:    strategy,
		namespace:   &corev1.Namespace{Name: "a", UID: ownUID, CreationTimestamp: metav1.NewTime(switchedAt.Add(time.Hour))},
		application: "etcd",
		claimed:     Destination{Endpoint: "https://s3.example", Bucket: "backups", Prefix: "a/etcd/~" + ownUID + "/", CredentialsSecretName: "store"},
	}
}

func (c *privateCase) s3() *strategyv1alpha1.EtcdS3 { return c.strategy.Spec.Template.Destination.S3 }

func (c *privateCase) predateSwitch() {
	c.namespace.CreationTimestamp = metav1.NewTime(switchedAt.Add(-time.Hour))
	c.created = switchedAt
}

func (c *privateCase) build(t *testing.T) (*backupsv1alpha1.Backup, Trust) {
	ref := corev1.TypedLocalObjectReference{Kind: "Etcd", Name: c.application}
	backup, err := NewBackup(BackupRequest{
		Name: "b", Namespace: "a", ApplicationRef: ref, Strategy: "s", Destination: c.claimed, Snapshot: "b-1",
		Artifact: backupsv1alpha1.BackupArtifact{URI: c.claimed.URI("b-1")},
	})
	require.NoError(t, err)
	backup.CreationTimestamp = metav1.NewTime(c.created)
	class := backupsv1alpha1.BackupClass{Name: "c"}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{
		{StrategyRef: StrategyRef("s"), Application: backupsv1alpha1.ApplicationSelector{Kind: "Etcd"}},
	}
	trust := Trust{Strategy: c.strategy, Classes: []backupsv1alpha1.BackupClass{class}, Application: Application(ref, "a", c.values)}
	if c.namespace != nil {
		trust.Namespace = c.namespace
	}
	return backup, trust
}

func TestAPrivateStoreServesOnlyTheFoldersOfANamespace(t *testing.T) {
	const earlier = "a/etcd/~" + earlierUID + "/"
	const otherOwner = "may belong to an earlier namespace"
	for name, test := range map[string]struct {
		edit    func(*privateCase)
		refusal string
	}{
		"its own folder":              {edit: func(*privateCase) {}},
		"a claim of another Secret":   {edit: func(c *privateCase) { c.claimed.CredentialsSecretName = "cozy-etcd-change-log-key" }},
		"a claim of another endpoint": {func(c *privateCase) { c.claimed.Endpoint = "https://tenant.example" }, "endpoint is"},
		"another tenant's folder":     {func(c *privateCase) { c.claimed.Prefix = "b/etcd/~" + earlierUID + "/" }, "key is"},
		"another tenant's plain folder": {func(c *privateCase) {
			c.predateSwitch()
			c.claimed.Prefix = "b/etcd/"
		}, "key is"},
		"an earlier namespace's folder": {func(c *privateCase) { c.claimed.Prefix = earlier }, otherOwner},
		"an inherited folder": {edit: func(c *privateCase) {
			c.claimed.Prefix = earlier
			require.True(t, Inherit(c.namespace, Destination{Prefix: earlier, Private: true}))
			require.False(t, Inherit(c.namespace, Destination{Prefix: earlier, Private: true}))
		}},
		"the plain folder of a namespace from before the switch": {edit: func(c *privateCase) {
			c.predateSwitch()
			c.claimed.Prefix = "a/etcd/"
			c.claimed.CredentialsSecretName = "revoked"
			c.strategy.Annotations[AnnotationFormerDestinations] =
				`[{"endpoint":"https://s3.example","bucket":"backups","key":"a/etcd","credentialsSecretRef":{"name":"revoked"}}]`
		}},
		"the plain folder of a later namespace": {func(c *privateCase) { c.claimed.Prefix = "a/etcd/" }, otherOwner},
		"a later Backup in the plain folder of an old namespace": {func(c *privateCase) {
			c.predateSwitch()
			c.claimed.Prefix = "a/etcd/"
			c.created = switchedAt.Add(time.Second)
		}, otherOwner},
		"an inherited plain folder": {edit: func(c *privateCase) {
			c.claimed.Prefix = "a/etcd/"
			Inherit(c.namespace, Destination{Prefix: "a/etcd/", Private: true})
		}},
		"a plain folder that all tenants share": {func(c *privateCase) {
			c.predateSwitch()
			c.s3().Key = "all/"
			c.claimed.Prefix = "all/"
		}, "several tenants may share"},
		"an application's name with a slash": {func(c *privateCase) {
			c.predateSwitch()
			c.s3().Key = "{{ .Application.metadata.name }}/{{ .Application.metadata.namespace }}/"
			c.application = "etcd/b"
			c.claimed.Prefix = "etcd/b/a/"
		}, "no application can have"},
		"an endpoint from the tenant's values": {func(c *privateCase) {
			c.s3().Endpoint = `{{ or (index .Application.spec "endpoint") "https://s3.example" }}`
			c.values = map[string]any{"endpoint": "https://tenant.example"}
			c.claimed.Endpoint = "https://tenant.example"
		}, "endpoint is"},
		"a deleted namespace": {func(c *privateCase) { c.namespace = nil }, "does not exist"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newPrivateCase()
			test.edit(c)
			for _, locate := range []func(*backupsv1alpha1.Backup, Trust) (S3Object, error){TrustedSource, RemovableSource} {
				object, err := locate(c.build(t))
				if test.refusal != "" {
					require.ErrorContains(t, err, test.refusal)
					require.Equal(t, backupsv1alpha1.ReasonDestinationMismatch, fault.ReasonOf(err, ""))
					continue
				}
				require.NoError(t, err)
				require.True(t, object.Private)
				require.Equal(t, "store", object.CredentialsSecretName)
				require.Equal(t, c.claimed.ObjectKey("b-1"), object.Key)
			}
		})
	}
}

func TestACopyStandsInOnlyForItsOwnNamespace(t *testing.T) {
	own := Destination{Prefix: "a/etcd/", Private: true}.OfNamespace(ownUID).Snapshot("b", "")
	notPrivate := Destination{Prefix: "a/etcd/"}.Snapshot("b", "")
	namespace := &corev1.Namespace{Name: "a", UID: ownUID}
	check := func(object S3Object, copyUID string) error {
		return CheckCopyOwner(object, copyUID, func() (metav1.Object, error) { return namespace, nil })
	}

	require.NoError(t, check(own, ownUID))
	require.NoError(t, check(notPrivate, ownUID))
	require.NoError(t, check(notPrivate, ""))
	require.ErrorContains(t, check(own, ""), "another folder")
	require.ErrorContains(t, check(own, earlierUID), "add "+earlierUID)
	require.ErrorContains(t, check(notPrivate, earlierUID), "add "+earlierUID)

	Inherit(namespace, own.Folder().OfNamespace(earlierUID))
	require.NoError(t, check(notPrivate, earlierUID))
}

func TestAPlainFolderWaitsForTheTimeOfTheSwitch(t *testing.T) {
	c := newPrivateCase()
	c.claimed.Prefix = "a/etcd/"
	c.strategy.Status.Conditions = nil
	_, err := TrustedSource(c.build(t))
	require.Equal(t, fault.Waiting, fault.ClassOf(err))
}

func TestATenantCannotMakeADestinationPrivate(t *testing.T) {
	c := newPrivateCase()
	c.s3().CredentialsSecretRef.Name = "{{ .Application.metadata.name }}"
	c.application = "store"
	c.claimed.Prefix = "a/store/"
	c.claimed.Private = true
	backup, trust := c.build(t)
	object, err := TrustedSource(backup, trust)
	require.NoError(t, err)
	require.False(t, object.Private)

	rendered, err := RenderIn(c.strategy, trust.Application, nil, ownUID)
	require.NoError(t, err)
	require.False(t, rendered.Private)
	require.Contains(t, Check(c.strategy, nil)[0], `lists "store", which is the Secret of no destination`)
}

func TestNewObjectsGoToTheNamespacesOwnFolder(t *testing.T) {
	c := newPrivateCase()
	_, trust := c.build(t)
	own, err := RenderIn(c.strategy, trust.Application, nil, ownUID)
	require.NoError(t, err)
	require.Equal(t, "a/etcd/~"+ownUID+"/b.db.zst.age", own.ObjectKey("b"))
	require.Equal(t, "a/etcd/~"+ownUID+"/b.control-plane.zst.age", own.Snapshot("b", "/p/").Key)
	require.Equal(t, own, own.OfNamespace(earlierUID).OfNamespace(ownUID))
	require.Equal(t, own, own.OfNamespace("").OfNamespace(ownUID))
	require.Equal(t, own, own.Snapshot("b", "").Folder())
}

// Cozystack's driver refuses an unknown kind, and has no location in driverMetadata to fall back on.
func TestFormat17OfAPrivateStore(t *testing.T) {
	const underlying = `{"kind":"EtcdEncryptedSnapshot","apiVersion":"backups.cozystack.io/v1alpha1","destination":{"s3":{"bucket":"backups",` +
		`"endpoint":"https://s3.example","key":"a/etcd/~` + ownUID + `/","credentialsSecretRef":{"name":"store"}}}}`
	backup, trust := newPrivateCase().build(t)
	require.Contains(t, string(backup.Status.UnderlyingResources.Raw), `"kind":"EtcdEncryptedSnapshot"`)
	require.NotContains(t, backup.Spec.DriverMetadata, backupsv1alpha1.MetadataBucket)
	backup.Status.UnderlyingResources = &runtime.RawExtension{Raw: []byte(underlying)}
	object, err := TrustedSource(backup, trust)
	require.NoError(t, err)

	const inCheckpoint = `{"endpoint":"https://s3.example","bucket":"backups","key":"a/etcd/~` + ownUID + `/b-1.db.zst.age",` +
		`"credentialsSecretName":"store","private":true}`
	var stored S3Object
	require.NoError(t, json.Unmarshal([]byte(inCheckpoint), &stored))
	require.Equal(t, object, stored)

	const inLogState = `{"endpoint":"https://s3.example","bucket":"backups","prefix":"a/etcd/~` + ownUID + `/",` +
		`"credentialsSecretName":"store","private":true}`
	var folder Destination
	require.NoError(t, json.Unmarshal([]byte(inLogState), &folder))
	require.Equal(t, object.Folder(), folder)
}

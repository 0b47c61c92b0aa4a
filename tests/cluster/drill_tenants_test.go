package cluster

import (
	"context"
	"os"
	"strings"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	drillMirror      = "offsite"
	drillPlan        = "nightly"
	drillApplication = "prod"
)

// planeRecord is what a control plane had before the first disaster.
type planeRecord struct {
	Schema     string
	UIDs       map[string]string
	Kubeconfig []byte
	// Tokens are that of a ServiceAccount and, on Cozystack, that of new workers.
	Tokens []string
	// TalosCA is set on Cozystack.
	TalosCA []byte
	// LastWrites were acknowledged before the latest disaster, in this order.
	LastWrites []string
}

// createTenants sets up the tenants with their data, Plans and copies. It keeps what an earlier attempt has created.
func (d *drill) createTenants() {
	if d.Round > 0 {
		return
	}
	if !d.private {
		d.startMirroring()
	}
	if d.cozystack {
		d.createApplications()
	} else {
		d.createPlainTenants()
	}

	d.ControlPlanes = map[string]*planeRecord{}
	for _, plane := range d.planes() {
		d.ControlPlanes[plane.namespace] = d.fill(plane)
	}
	for _, owner := range d.loggedEtcds() {
		if d.private {
			// This stands for the default Plan's first night. Its first Backup may be older than the pool.
			owner.awaitBaseOtherThan("")
			owner.mustSucceed(owner.backUp())
		} else {
			d.createLoggedPlan(owner)
		}
	}
	if d.cozystack {
		return
	}
	d.createPlan(d.blog.tenant, nil)
	backup := d.blog.backUp()
	d.blog.mustSucceed(backup)
	d.blog.awaitCopy(backup.name)
}

func (d *drill) create(object client.Object) {
	d.t.Helper()
	require.NoError(d.t, client.IgnoreAlreadyExists(d.shop.Create(d.t.Context(), object)))
}

func (d *drill) startMirroring() {
	if d.MirrorKey == "" {
		pair, err := sealingtest.ClassicKey()
		require.NoError(d.t, err)
		require.NoError(d.t, os.WriteFile(d.keyFile(), []byte(pair.String()+"\n"), 0o600))
		d.MirrorKey = "drill-" + rand.String(5)
		d.save()
	}
	const readOnly = false
	d.createMirror(readOnly)
}

func (d *drill) createMirror(readOnly bool) {
	key, err := os.ReadFile(d.keyFile())
	require.NoError(d.t, err)
	pair, err := age.ParseX25519Identity(strings.TrimSpace(string(key)))
	require.NoError(d.t, err)
	bucket, ca, credentials := d.shop.mirrorStore()
	credentials.ObjectMeta = metav1.ObjectMeta{Namespace: "cozy-etcd-system", Name: drillMirror + "-credentials"}
	d.create(credentials)

	mirror := &mirrorv1alpha1.BackupMirror{Name: drillMirror}
	mirror.Spec.ReadOnly = readOnly
	mirror.Spec.Encryption.Recipients = []mirrorv1alpha1.Recipient{mirrorv1alpha1.Recipient(pair.Recipient().String())}
	mirror.Spec.NamespaceSelector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{
		Key:      corev1.LabelMetadataName,
		Operator: metav1.LabelSelectorOpIn,
		Values:   []string{d.shop.namespace, d.blog.namespace},
	}}}
	mirror.Spec.Destination.S3 = mirrorv1alpha1.S3{
		Endpoint:             bucket.Endpoint,
		Bucket:               bucket.Bucket,
		Key:                  d.MirrorKey,
		Region:               bucket.Region,
		ForcePathStyle:       true,
		CABundle:             string(ca),
		CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: credentials.Name},
	}
	d.create(mirror)
}

func (d *drill) createApplications() {
	root := d.shop.cozyRoot(d.t)
	root.createCozyApp("Tenant", "blog", map[string]any{})

	// This order gives the etcd its number of members from the start.
	root.createCozyTenant("shop", map[string]any{})
	d.shop.createCozyApp("Etcd", release, map[string]any{"replicas": int64(d.sharedMembers())})
	root.patch(root.cozyApp("Tenant", "shop"), `{"spec":{"etcd":true}}`)
	d.shop.awaitSharedEtcd(d.shop)
	root.awaitCozyRelease("tenant-shop")
	d.shop.createCozyTenant("dev", map[string]any{})
	d.dev.awaitSharedEtcd(d.shop)
	d.shop.awaitHealthy()

	const workers = 0
	d.dev.createCozyKubernetes(drillApplication, workers)
	root.awaitCozyRelease("tenant-blog")
	d.blog.createCozyApplication(drillApplication, 1)
	d.blog.createCozyPool(drillApplication, workers)
	for _, plane := range d.planes() {
		plane.awaitPool()
	}
}

// sharedMembers returns the size of the first tenant's etcd.
func (d *drill) sharedMembers() int {
	if d.cozystack {
		return 1
	}
	return 3
}

func (d *drill) createPlainTenants() {
	d.installEtcd(d.shop, d.sharedMembers())
	d.installEtcd(d.blog.tenant, 1)
	usesParent := map[string]string{"namespace.cozystack.io/etcd": d.shop.namespace}
	d.create(&corev1.Namespace{Name: d.dev.namespace, Labels: usesParent})
	d.dev.dataStore = d.shop.namespace

	d.blog.awaitHealthy()
	d.blog.startNamedControlPlane(d.blog.name)
	d.shop.awaitHealthy()
	d.dev.startNamedControlPlane(d.dev.name)
}

func (d *drill) installEtcd(tn *tenant, replicas int) {
	d.create(&corev1.Namespace{Name: tn.namespace})
	credentials := tn.credentials()
	d.create(&corev1.Secret{ObjectMeta: tn.meta(credentials.Name), Data: credentials.Data})
	if _, err := tn.helm.Get(tn.namespace, release); err == nil {
		return
	}
	values := map[string]any{"replicas": replicas}
	if domain := setting("CLUSTER_DOMAIN", ""); domain != "" {
		values["clusterDomain"] = domain
	}
	_, err := tn.helm.Install(d.t.Context(), tn.namespace, release, chart, values)
	require.NoError(d.t, err)
}

func (d *drill) class() string { return setting("BACKUP_CLASS", "etcd-s3") }

func (d *drill) createLoggedPlan(owner *tenant) {
	d.createPlan(owner, map[string]string{
		"cozy-etcd.io/changeLog.enabled":       "true",
		"cozy-etcd.io/changeLog.flushInterval": shortestFlush.String(),
	})
}

func (d *drill) createPlan(tn *tenant, annotations map[string]string) {
	plan := &backupsv1alpha1.Plan{ObjectMeta: tn.meta(drillPlan)}
	plan.Annotations = annotations
	plan.Spec.ApplicationRef.APIGroup = new(cozystackGroup)
	plan.Spec.ApplicationRef.Kind = backupsv1alpha1.EtcdApplicationKind
	plan.Spec.ApplicationRef.Name = release
	if tn.application != "" {
		plan.Spec.ApplicationRef.Kind = backupsv1alpha1.KubernetesApplicationKind
		plan.Spec.ApplicationRef.Name = tn.application
	}
	plan.Spec.BackupClassName = d.class()
	plan.Spec.Schedule = backupsv1alpha1.PlanSchedule{Type: "cron", Cron: "0 2 * * *"}
	d.create(plan)
}

func shopIn(plane controlPlane) stage.Shop {
	shop := stage.Shop{T: plane.t}
	eventually(plane.t, "an API server", func(context.Context) (err error) {
		shop.Interface, _, err = plane.connect(plane.t.Context())
		return err
	})
	return shop
}

// fill creates objects in a control plane, and records them with its credentials.
func (d *drill) fill(plane controlPlane) *planeRecord {
	record := &planeRecord{Schema: plane.schema()}
	if d.cozystack {
		plane.awaitCozyRelease(plane.name)
		record.Tokens = []string{plane.cozyBootstrapToken()}
		record.TalosCA = plane.secret(plane.name + "-talos-ca").Data[corev1.TLSCertKey]
	}
	plane.put("note", "before the disaster")
	shop := shopIn(plane)
	shop.Create()
	robot, err := shop.CoreV1().Secrets("shop").Get(d.t.Context(), "robot", metav1.GetOptions{})
	require.NoError(d.t, err)

	record.Tokens = append(record.Tokens, string(robot.Data["token"]))
	record.UIDs = shop.UIDs()
	record.Kubeconfig = plane.kubeconfig()
	return record
}

func (d *drill) verifyRecord(plane controlPlane) {
	t := d.t
	record := d.ControlPlanes[plane.namespace]
	if d.cozystack {
		plane.awaitCozyRelease(plane.name)
		require.Contains(t, record.Tokens, plane.cozyBootstrapToken())
		require.Equal(t, record.TalosCA, plane.secret(plane.name + "-talos-ca").Data[corev1.TLSCertKey])
	}
	if onSharedEtcd := plane.application == ""; onSharedEtcd {
		require.Equal(t, record.Schema, plane.schema())
	}
	require.Equal(t, "before the disaster", plane.getWith(record.Kubeconfig, "note"))

	shop := shopIn(plane)
	require.Subset(t, shop.UIDs(), record.UIDs)
	for _, token := range record.Tokens {
		request := &authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: token}}
		review, err := shop.AuthenticationV1().TokenReviews().Create(t.Context(), request, metav1.CreateOptions{})
		require.NoError(t, err)
		require.True(t, review.Status.Authenticated, review.Status.Error)
	}
	t.Logf("RESULT: %s has its %d UIDs, and accepts its old credentials", plane.namespace, len(record.UIDs))
}

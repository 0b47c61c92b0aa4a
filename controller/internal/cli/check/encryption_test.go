package check

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

// encryptedControlPlane returns the objects of a control plane whose API server has one key for Secrets.
func encryptedControlPlane(key string) []client.Object {
	store := &kamajiv1alpha1.DataStore{Name: "store"}
	store.Spec.Driver = kamajiv1alpha1.DriverEtcd
	store.Spec.Endpoints = []string{"etcd.a.svc:2379"}

	plane := &kamajiv1alpha1.TenantControlPlane{ObjectMeta: inTenant("prod")}
	plane.UID = "prod"
	plane.Spec.DataStore = store.Name
	plane.Spec.DataStoreSchema = "prod"

	config := "resources: [{resources: [secrets], providers: [{aescbc: {keys: [{name: " + key + "}]}}]}]"
	secret := &corev1.Secret{ObjectMeta: inTenant("keys"), Data: map[string][]byte{"config": []byte(config)}}

	servers := &appsv1.Deployment{ObjectMeta: inTenant("prod")}
	servers.OwnerReferences = []metav1.OwnerReference{{UID: plane.UID, Controller: new(true)}}
	servers.Spec.Template.Spec = corev1.PodSpec{
		Containers: []corev1.Container{{
			Name:         "kube-apiserver",
			Args:         []string{"--encryption-provider-config=/keys/config"},
			VolumeMounts: []corev1.VolumeMount{{Name: "keys", MountPath: "/keys"}},
		}},
		Volumes: []corev1.Volume{{
			Name:   "keys",
			Secret: &corev1.SecretVolumeSource{SecretName: secret.Name},
		}},
	}
	return []client.Object{store, plane, secret, servers}
}

func TestADroppedEncryptionKeyFailsTheCheck(t *testing.T) {
	for configured, want := range map[string]string{
		"old": "^$",
		"new": "Backup last-night would be refused .EncryptionKeyUnknown.* a/prod lacks the key aescbc:v1:old",
	} {
		site := &restoreSite{Tenant: fleettest.NewTenant("a")}
		site.Others = encryptedControlPlane(configured)
		site.Backup.Annotations = map[string]string{
			backupsv1alpha1.AnnotationDataBytes: `{"encryption":{"prod":[{"name":"aescbc:v1:old","secrets":true}]}}`,
		}
		require.Regexp(t, want, strings.Join(site.check(t).Failures, "\n"))
	}
}

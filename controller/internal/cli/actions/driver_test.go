package actions

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

func TestRestoreCreatesNoJobForTheBuiltInDriver(t *testing.T) {
	lease := func(renewed time.Duration) client.Object {
		l := &coordinationv1.Lease{Namespace: cozystack.DefaultNamespace, Name: cozystack.LeaseName}
		l.Spec.RenewTime = new(metav1.NewMicroTime(time.Now().Add(-renewed)))
		l.Spec.LeaseDurationSeconds = new(int32(3600))
		return l
	}
	name := metav1.ObjectMeta{Name: "etcd-takeover-restores.cozy-etcd.io"}
	policy := &admissionv1.ValidatingAdmissionPolicy{ObjectMeta: name}
	binding := &admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: name}
	labels := map[string]string{backupsv1alpha1.LabelVerification: backupsv1alpha1.VerificationStored}
	newer := &backupsv1alpha1.Backup{Namespace: "ns", Name: "newer", Labels: labels}
	for what, c := range map[string]struct {
		objects                  []client.Object
		tenant, labeled, refused bool
	}{
		"no driver":                   {},
		"a stopped driver":            {objects: []client.Object{lease(24 * time.Hour)}},
		"a blocked driver":            {objects: []client.Object{lease(0), policy, binding}},
		"no policy":                   {objects: []client.Object{lease(0)}, labeled: true, refused: true},
		"no binding":                  {objects: []client.Object{lease(0), policy}, labeled: true, refused: true},
		"a tenant":                    {tenant: true, labeled: true},
		"a tenant with an old Backup": {objects: []client.Object{newer}, tenant: true},
		"a tenant without labels":     {tenant: true, refused: true},
	} {
		backup := &backupsv1alpha1.Backup{ObjectMeta: named("b"), Spec: backupsv1alpha1.BackupSpec{ApplicationRef: etcd("etcd")}}
		if c.labeled {
			backup.Labels = labels
		}
		created := false
		cluster := interceptor.NewClient(fakeCluster(append(c.objects, backup)...), interceptor.Funcs{
			Get: func(ctx context.Context, w client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
				if c.tenant && key.Namespace != backup.Namespace {
					return apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no"))
				}
				return w.Get(ctx, key, o)
			},
			Create: func(context.Context, client.WithWatch, client.Object, ...client.CreateOption) error {
				created = true
				return errors.New("the test ends here")
			},
		})
		output, _ := execute(t, cluster, strings.NewReader(""), "restore b --dry-run")
		require.Equal(t, !c.refused, created, "%s: %s", what, output)
		require.Equal(t, c.refused, strings.Contains(output, "built-in driver"), "%s: %s", what, output)
	}
}

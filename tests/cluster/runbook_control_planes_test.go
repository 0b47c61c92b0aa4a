package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// The namespace is newer than the last Backup. It returns with its UIDs, and its claim with its volume.
func testRunbookForADeletedNamespace(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	tn := c.installSmall(t, nil)
	prod := tn.startNamedControlPlane("prod")
	prod.bindHeldClaim("default")
	tn.planWithChangeLog()
	tn.awaitBaseOtherThan("")
	prod.set("shop", keptName, keptValue)
	prod.bindHeldClaim("shop")
	before := prod.contents("shop")
	prod.call("the deletion to reach the claim", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		_ = core.Namespaces().Delete(ctx, "shop", metav1.DeleteOptions{})
		claim, err := core.PersistentVolumeClaims("shop").Get(ctx, heldClaim, metav1.GetOptions{})
		return errors.Join(err, unless(claim.DeletionTimestamp != nil, "it has not"))
	})

	sh := tn.newShell()
	require.NoError(t, os.WriteFile(filepath.Join(sh.dir, "prod.kubeconfig"), prod.kubeconfig(), 0o600))
	sh.follow(runbook{
		blocks:  commands(t, undeletePage, "First, save the disks"),
		step:    `\|\s+xargs .*`,
		symptom: "volume shop has the policy Delete",
		repaired: prod.once(func(ctx context.Context, core corev1client.CoreV1Interface) error {
			return errors.Join(
				hasReclaimPolicy(ctx, core, "shop", corev1.PersistentVolumeReclaimRetain),
				hasReclaimPolicy(ctx, core, "default", corev1.PersistentVolumeReclaimDelete),
			)
		}),
	})

	prod.call("the deletion to finish", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		patch := []byte(`{"metadata":{"finalizers":null}}`)
		_, _ = core.PersistentVolumeClaims("shop").Patch(ctx, heldClaim, types.MergePatchType, patch, metav1.PatchOptions{})
		_, err := core.Namespaces().Get(ctx, "shop", metav1.GetOptions{})
		return unless(apierrors.IsNotFound(err), "the namespace still exists (%v)", err)
	})
	sh.follow(runbook{
		blocks:  commands(t, undeletePage, "Undelete a namespace"),
		step:    `kubectl cozy-etcd undelete .*`,
		symptom: "not found",
		repaired: prod.once(func(ctx context.Context, core corev1client.CoreV1Interface) error {
			claim, claimErr := core.PersistentVolumeClaims("shop").Get(ctx, heldClaim, metav1.GetOptions{})
			volume, volumeErr := core.PersistentVolumes().Get(ctx, "shop", metav1.GetOptions{})
			if err := errors.Join(claimErr, volumeErr, tn.healthy(ctx)); err != nil {
				return err
			}
			bound := claim.Status.Phase == corev1.ClaimBound && volume.Status.Phase == corev1.VolumeBound
			return unless(bound, "the claim is %s, and its volume %s", claim.Status.Phase, volume.Status.Phase)
		}),
	})
	require.Equal(t, before, prod.contents("shop"))
}

const heldClaim = "data"

// bindHeldClaim creates a claim, and a volume that is named after its namespace. The claim's finalizer is a fake of a
// Pod that takes long to stop.
func (p controlPlane) bindHeldClaim(namespace string) {
	claim := claimOf(metav1.ObjectMeta{Name: heldClaim, Finalizers: []string{"example.com/hold"}}, "1Gi")
	claim.Spec.VolumeName = namespace
	volume := &corev1.PersistentVolume{Name: namespace, Spec: corev1.PersistentVolumeSpec{
		Capacity:                      claim.Spec.Resources.Requests,
		AccessModes:                   claim.Spec.AccessModes,
		PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
	}}
	volume.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "example.com", VolumeHandle: namespace}
	p.call("a bound claim", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		claims := core.PersistentVolumeClaims(namespace)
		volumeErr := created(core.PersistentVolumes().Create(ctx, volume, metav1.CreateOptions{}))
		claimErr := created(claims.Create(ctx, claim, metav1.CreateOptions{}))
		now, err := claims.Get(ctx, claim.Name, metav1.GetOptions{})
		return errors.Join(volumeErr, claimErr, err, unless(now.Status.Phase == corev1.ClaimBound, "it is %s", now.Status.Phase))
	})
}

func hasReclaimPolicy(
	ctx context.Context, core corev1client.CoreV1Interface, name string, want corev1.PersistentVolumeReclaimPolicy,
) error {
	volume, err := core.PersistentVolumes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	policy := volume.Spec.PersistentVolumeReclaimPolicy
	return unless(policy == want, "volume %s has the policy %s", name, policy)
}

// once returns a check that calls a ready API server, without a retry.
func (p controlPlane) once(call func(context.Context, corev1client.CoreV1Interface) error) func(context.Context) error {
	return func(ctx context.Context) error {
		clients, done, err := p.connect(ctx)
		if err != nil {
			return err
		}
		defer done()
		return call(ctx, clients.CoreV1())
	}
}

// intact returns an error unless the etcd is healthy, and the control plane has the kept entry and accepts a write.
func (p controlPlane) intact(ctx context.Context) error {
	return p.once(func(ctx context.Context, core corev1client.CoreV1Interface) error {
		if err := errors.Join(p.healthy(ctx), setValue(ctx, core, metav1.NamespaceDefault, "probe", "accepted")); err != nil {
			return err
		}
		entry, err := core.ConfigMaps(metav1.NamespaceDefault).Get(ctx, keptName, metav1.GetOptions{})
		return errors.Join(err, unless(entry.Data["value"] == keptValue, "the entry has %v", entry.Data))
	})(ctx)
}

// A control plane's role loses its permission, and its user loses that role. The repair must not open the neighbor's keys.
func testRunbookForADeniedUser(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	tn := c.installSmall(t, nil)
	tn.createStoppedControlPlane("neighbor")
	prod := tn.startNamedControlPlane("prod")
	prod.put(keptName, keptValue)
	tn.awaitAuthentication()
	prod.revokeAccess()
	require.ErrorContains(t, prod.tryToRead(prod)["a read"], "permission denied")

	tn.newShell().follow(runbook{
		blocks:   slices.Concat(commands(t, isolationPage, "Run etcdctl"), commands(t, isolationPage, "Permission denied")),
		step:     `e role grant-permission .*`,
		symptom:  "permission denied|no API server is ready",
		repaired: prod.intact,
	})

	require.ErrorContains(t, prod.tryToRead(controlPlane{tn, "neighbor"})["a read"], "permission denied")
}

func (p controlPlane) revokeAccess() {
	object := &kamajiv1alpha1.TenantControlPlane{}
	require.NoError(p.t, p.Get(p.t.Context(), p.key(p.name), object))
	setup := object.Status.Storage.Setup
	prefix := "/" + setup.Schema + "/"
	p.etcd("the permission to be revoked", func(ctx context.Context, etcd *clientv3.Client) error {
		_, err := etcd.RoleRevokePermission(ctx, setup.Schema, prefix, clientv3.GetPrefixRangeEnd(prefix))
		return err
	})
	p.etcd("the role to be revoked", func(ctx context.Context, etcd *clientv3.Client) error {
		_, err := etcd.UserRevokeRole(ctx, setup.User, setup.Schema)
		return err
	})
}

// Package stagingclaim stages snapshots on temporary claims. A Replace uses them with a private store, which the first
// member of the new cluster cannot read.
//
// The rollback has a claim of its own. The failed cluster keeps the first one mounted read-only, and storage drivers such
// as LINSTOR's then cannot mount it for writing.
//
//   - claims.go creates and checks the claims.
//   - pod.go builds the writer, which is the Pod that fills a claim.
//   - scheduling.go gives that Pod the application's SchedulingClass.
//   - writer.go starts that Pod, and sends it the snapshot.
//   - server.go is the program in that Pod.
//   - release.go removes the claims.
package stagingclaim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/helperpod"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Claims creates, fills and removes the claims of restores.
type Claims struct {
	Client client.Client
	Reader deps.Uncached
	// Image is the controller's image, and PullSecrets are the names of its image pull Secrets.
	Image       string
	PullSecrets []string
	Resolve     etcd.Resolver
	Now         func() time.Time
}

// Claim is a claim for one snapshot.
type Claim struct {
	Name string
	// SnapshotBytes is the expected size of the snapshot.
	SnapshotBytes int64
}

// Target describes one staging.
type Target struct {
	Job types.UID
	// Cluster is the EtcdCluster as it would be recreated.
	Cluster *etcdv1alpha2.EtcdCluster
	// Claims are all bound. The first one gets the snapshot.
	Claims []Claim
}

// A file system takes up to 1/overheadDivisor of a volume, plus overheadBytes.
const (
	overheadDivisor = 10
	overheadBytes   = 64 << 20
)

// Size returns the size to request, in whole gibibytes. It allows for the file system, and for a database that grows
// until its safety snapshot is taken.
func (c Claim) Size() resource.Quantity {
	const gibibyte = 1 << 30
	needed := c.SnapshotBytes + c.SnapshotBytes/3 + 4*overheadBytes
	return *resource.NewQuantity((needed+gibibyte-1)/gibibyte*gibibyte, resource.BinarySI)
}

// newClaim builds a claim without an owner. Deleting the RestoreJob in the foreground would otherwise delete the
// snapshot while the restore still needs it.
func newClaim(target Target, claim Claim) *corev1.PersistentVolumeClaim {
	metadata := metadataOf(target, claim.Name)
	if additional := target.Cluster.Spec.AdditionalMetadata; additional != nil {
		metadata.Annotations = maps.Clone(additional.Annotations)
	}
	return &corev1.PersistentVolumeClaim{
		ObjectMeta: metadata,
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			StorageClassName: target.Cluster.Spec.Storage.StorageClassName,
			Resources: corev1.VolumeResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceStorage: claim.Size()},
			},
		},
	}
}

// metadataOf includes the additional labels of the cluster, which a policy may require of all objects.
func metadataOf(target Target, name string) metav1.ObjectMeta {
	labels := map[string]string{}
	if additional := target.Cluster.Spec.AdditionalMetadata; additional != nil {
		maps.Copy(labels, additional.Labels)
	}
	maps.DeleteFunc(labels, func(name, _ string) bool {
		return strings.HasPrefix(name, etcdv1alpha2.GroupVersion.Group+"/") || strings.HasPrefix(name, "cozy-etcd.io/")
	})
	labels[backupsv1alpha1.LabelStagingClaim] = string(target.Job)
	return metav1.ObjectMeta{Namespace: target.Cluster.Namespace, Name: name, Labels: labels}
}

// DryRun checks that the API server would admit the claims and their writer.
func (c *Claims) DryRun(ctx context.Context, target Target) error {
	const anyKey = "0000000000000000000000000000000000000000000000000000000000000000"
	return c.create(ctx, client.NewDryRunClient(c.Client), target, anyKey)
}

// create creates the writer and the missing claims. The writer comes first, because its creation checks that the
// admission policy is active, which confines the claims too.
func (c *Claims) create(ctx context.Context, writer client.Writer, target Target, clientKey string) error {
	if c.Image == "" {
		return refusal("the controller has no variable READER_IMAGE; install it with the chart etcd-controller")
	}
	pod := c.newPod(target, clientKey)
	if err := c.adoptSchedulingClass(ctx, pod, target); err != nil {
		return err
	}
	if err := helperpod.Create(ctx, c.Reader, writer, pod, c.PullSecrets); err != nil {
		return classifyCreation(err, "Pod "+pod.Name)
	}

	for _, claim := range target.Claims {
		// A full quota would refuse the creation of an existing claim too.
		existing, err := c.find(ctx, target.Cluster.Namespace, claim.Name)
		if err != nil {
			return err
		}
		if existing != nil {
			continue
		}
		if err := writer.Create(ctx, newClaim(target, claim)); err != nil {
			return classifyCreation(err, "PersistentVolumeClaim "+claim.Name)
		}
	}
	return nil
}

func classifyCreation(err error, object string) error {
	switch {
	case errors.Is(err, helperpod.ErrUnconfined):
		return refusal("%v", err)
	case helperpod.IsRejection(err):
		return refusal("the temporary %s is refused: %v. Raise that quota, or make that policy admit objects with the label %s",
			object, err, backupsv1alpha1.LabelStagingClaim)
	}
	return fmt.Errorf("create %s: %w", object, err)
}

// CheckHolds returns a terminal error unless a claim is bound, and large enough for its snapshot.
func (c *Claims) CheckHolds(ctx context.Context, namespace string, claim Claim) error {
	found, err := c.find(ctx, namespace, claim.Name)
	if err != nil {
		return err
	}
	if found == nil || !found.DeletionTimestamp.IsZero() || found.Status.Phase != corev1.ClaimBound {
		return refusal("the temporary PersistentVolumeClaim %s is missing or not bound; create a new RestoreJob", claim.Name)
	}

	capacity := found.Status.Capacity.Storage().Value()
	if usable := capacity - capacity/overheadDivisor - overheadBytes; usable < claim.SnapshotBytes {
		return refusal("the temporary PersistentVolumeClaim %s has %s, which is too little for a snapshot of %s; "+
			"create a new RestoreJob", claim.Name, text.Size(capacity), text.Size(claim.SnapshotBytes))
	}
	return nil
}

// find returns a claim, or nil.
func (c *Claims) find(ctx context.Context, namespace, name string) (*corev1.PersistentVolumeClaim, error) {
	claim := &corev1.PersistentVolumeClaim{}
	err := c.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, claim)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read PersistentVolumeClaim %s: %w", name, err)
	}
	return claim, nil
}

func refusal(format string, args ...any) error {
	return fault.Terminalf(backupsv1alpha1.ReasonStagingClaimFailed, format, args...)
}

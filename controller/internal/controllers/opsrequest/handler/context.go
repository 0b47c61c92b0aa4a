package handler

import (
	"context"
	"io"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumereader"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// FieldOwner is the field manager of the changes that requests make.
const FieldOwner = client.FieldOwner("cozy-etcd-ops")

// Context holds what one reconcile has read of a request and its cluster. Variables of this type are named h, to
// distinguish them from a context.Context.
type Context struct {
	Dependencies
	Request *opsv1alpha1.EtcdOpsRequest
	Cluster *etcdv1alpha2.EtcdCluster
	// RawCluster is the same object as Cluster, including the fields that the Go type lacks.
	RawCluster *unstructured.Unstructured
	// Members are sorted by name.
	Members []*Member
	// Replicas is spec.replicas of the EtcdCluster.
	Replicas int
	Now      time.Time
	// ControlPlanes are the control planes that store their data in this etcd. They are read only for a request that
	// scales them to zero.
	ControlPlanes []*kamaji.ControlPlane
	// Timeout is how long the change of one member may take.
	Timeout time.Duration
}

// SpecOwner returns who owns the spec of the EtcdCluster, which decides how a remedy changes it.
func (h *Context) SpecOwner() observed.SpecOwner { return cozystack.SpecOwnerOf(h.Cluster) }

// Dependencies are the clients and services that handlers use.
type Dependencies struct {
	deps.Common
	MemberClient *members.Connector
	Dialer       etcd.Dialer
	// Preflight finds out in dry runs whether the writes that follow a disruption would be admitted.
	Preflight *preflight.Checks
	// Operator says whether the etcd-operator runs.
	Operator etcdoperator.Capabilities
	// Locations resolves a BackupClass to the place in the object store where a backup goes.
	Locations location.Resolver
	Objects   Objects
	// Restores checks the RestoreJob that a request would create. If it is nil, nothing is checked.
	Restores Restores
	// Readers reads the volumes of members. If it is nil, no volume is read.
	Readers *volumereader.Readers
	// ControllerNamespace holds the state of the change logs. If it is empty, change logs are ignored.
	ControllerNamespace string
}

// Objects uploads snapshots to the object store.
type Objects interface {
	Store(ctx context.Context, namespace, owner string, to location.Source,
		stream func(context.Context, io.Writer) error) (snapshotinfo.Verified, error)
}

// Restores runs the checks of the RestoreJob that a request is going to create.
type Restores interface {
	// Precheck runs the checks of a Replace restore with these options, and changes nothing. The snapshot does not
	// exist yet: source says where it will be stored, and expected describes it. A terminal fault is the refusal that
	// the restore would end with.
	Precheck(ctx context.Context, cluster types.NamespacedName, options *runtime.RawExtension, source location.Source,
		expected snapshotinfo.Verified) error
	// Blocked explains why no RestoreJob may be created now. It returns an empty string if nothing prevents that.
	Blocked(ctx context.Context) string
	// Ready checks that a snapshot can be stored at source right now, and that scratch space for it is free.
	Ready(ctx context.Context, namespace string, source location.Source) error
	// HasDownloadCheck reports whether CheckDownload has begun a check that is not cleaned up yet.
	HasDownloadCheck(ctx context.Context, namespace string, owner types.UID) (bool, error)
	// CleanUpDownloadCheck deletes what an unfinished CheckDownload has left behind.
	CleanUpDownloadCheck(ctx context.Context, namespace string, owner types.UID, source location.Source) error
	// CheckDownload checks in a Pod that a new member could download a snapshot like the one at source. It returns a
	// waiting fault while the Pod runs. A terminal fault is the refusal that the restore would end with.
	CheckDownload(ctx context.Context, owner metav1.OwnerReference, cluster *etcdv1alpha2.EtcdCluster,
		source location.Source) error
}

// Member is an EtcdMember with its Pod, its volume and its response to a status call.
type Member struct {
	rolloutdiff.Member
	// Answer is the response to the status call, or the error of that call. QueryMembers sets it.
	Answer observed.MemberStatus
	// Done records that the request has been applied to the member. It is for changes whose result cannot be observed.
	// The request's status keeps the value. If the controller crashes before it writes the status, the change is
	// repeated.
	Done bool
	// SizeBefore is the size of the member's database when this request started to defragment it, and 0 until then.
	// The request's status keeps the value.
	SizeBefore int64
	// StuckReason explains why the Pod of an unresponsive member would not terminate, for example because its node is
	// down.
	StuckReason string
}

// GitSpec returns the spec of the Etcd that manages the cluster in GitOps mode, or nil if there is no such Etcd.
func (h *Context) GitSpec(ctx context.Context) (*etcdv1alpha2.EtcdClusterSpec, error) {
	if _, followsGit := h.Cluster.Annotations[gitopsv1alpha1.AnnotationWrapper]; !followsGit {
		return nil, nil
	}

	inGit := &gitopsv1alpha1.Etcd{}
	err := h.Uncached.Get(ctx, client.ObjectKeyFromObject(h.Cluster), inGit)
	if meta.IsNoMatchError(err) {
		return nil, nil
	}
	if err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return &inGit.Spec, nil
}

// Member returns the member with this name, or nil.
func (h *Context) Member(name string) *Member {
	return h.FindMember(func(m *Member) bool { return m.Name == name })
}

// FindMember returns the first member that matches, or nil.
func (h *Context) FindMember(matches func(*Member) bool) *Member {
	for _, m := range h.Members {
		if matches(m) {
			return m
		}
	}
	return nil
}

// RequestedMember returns the member that spec.member names, or a refusal if the cluster has no such member.
func (h *Context) RequestedMember() (*Member, *Refusal) {
	if m := h.Member(h.Request.Spec.Member); m != nil {
		return m, nil
	}

	var names []string
	for _, m := range h.Members {
		names = append(names, m.Name)
	}
	return nil, Refuse(opsv1alpha1.ReasonMemberNotFound,
		"spec.member: the cluster has no EtcdMember %q; its members are %s",
		h.Request.Spec.Member, strings.Join(names, ", "))
}

// SpecMembers returns the members without their responses, in the form that package rolloutdiff uses.
func (h *Context) SpecMembers() []rolloutdiff.Member {
	var specMembers []rolloutdiff.Member
	for _, m := range h.Members {
		specMembers = append(specMembers, m.Member)
	}
	return specMembers
}

// Patch writes the difference between two versions of an object. It fails if another client has changed the object
// since it was read.
func (h *Context) Patch(ctx context.Context, before, after client.Object, options ...client.PatchOption) error {
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	return h.Client.Patch(ctx, after, patch, options...)
}

package v1alpha1

import (
	"crypto/sha256"
	"fmt"
	"regexp"

	"k8s.io/apimachinery/pkg/api/meta"
)

// KubernetesApplicationKind is the kind of a tenant's cluster. Its Plans and jobs are delegated to Plans and jobs of its etcd.
const KubernetesApplicationKind = "Kubernetes"

// ConditionDelegated on a Plan or RestoreJob of a Kubernetes application says whether one of its etcd does the work.
const ConditionDelegated = "Delegated"

// Reasons of the Plans and jobs of Kubernetes applications.
const (
	// ReasonDelegated means that a Plan or job of the etcd does the work.
	ReasonDelegated = "Delegated"
	// ReasonEtcdNotShared means that the etcd is in another namespace, whose owner does not allow the application's jobs.
	ReasonEtcdNotShared = "EtcdNotShared"
	// ReasonControlPlaneNotInBackup means that the snapshot does not record the UID of the application's TenantControlPlane.
	ReasonControlPlaneNotInBackup = "ControlPlaneNotInBackup"
	// ReasonRateLimited means that the etcd's descendants have used up their snapshots for now.
	ReasonRateLimited = "RateLimited"
)

// The Backup of a Kubernetes application refers to a Backup of its etcd, the source.
const (
	// LabelSourceNamespace and LabelSourceUID identify the source. Its name is left out, because it may be that of a neighbor.
	LabelSourceNamespace = "cozy-etcd.io/source-namespace"
	LabelSourceUID       = "cozy-etcd.io/source-uid"
	// LabelSourceProof is the LabelProof of the source.
	LabelSourceProof = "cozy-etcd.io/source-proof"
	// LabelAutomatic is "true" on a reference that no job has asked for. Newer ones replace it.
	LabelAutomatic = "cozy-etcd.io/automatic"
)

// These annotations identify the job of a Kubernetes application for which an object was created.
const (
	AnnotationRequester    = "cozy-etcd.io/requester" // namespace/name
	AnnotationRequesterUID = "cozy-etcd.io/requester-uid"
)

// IsDelegated reports whether a RestoreJob of a Kubernetes application belongs to this controller.
func (j *RestoreJob) IsDelegated() bool {
	return meta.FindStatusCondition(j.Status.Conditions, ConditionDelegated) != nil
}

// IsDelegated reports whether a Plan of a Kubernetes application belongs to this controller.
func (p *Plan) IsDelegated() bool {
	return meta.FindStatusCondition(p.Status.Conditions, ConditionDelegated) != nil
}

var delegateName = regexp.MustCompile(`^kubernetes-[0-9a-f]{16}$`)

// DelegateName names the job that works for a Kubernetes application. It hides the requester, because messages about
// the lock repeat it.
func DelegateName(requester string) string {
	return fmt.Sprintf("kubernetes-%.8x", sha256.Sum256([]byte(requester)))
}

// IsDelegateName reports whether a name has the form that DelegateName returns.
func IsDelegateName(name string) bool { return delegateName.MatchString(name) }

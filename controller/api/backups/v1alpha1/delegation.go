package v1alpha1

import (
	"crypto/sha256"
	"fmt"
	"regexp"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// KubernetesApplicationKind is the kind of a tenant's cluster. Its Plans and jobs are delegated to Plans and jobs of
// its etcd.
const KubernetesApplicationKind = "Kubernetes"

// ConditionDelegated on a Plan or RestoreJob of a Kubernetes application says whether a Plan or RestoreJob of the
// application's etcd does the work for it.
const ConditionDelegated = "Delegated"

// Reasons of the Plans and jobs of Kubernetes applications.
const (
	// ReasonDelegated means that a Plan or job of the etcd does the work.
	ReasonDelegated = "Delegated"
	// ReasonEtcdNotShared means that the etcd is in another namespace, whose owner does not allow the application's
	// jobs.
	ReasonEtcdNotShared = "EtcdNotShared"
	// ReasonControlPlaneNotInBackup means that the snapshot does not record the UID of the application's
	// TenantControlPlane.
	ReasonControlPlaneNotInBackup = "ControlPlaneNotInBackup"
	// ReasonRateLimited means that the child tenants that inherit the etcd have caused as many snapshots as they may
	// for now.
	ReasonRateLimited = "RateLimited"
)

// The Backup of a Kubernetes application has no snapshot of its own. It is a reference to a Backup of the application's
// etcd, which is called the source. These are the labels of a reference.
const (
	// LabelSourceNamespace and LabelSourceUID identify the source. There is no label for the source's name, because
	// that name may reveal another application on the same etcd.
	LabelSourceNamespace = "cozy-etcd.io/source-namespace"
	LabelSourceUID       = "cozy-etcd.io/source-uid"
	// LabelSourceVerification is the LabelVerification of the source.
	LabelSourceVerification = "cozy-etcd.io/source-proof"
	// LabelAutomatic is "true" on a reference that the controller has created without a BackupJob. Newer automatic
	// references replace it.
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

// NameToEdit returns the Plan on which a user changes this Plan's spec and annotations. If the controller derives this
// Plan from that of a Kubernetes application, it reverts any edit, so the result is the application's Plan.
func (p *Plan) NameToEdit() string {
	owner := metav1.GetControllerOf(p)
	if owner != nil && owner.Kind == "Plan" && owner.APIVersion == GroupVersion.String() {
		return owner.Name
	}
	return p.Name
}

// IsDerived reports whether the controller derives a Plan from that of a Kubernetes application.
func (p *Plan) IsDerived() bool { return p.NameToEdit() != p.Name }

var delegateName = regexp.MustCompile(`^kubernetes-[0-9a-f]{16}$`)

// DelegateName returns the name of the etcd's job that does the work for a job of a Kubernetes application. The name
// does not reveal that application, because other tenants see it in messages about the etcd's lock.
func DelegateName(requester string) string {
	return fmt.Sprintf("kubernetes-%.8x", sha256.Sum256([]byte(requester)))
}

// IsDelegateName reports whether a name has the form that DelegateName returns.
func IsDelegateName(name string) bool { return delegateName.MatchString(name) }

package backupstrategy

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	// AnnotationPrivateStore on a strategy lists Secrets in the controller's namespace. A current or previous
	// destination that names one of them is private: no tenant has its key, and new objects in it are encrypted.
	AnnotationPrivateStore = "cozy-etcd.io/private-store"
	// AnnotationInheritedFolders on a Namespace lists the UIDs of earlier namespaces of its name. Its Backups may refer
	// to their folders in a private store. Tenants cannot edit a Namespace.
	AnnotationInheritedFolders = "cozy-etcd.io/inherited-folders"
	// PlainFolder stands in that list for the folder without a UID, which dates from before the store was private.
	PlainFolder = "plain"
	// EncryptedSuffix follows the usual suffix of a snapshot in an encrypted folder.
	EncryptedSuffix = ".zst.age"
)

// encryptedFolder matches the last element of an encrypted folder, and captures the namespace's UID. No Kubernetes name
// has a tilde, so no application's folder can be mistaken for it.
var encryptedFolder = regexp.MustCompile(`(?:^|/)~([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})/?$`)

// NamespaceUID returns the UID of the namespace that an encrypted folder belongs to, and "" for any other folder.
func (d Destination) NamespaceUID() string {
	if match := encryptedFolder.FindStringSubmatch(d.Prefix); match != nil {
		return match[1]
	}
	return ""
}

// Encrypted reports whether the snapshots and change logs in the folder are encrypted.
func (d Destination) Encrypted() bool { return d.NamespaceUID() != "" }

// Encrypted reports whether the object is in an encrypted folder.
func (o S3Object) Encrypted() bool { return o.Folder().Encrypted() }

// OfNamespace returns the folder in which a namespace stores new objects. That is the folder itself, unless it is
// private. For an empty UID, it returns the plain folder that contains those of all namespaces.
func (d Destination) OfNamespace(uid types.UID) Destination {
	if !d.Private {
		return d
	}
	d.Prefix = strings.TrimSuffix(encryptedFolder.ReplaceAllString(d.Prefix, ""), "/")
	if d.Prefix != "" {
		d.Prefix += "/"
	}
	if uid != "" {
		d.Prefix += "~" + string(uid) + "/"
	}
	return d
}

// SnapshotNameOf returns the name of the snapshot that has this key, or false if the key has no snapshot's suffix.
func SnapshotNameOf(key string) (name string, ofControlPlane, ok bool) {
	file := path.Base(key)
	if (S3Object{Key: key}).Encrypted() {
		if file, ok = strings.CutSuffix(file, EncryptedSuffix); !ok {
			return "", false, false
		}
	}
	if name, ok = strings.CutSuffix(file, ControlPlaneSuffix); ok {
		return name, true, name != ""
	}
	name, ok = strings.CutSuffix(file, SnapshotSuffix)
	return name, false, ok && name != ""
}

// IsPrivate reports whether a strategy stores new Backups in a private store.
func IsPrivate(strategy *strategyv1alpha1.Etcd) bool {
	return isPrivate(strategy, strategy.Spec.Template.Destination.S3)
}

// UsesPrivateStore reports whether a strategy declares any private store, even one that it no longer writes to.
func UsesPrivateStore(strategy *strategyv1alpha1.Etcd) bool { return len(privateSecrets(strategy)) > 0 }

func privateSecrets(strategy *strategyv1alpha1.Etcd) []string {
	return spelling.List(strategy.Annotations[AnnotationPrivateStore])
}

// isPrivate compares the Secret's name before it is rendered, so that no application can choose among the controller's
// Secrets.
func isPrivate(strategy *strategyv1alpha1.Etcd, s3 *strategyv1alpha1.EtcdS3) bool {
	return s3 != nil && slices.Contains(privateSecrets(strategy), s3.CredentialsSecretRef.Name)
}

// checkPrivateSecrets reports a Secret in AnnotationPrivateStore that makes no destination private.
func checkPrivateSecrets(strategy *strategyv1alpha1.Etcd) []string {
	destinations, _ := Trust{Strategy: strategy}.previousTemplates() // Check reports the error.
	if current := strategy.Spec.Template.Destination.S3; current != nil {
		destinations = append(destinations, *current)
	}
	var problems []string
	for _, name := range privateSecrets(strategy) {
		usesIt := func(s3 strategyv1alpha1.EtcdS3) bool { return s3.CredentialsSecretRef.Name == name }
		if len(validation.IsDNS1123Subdomain(name)) > 0 || !slices.ContainsFunc(destinations, usesIt) {
			problems = append(problems, fmt.Sprintf("annotation %s lists %q, which is the Secret of no destination: "+
				"write the same name, without a template, there and in %scredentialsSecretRef.name",
				AnnotationPrivateStore, name, fieldPath))
		}
	}
	return problems
}

// RenderIn is Render for a strategy that may be private. It then returns the folder of the namespace with this UID.
func RenderIn(
	strategy *strategyv1alpha1.Etcd, application map[string]any, parameters map[string]string, namespace types.UID,
) (Destination, error) {
	if !IsPrivate(strategy) {
		return Render(strategy.Spec.Template, application, parameters)
	}
	d, err := Render(strategy.Spec.Template, onlyNames(application), parameters)
	if err != nil {
		return Destination{}, err
	}
	d.Private = true
	return d.OfNamespace(namespace), nil
}

// onlyNames returns an etcd application with nothing but the name and the namespace of the given one. The key of a
// private store opens every tenant's objects, so no other value of a tenant may decide where that key is used.
func onlyNames(application map[string]any) map[string]any {
	metadata, _ := application["metadata"].(map[string]any)
	name, _ := metadata["name"].(string)
	namespace, _ := metadata["namespace"].(string)
	return Application(corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: name}, namespace, nil)
}

// Inherit lets the Backups of a namespace refer to a folder of a private store, by editing the namespace's
// AnnotationInheritedFolders in memory. It reports whether the namespace has to be saved.
func Inherit(namespace metav1.Object, folder Destination) (changed bool) {
	owner := cmp.Or(folder.NamespaceUID(), PlainFolder)
	if !folder.Private || ownsOrInherits(namespace, owner) {
		return false
	}
	annotations := namespace.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	inherited := append(spelling.List(annotations[AnnotationInheritedFolders]), owner)
	annotations[AnnotationInheritedFolders] = strings.Join(inherited, ",")
	namespace.SetAnnotations(annotations)
	return true
}

func ownsOrInherits(namespace metav1.Object, owner string) bool {
	inherited := spelling.List(namespace.GetAnnotations()[AnnotationInheritedFolders])
	return string(namespace.GetUID()) == owner || slices.Contains(inherited, owner)
}

// checkOwner returns an error unless a folder of a private store belongs to the Backup's namespace. The store's key
// opens all folders, so nothing else keeps a Backup from reaching the objects of another tenant.
func (t Trust) checkOwner(b *backupsv1alpha1.Backup, folder trustedDestination) error {
	// A name with a slash would render the folder of another application.
	name := b.Spec.ApplicationRef.Name
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		return destinationMismatch(b, "spec.applicationRef.name is %q, which no application can have", name)
	}
	if t.Namespace == nil {
		return destinationMismatch(b, "its namespace does not exist")
	}
	if !folder.Encrypted() {
		if err := folder.checkIsolation(b); err != nil {
			return destinationMismatch(b,
				"the key of a private store is not used for a folder that several tenants may share: %w", err)
		}
	}

	owner := cmp.Or(folder.NamespaceUID(), PlainFolder)
	if ownsOrInherits(t.Namespace, owner) {
		return nil
	}
	if !folder.Encrypted() {
		// A Backup from before the switch was written with the namespace's own key. The namespace's age is not enough,
		// because an even earlier namespace may have used the folder.
		switched := meta.FindStatusCondition(t.Strategy.Status.Conditions, strategyv1alpha1.ConditionPrivate)
		if switched == nil {
			return fault.Waitingf(backupsv1alpha1.ReasonWaitingForStrategy,
				"the controller has not set the condition %s of strategy %q yet", strategyv1alpha1.ConditionPrivate, t.Strategy.Name)
		}
		switchedAt := switched.LastTransitionTime.Time
		if !t.Namespace.GetCreationTimestamp().After(switchedAt) && !b.CreationTimestamp.After(switchedAt) {
			return nil
		}
	}
	return destinationMismatch(b, "folder %q may belong to %s", folder.Prefix, earlierNamespace(owner))
}

// CheckCopyOwner returns an error unless a mirror's copy may stand in for a trusted object. copyUID is the NamespaceUID
// in the copy's manifest. It applies with every strategy, because a Backup chooses its own.
func CheckCopyOwner(object S3Object, copyUID string, readNamespace func() (metav1.Object, error)) error {
	sameFolder := copyUID == object.Folder().NamespaceUID()
	ownerIsChecked := object.Private || copyUID == ""
	if sameFolder && ownerIsChecked {
		return nil
	}
	if copyUID == "" {
		return fault.Terminalf(backupsv1alpha1.ReasonDestinationMismatch,
			"it is the copy of a snapshot in another folder than the Backup's: import it to get a Backup of its own")
	}

	namespace, err := readNamespace()
	if err != nil || ownsOrInherits(namespace, copyUID) {
		return err
	}
	return fault.Terminalf(backupsv1alpha1.ReasonDestinationMismatch, "it belongs to %s", earlierNamespace(copyUID))
}

// earlierNamespace ends a refusal with its remedy.
func earlierNamespace(owner string) string {
	return fmt.Sprintf("an earlier namespace of this name. If that was the same tenant, "+
		"an administrator can add %s to the annotation %s of the namespace", owner, AnnotationInheritedFolders)
}

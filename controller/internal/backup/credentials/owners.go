package credentials

import (
	"strings"

	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// ownerPlaceholder in the dedicated bucket's source stands for the namespace that gets the copy.
const ownerPlaceholder = "{namespace}"

// IsPerOwner reports whether the dedicated bucket's source names one Secret for each namespace that owns an etcd.
func IsPerOwner(source types.NamespacedName) bool {
	return strings.Contains(source.String(), ownerPlaceholder)
}

// SourceFor returns the Secret that the dedicated bucket's source names for a namespace.
func SourceFor(source types.NamespacedName, namespace string) types.NamespacedName {
	return types.NamespacedName{
		Namespace: strings.ReplaceAll(source.Namespace, ownerPlaceholder, namespace),
		Name:      strings.ReplaceAll(source.Name, ownerPlaceholder, namespace),
	}
}

// OwnerHasNoKey returns the error for a namespace whose own source does not exist. It is terminal, because only an
// administrator can create the key in the store.
func OwnerHasNoKey(source types.NamespacedName) error {
	return fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid,
		"this namespace has no S3 key yet: an administrator must create Secret %s with the keys %s and %s",
		source, keyID, keySecret)
}

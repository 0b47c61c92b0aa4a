package identity

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// The chart's policy on writes confines these verbs to the name and the type of an identity Secret.
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get;create;update;delete

const (
	// SecretType is the type of an identity Secret. A Secret of another type is never read, changed or deleted.
	SecretType corev1.SecretType = "cozy-etcd.io/identity" //nolint:gosec // the name of a type

	namePrefix = "cozy-etcd-identity-"
	dataKey    = "identity.json"
)

// SecretName returns the name of the Secret with the identity of a control plane.
func SecretName(uid types.UID) string { return namePrefix + string(uid) }

// Read returns the identity of a control plane, or nil if there is none.
func Read(ctx context.Context, reader deps.Uncached, namespace string, uid types.UID) (*Identity, error) {
	key := client.ObjectKey{Namespace: namespace, Name: SecretName(uid)}
	if !backupsv1alpha1.PossibleName(key.Name) {
		return nil, nil
	}
	secret := &corev1.Secret{}
	if err := reader.Get(ctx, key, secret); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read Secret %s: %w", key, err)
	}
	if secret.Type != SecretType {
		return nil, nil
	}

	identity := &Identity{Namespace: namespace, stored: secret}
	// The decoder's error could quote a key.
	if json.Unmarshal(secret.Data[dataKey], identity) != nil || identity.UID != uid {
		return nil, fmt.Errorf("the content of Secret %s is not the identity of control plane %s: delete that Secret", key, uid)
	}
	return identity, nil
}

// Write creates the Secret of a new identity, and updates that of an identity from Read if it differs. It fails if
// another client has created or changed the Secret meanwhile.
func Write(ctx context.Context, writer client.Writer, identity *Identity) error {
	encoded, err := json.Marshal(identity)
	if err != nil {
		return fmt.Errorf("encode the identity of application %s: %w", identity.Key(), err)
	}

	secret := identity.stored.DeepCopy()
	switch {
	case secret == nil:
		secret = &corev1.Secret{Namespace: identity.Namespace, Name: SecretName(identity.UID), Type: SecretType}
		metav1.SetMetaDataLabel(&secret.ObjectMeta, backupsv1alpha1.LabelKubernetes, identity.Application)
		metav1.SetMetaDataLabel(&secret.ObjectMeta, backupsv1alpha1.LabelControlPlaneUID, string(identity.UID))
		secret.Data = map[string][]byte{dataKey: encoded}
		err = writer.Create(ctx, secret)
	case !bytes.Equal(secret.Data[dataKey], encoded):
		secret.Data[dataKey] = encoded
		err = writer.Update(ctx, secret)
	}
	if err != nil {
		return fmt.Errorf("write Secret %s: %w", client.ObjectKeyFromObject(secret), err)
	}
	identity.stored = secret
	return nil
}

// Delete deletes the Secret of an identity from Read, unless it has changed since.
func Delete(ctx context.Context, writer client.Writer, identity *Identity) error {
	secret := identity.stored
	unchanged := client.Preconditions{UID: &secret.UID, ResourceVersion: &secret.ResourceVersion}
	if err := writer.Delete(ctx, secret, unchanged); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete Secret %s: %w", client.ObjectKeyFromObject(secret), err)
	}
	return nil
}

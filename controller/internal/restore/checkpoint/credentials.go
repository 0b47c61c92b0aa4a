package checkpoint

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// They are found by the record's name, so that nobody has to list Secrets.
// +kubebuilder:rbac:groups="",resources=secrets,namespace=system,verbs=create;update;delete

// Credentials returns what is kept to remove the restore's prepared copies with, or nil.
func (s *Store) Credentials(ctx context.Context, r *Checkpoint) (map[string][]byte, error) {
	secret := &corev1.Secret{}
	err := s.Reader.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: Name(r.Job.UID)}, secret)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the kept credentials: %w", err)
	}
	return secret.Data, nil
}

// KeepCredentials stores them in a Secret of the record's name, which the record owns: whoever deletes that takes them along.
func (s *Store) KeepCredentials(ctx context.Context, r *Checkpoint, data map[string][]byte) error {
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: s.Namespace, Name: Name(r.Job.UID), Labels: map[string]string{LabelNamespace: r.Job.Namespace},
			Annotations:     map[string]string{AnnotationRestore: r.Job.Namespace + "/" + r.Job.Name},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "ConfigMap", Name: Name(r.Job.UID), UID: r.uid}},
		},
		Data: data,
	}
	err := s.Client.Create(ctx, secret)
	if apierrors.IsAlreadyExists(err) {
		err = s.Client.Update(ctx, secret)
	}
	if err != nil {
		return fmt.Errorf("keep the credentials of the prepared copies: %w", err)
	}
	return nil
}

// DropCredentials removes them. Absent ones are no error.
func (s *Store) DropCredentials(ctx context.Context, r *Checkpoint) error {
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: s.Namespace, Name: Name(r.Job.UID)}}
	if err := client.IgnoreNotFound(s.Client.Delete(ctx, secret)); err != nil {
		return fmt.Errorf("remove the kept credentials: %w", err)
	}
	return nil
}

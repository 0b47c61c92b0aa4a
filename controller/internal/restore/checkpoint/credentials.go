package checkpoint

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// The Secret has the checkpoint's name, so no permission to list Secrets is needed.
// +kubebuilder:rbac:groups="",resources=secrets,namespace=system,verbs=create;update;delete

// Credentials returns the S3 credentials that were saved for deleting the restore's staged snapshots, or nil.
func (s *Store) Credentials(ctx context.Context, cp *Checkpoint) (map[string][]byte, error) {
	secret := &corev1.Secret{}
	err := s.Reader.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: Name(cp.Job.UID)}, secret)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the saved credentials: %w", err)
	}
	return secret.Data, nil
}

// SaveCredentials stores S3 credentials in a Secret that the checkpoint's ConfigMap owns.
func (s *Store) SaveCredentials(ctx context.Context, cp *Checkpoint, data map[string][]byte) error {
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: s.Namespace, Name: Name(cp.Job.UID), Labels: map[string]string{LabelNamespace: cp.Job.Namespace},
			Annotations:     map[string]string{AnnotationRestoreJob: cp.Job.Namespace + "/" + cp.Job.Name},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "ConfigMap", Name: Name(cp.Job.UID), UID: cp.uid}},
		},
		Data: data,
	}
	err := s.Client.Create(ctx, secret)
	if apierrors.IsAlreadyExists(err) {
		err = s.Client.Update(ctx, secret)
	}
	if err != nil {
		return fmt.Errorf("save the credentials of the staged snapshots: %w", err)
	}
	return nil
}

// DeleteCredentials deletes that Secret if it exists.
func (s *Store) DeleteCredentials(ctx context.Context, cp *Checkpoint) error {
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: s.Namespace, Name: Name(cp.Job.UID)}}
	if err := client.IgnoreNotFound(s.Client.Delete(ctx, secret, actionlog.Quiet)); err != nil {
		return fmt.Errorf("delete the saved credentials: %w", err)
	}
	return nil
}

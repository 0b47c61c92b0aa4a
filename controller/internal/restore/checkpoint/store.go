package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"sort"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/recordkind"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups="",resources=configmaps,namespace=system,verbs=get;list;create;update;delete

// Store reads and writes checkpoints. Reads are uncached, because a stale checkpoint could repeat a step.
type Store struct {
	Client client.Client
	Reader deps.Uncached
	// Namespace is the controller's own namespace.
	Namespace string
}

// ErrChanged means that the checkpoint was modified after it was read.
var ErrChanged = errors.New("the checkpoint was modified concurrently")

// Get returns the checkpoint of a job, or nil if there is none.
func (s *Store) Get(ctx context.Context, job types.UID) (*Checkpoint, error) {
	cm := &corev1.ConfigMap{}
	err := s.Reader.Get(ctx, types.NamespacedName{Namespace: s.Namespace, Name: Name(job)}, cm)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the restore's checkpoint: %w", err)
	}
	return decode(cm)
}

// Save creates the checkpoint, or updates it with an optimistic lock. If the stored checkpoint has changed meanwhile,
// Save writes nothing and returns ErrChanged, with the class Conflict.
func (s *Store) Save(ctx context.Context, cp *Checkpoint) error {
	cp.FormatVersion = FormatVersion
	cm, err := cp.encode(s.Namespace)
	if err != nil {
		return fmt.Errorf("encode the restore's checkpoint: %w", err)
	}

	if cp.resourceVersion == "" {
		err = s.Client.Create(ctx, cm)
	} else {
		err = s.Client.Update(ctx, cm)
	}
	switch {
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err):
		return &fault.Error{Class: fault.Conflict, Err: fmt.Errorf("%w: %w", ErrChanged, err)}
	case err != nil:
		return fmt.Errorf("save the restore's checkpoint: %w", err)
	}

	cp.resourceVersion = cm.ResourceVersion
	cp.configMapUID = cm.UID
	return nil
}

// Delete deletes a checkpoint by name, if it exists.
func (s *Store) Delete(ctx context.Context, name string) error {
	cm := &corev1.ConfigMap{Namespace: s.Namespace, Name: name}
	if err := client.IgnoreNotFound(s.Client.Delete(ctx, cm, actionlog.Quiet)); err != nil {
		return fmt.Errorf("delete the restore's checkpoint %s: %w", name, err)
	}
	return nil
}

// FindWithSpec looks for an application's spec in the checkpoints of other jobs. It returns the newest checkpoint that
// may hold the only copy, or nil. Such a checkpoint was either kept on purpose, or its job was force-deleted after it
// had decided to delete the cluster. The caller holds the application's lock, so the other job is no longer running.
func (s *Store) FindWithSpec(ctx context.Context, namespace, application string, job types.UID) (*Checkpoint, error) {
	others, err := s.listOfOtherJobs(ctx, namespace, application, job)
	if err != nil {
		return nil, err
	}
	for _, other := range others {
		if !other.HoldsSpecSince().IsZero() {
			return other, nil
		}
	}
	return nil, nil
}

// FindSuperseded returns the newest checkpoint of another job that the ended restore has made obsolete, or nil.
func (s *Store) FindSuperseded(ctx context.Context, ended *Checkpoint) (*Checkpoint, error) {
	others, err := s.listOfOtherJobs(ctx, ended.Job.Namespace, ended.Application, ended.Job.UID)
	if err != nil {
		return nil, err
	}
	for _, other := range others {
		if ended.makesObsolete(other) {
			return other, nil
		}
	}
	return nil, nil
}

// makesObsolete reports whether this ended restore makes another checkpoint unnecessary. That is so if the other
// restore ended no later, and kept its checkpoint on purpose. It is also so if this restore took its spec from the
// other checkpoint. A checkpoint that is CleanupOnly never counts, because it is still needed to delete its staged
// snapshots.
func (cp *Checkpoint) makesObsolete(other *Checkpoint) bool {
	if other.CleanupOnly {
		return false
	}
	keptEarlier := other.keptOnPurpose() && !other.Outcome.At.After(cp.Outcome.At.Time)
	suppliedSpec := Name(other.Job.UID) == cp.Supersedes
	return keptEarlier || suppliedSpec
}

// keptOnPurpose reports whether the restore has ended and left its checkpoint for a later restore.
func (cp *Checkpoint) keptOnPurpose() bool { return cp.Outcome != nil && cp.Outcome.KeepCheckpoint }

// listOfOtherJobs returns the checkpoints of an application, newest first, without the checkpoint of the given job.
func (s *Store) listOfOtherJobs(
	ctx context.Context, namespace, application string, job types.UID,
) ([]*Checkpoint, error) {
	checkpoints, err := s.List(ctx, client.MatchingLabels{recordkind.Label: KindRestore, LabelNamespace: namespace})
	if err != nil {
		return nil, err
	}
	var others []*Checkpoint
	for _, cp := range checkpoints {
		sameApplication := cp.Job.Namespace == namespace && cp.Application == application
		if sameApplication && cp.Job.UID != job {
			others = append(others, cp)
		}
	}
	return others, nil
}

// List returns the checkpoints with the given labels, newest first. It skips those that cannot be decoded.
func (s *Store) List(ctx context.Context, labels client.MatchingLabels) ([]*Checkpoint, error) {
	list := &corev1.ConfigMapList{}
	if err := s.Reader.List(ctx, list, client.InNamespace(s.Namespace), labels); err != nil {
		return nil, fmt.Errorf("list restore checkpoints: %w", err)
	}

	checkpoints := make([]*Checkpoint, 0, len(list.Items))
	for i := range list.Items {
		if cp, err := decode(&list.Items[i]); err == nil {
			checkpoints = append(checkpoints, cp)
		}
	}
	sort.SliceStable(checkpoints, func(i, j int) bool {
		return checkpoints[j].CreatedAt.Before(&checkpoints[i].CreatedAt)
	})
	return checkpoints, nil
}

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
	name := Name(cp.Job.UID)
	owner := metav1.OwnerReference{APIVersion: "v1", Kind: "ConfigMap", Name: name, UID: cp.configMapUID}
	secret := &corev1.Secret{
		Namespace:       s.Namespace,
		Name:            name,
		Labels:          map[string]string{LabelNamespace: cp.Job.Namespace},
		Annotations:     map[string]string{AnnotationRestoreJob: cp.Job.Namespace + "/" + cp.Job.Name},
		OwnerReferences: []metav1.OwnerReference{owner},
		Data:            data,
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

// DeleteCredentials deletes the Secret with the saved credentials, if it exists.
func (s *Store) DeleteCredentials(ctx context.Context, cp *Checkpoint) error {
	secret := &corev1.Secret{Namespace: s.Namespace, Name: Name(cp.Job.UID)}
	if err := client.IgnoreNotFound(s.Client.Delete(ctx, secret, actionlog.Quiet)); err != nil {
		return fmt.Errorf("delete the saved credentials: %w", err)
	}
	return nil
}

package recovery

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// labelManagedBy marks a Secret that this command has created for the private key. The command never changes or deletes
// a Secret without it, which an administrator has created.
const labelManagedBy = "app.kubernetes.io/managed-by"

// cleanupTimeout bounds the removal of the private key, which Ctrl-C does not interrupt.
const cleanupTimeout = 30 * time.Second

// privateKeySecret names the Secret in which the controller looks for the mirror's private keys.
func (s *session) privateKeySecret() client.ObjectKey {
	return client.ObjectKey{Namespace: s.ControllerNamespace, Name: s.Inventory.Mirror.IdentitySecret}
}

func createdByThisCommand(secret *corev1.Secret) bool {
	return secret.Labels[labelManagedBy] == command.FieldManager
}

// storePrivateKey gives the controller the key that decrypts the mirror, unless an administrator has supplied one.
func (s *session) storePrivateKey(ctx context.Context) error {
	if !s.FromMirror() {
		return nil
	}
	name := s.privateKeySecret()
	if err := s.writePrivateKey(ctx, name); err != nil {
		return fmt.Errorf("store the private key in Secret %s: %w", name, err)
	}
	return nil
}

// writePrivateKey creates the Secret, or adds the key to the Secret of an earlier run.
func (s *session) writePrivateKey(ctx context.Context, name client.ObjectKey) error {
	existing := &corev1.Secret{}
	exists, err := s.GetIfExists(ctx, name, existing)
	if err != nil {
		return err
	}
	if !exists {
		secret := &corev1.Secret{
			Namespace: name.Namespace,
			Name:      name.Name,
			Labels:    map[string]string{labelManagedBy: command.FieldManager},
			Data:      map[string][]byte{mirrorv1alpha1.IdentityKey: s.PrivateKeys},
		}
		return client.IgnoreAlreadyExists(s.client.Create(ctx, secret))
	}

	existingKeys := existing.Data[mirrorv1alpha1.IdentityKey]
	if !createdByThisCommand(existing) || bytes.Contains(existingKeys, s.PrivateKeys) {
		return nil
	}

	// Another run has left other keys. They stay, because its restore may still need them.
	allKeys := slices.Concat(existingKeys, []byte("\n"), s.PrivateKeys)
	existing.Data = map[string][]byte{mirrorv1alpha1.IdentityKey: allKeys}
	return s.client.Update(ctx, existing)
}

// removePrivateKey deletes the key that this or an earlier run has stored, unless a recovery still needs it.
func (s *session) removePrivateKey(ctx context.Context) error {
	if !s.FromMirror() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()

	name := s.privateKeySecret()
	deleteCommand := hint.NewScope(s.Flags, name.Namespace).Kubectl("delete", "secret", name.Name)
	errKeyRemains := func(cause error) error {
		return fmt.Errorf("the private key may still be in Secret %s: %w. Delete it with: %s",
			name, cause, deleteCommand)
	}

	secret := &corev1.Secret{}
	exists, err := s.GetIfExists(ctx, name, secret)
	if err != nil {
		return errKeyRemains(err)
	}
	if !exists || !createdByThisCommand(secret) {
		return nil
	}

	stillNeeded, err := s.anyRecoveryRunning(ctx)
	if err != nil {
		return errKeyRemains(err)
	}
	if stillNeeded {
		s.Notef("The private key stays in Secret %s, because a recovery is running. "+
			"The next run deletes it, as does: %s\n", name, deleteCommand)
		return nil
	}

	if err := client.IgnoreNotFound(s.client.Delete(ctx, secret)); err != nil {
		return errKeyRemains(err)
	}
	s.Notef("Deleted the private key from Secret %s.\n", name)
	return nil
}

// anyRecoveryRunning reports whether a RestoreJob of this command is running in any namespace.
func (s *session) anyRecoveryRunning(ctx context.Context) (bool, error) {
	running := false
	err := command.Each(ctx, s.client, &backupsv1alpha1.RestoreJobList{}, func(job *backupsv1alpha1.RestoreJob) {
		if strings.HasPrefix(job.Name, state.JobPrefix) && !kinds.StateOf(job).Ended {
			running = true
		}
	})
	return running, err
}

package inplace

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// The chart does not grant permission to write the Secret. An administrator grants it for that one Secret.
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get

// RotateAuth changes root's password, first in etcd and then in the Secret. In the other order, an interruption would
// lock clients out.
//
// Before both steps, the new password is staged: it is stored under another key of the Secret. So a crash cannot lose
// it. After a crash, a login with the staged password shows whether etcd already has it.
var RotateAuth = handler.Handler{
	Outcome: "accept the password that is now in the Secret",
	Impact:  handler.Online,
	IfInterrupted: "If the Secret has a key " + keyNext + ", etcd may already use that password: " +
		"another RotateAuth finishes the change",
	Admit:      admitRotation,
	Current:    markedDone,
	WaitingFor: rotationWaitReason,
	Apply:      func(ctx context.Context, h *handler.Context, _ *handler.Member) error { return rotate(ctx, h) },
}

const (
	// rootUser is the only user that the operator creates, regardless of the user name in the Secret.
	rootUser = "root"

	// keyNext is the key of the Secret that holds the new password for as long as it is only staged.
	keyNext = "next-password"
	// keyPrevious is the prefix of the keys that hold old passwords. The rest of such a key is the time, in
	// keyTimeFormat, at which the password was replaced. Old passwords are kept, because restoring an older Backup
	// makes one valid again.
	keyPrevious   = "password-until-"
	keyTimeFormat = "20060102T150405Z"

	noQuorumMessage = "etcd has no quorum, which a password change requires"
)

func rotationWaitReason(h *handler.Context, _ *handler.Member) string {
	if loginMember(h) == nil {
		return noQuorumMessage
	}
	return ""
}

// loginMember returns a member through which the password can be changed, or nil.
func loginMember(h *handler.Context) *handler.Member {
	return h.FindMember(func(m *handler.Member) bool {
		healthy := m.Answer.HasLeader && h.Healthy(m)
		// Halfway through a rotation, etcd rejects the status call with the password in the Secret. Readiness then
		// shows that the member has a quorum.
		readyWithOtherPassword := m.Answer.Unauthorized && m.ReportedReady()
		return healthy || readyWithOtherPassword
	})
}

// rotate takes the next step of a rotation. The Secret shows how far the rotation has come.
func rotate(ctx context.Context, h *handler.Context) error {
	secret, err := readRootSecret(ctx, h)
	if err != nil {
		return err
	}

	if staged := string(secret.Data[keyNext]); staged != "" {
		if err := ensureEtcdPassword(ctx, h, secret, staged); err != nil {
			return err
		}
		// The Secret is updated in the same reconcile, because clients that read it are locked out until then.
		return promotePassword(ctx, h, secret, staged)
	}

	if rotated := secret.Annotations[opsv1alpha1.AnnotationRotatedBy] == string(h.Request.UID); rotated {
		// All members share one password, so they are done together.
		for _, m := range h.Members {
			m.Done = true
		}
		return nil
	}
	return stagePassword(ctx, h, secret)
}

// stagePassword chooses the new password, and stores it in the Secret beside the current password.
func stagePassword(ctx context.Context, h *handler.Context, secret *corev1.Secret) error {
	password, err := nextPassword(ctx, h)
	if err != nil {
		return err
	}

	before := secret.DeepCopy()
	secret.Data[keyNext] = password
	return patchSecret(ctx, h, before, secret)
}

// ensureEtcdPassword makes etcd accept the staged password. An earlier reconcile may have changed it already.
func ensureEtcdPassword(ctx context.Context, h *handler.Context, secret *corev1.Secret, staged string) error {
	err := checkPassword(ctx, h, staged)
	if !errors.Is(err, etcd.ErrLoginRefused) {
		return err // Either etcd has accepted the staged password, or the call has failed for another reason.
	}

	if err := changePassword(ctx, h, secret, staged); err != nil {
		return err
	}
	return checkPassword(ctx, h, staged)
}

// checkPassword only logs in. It returns etcd.ErrLoginRefused if root has another password.
func checkPassword(ctx context.Context, h *handler.Context, password string) error {
	return login(ctx, h, password, nil)
}

// promotePassword makes the staged password the Secret's current password, and marks the rotation as complete.
func promotePassword(ctx context.Context, h *handler.Context, secret *corev1.Secret, staged string) error {
	before := secret.DeepCopy()
	if previous := secret.Data[corev1.BasicAuthPasswordKey]; len(previous) > 0 {
		secret.Data[keyPrevious+h.Now.UTC().Format(keyTimeFormat)] = previous
	}
	secret.Data[corev1.BasicAuthPasswordKey] = []byte(staged)
	delete(secret.Data, keyNext)
	metav1.SetMetaDataAnnotation(&secret.ObjectMeta, opsv1alpha1.AnnotationRotatedBy, string(h.Request.UID))
	return patchSecret(ctx, h, before, secret)
}

// changePassword sets root's password in etcd. It logs in with the current password in the Secret. If etcd rejects that
// password, it tries the operator's client certificate.
func changePassword(ctx context.Context, h *handler.Context, secret *corev1.Secret, newPassword string) error {
	change := func(ctx context.Context, passwords etcd.Passwords) error {
		return passwords.Change(ctx, rootUser, newPassword)
	}

	err := login(ctx, h, string(secret.Data[corev1.BasicAuthPasswordKey]), change)
	if errors.Is(err, etcd.ErrLoginRefused) {
		const useClientCertificate = ""
		err = login(ctx, h, useClientCertificate, change)
	}
	if errors.Is(err, etcd.ErrLoginRefused) {
		return fault.Terminalf(opsv1alpha1.ReasonPasswordUnknown,
			"etcd rejects root's password in Secret %q, and the client certificate "+
				"of spec.tls.client.operatorClientSecretRef is not root's: "+
				"write the current password to the key %s, and create another request",
			secret.Name, corev1.BasicAuthPasswordKey)
	}
	return err
}

// login authenticates as root with the password, or with the client certificate if the password is empty. It then runs
// do, unless do is nil.
func login(
	ctx context.Context, h *handler.Context, password string, do func(context.Context, etcd.Passwords) error,
) error {
	tlsConfig, err := h.MemberClient.TLS(ctx, h.RawCluster)
	if err != nil {
		return err
	}
	member := loginMember(h)
	if member == nil {
		return fault.Waitingf(opsv1alpha1.ReasonWaitingForQuorum, noQuorumMessage)
	}

	target := members.MemberTarget(member.Host(), tlsConfig)
	if password != "" {
		target.User = rootUser
		target.Password = password
	}

	ctx, cancel := context.WithTimeout(ctx, etcd.PasswordTimeout)
	defer cancel()
	passwords, err := h.Dialer.DialPasswords(ctx, target)
	if err != nil {
		return err
	}
	if do != nil {
		err = do(ctx, passwords)
	}
	return errors.Join(err, passwords.Close())
}

// readRootSecret reads the Secret with root's password. The Data of the result is never nil.
func readRootSecret(ctx context.Context, h *handler.Context) (*corev1.Secret, error) {
	secret := &corev1.Secret{}
	name := h.Cluster.Spec.Auth.RootCredentialsSecretRef.Name
	if err := h.Uncached.Get(ctx, client.ObjectKey{Namespace: h.Request.Namespace, Name: name}, secret); err != nil {
		return nil, fmt.Errorf("spec.auth.rootCredentialsSecretRef: read Secret %q: %w", name, err)
	}
	if secret.Data == nil {
		secret.Data = map[string][]byte{}
	}
	return secret, nil
}

// patchSecret applies a change to exactly the version of the Secret that was read.
func patchSecret(ctx context.Context, h *handler.Context, before, after *corev1.Secret) error {
	err := h.Patch(ctx, before, after, handler.FieldOwner)
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonSecretFixed,
		fmt.Sprintf("write a password into Secret %q", after.Name))
}

// nextPassword chooses the new password. In GitOps mode the Etcd can name another Secret than the EtcdCluster does, and
// the password is then taken from that Secret. Otherwise the password is random.
func nextPassword(ctx context.Context, h *handler.Context) ([]byte, error) {
	inGit, err := h.GitSpec(ctx)
	if err != nil {
		return nil, err
	}
	if inGit != nil {
		if secretName := rolloutdiff.OtherRootSecret(*inGit, h.Cluster.Spec); secretName != "" {
			return committedPassword(ctx, h, secretName)
		}
	}

	// The controller creates a RotateAuth only for a commit that names another Secret. Git no longer names one, so that
	// commit was reverted, and the password must stay.
	if createdForCommit := h.Request.Labels[opsv1alpha1.LabelEdited] != ""; createdForCommit {
		return nil, fault.Terminalf(opsv1alpha1.ReasonNothingToChange,
			"the commit that changed the password was reverted")
	}
	return []byte(rand.Text()), nil
}

// committedPassword returns the password in the Secret that the Etcd in Git names. It fails if there is none, or if the
// cluster already has that password.
func committedPassword(ctx context.Context, h *handler.Context, secretName string) ([]byte, error) {
	secret, applied, err := rolloutdiff.ComparePassword(ctx, h.Uncached, h.Cluster, secretName)
	if err != nil {
		return nil, err
	}
	if applied {
		return nil, fault.Terminalf(opsv1alpha1.ReasonFollowsGit,
			"Etcd %q, which the EtcdCluster follows, takes the password from Secret %q: change it there",
			h.Cluster.Name, secretName)
	}

	password := secret.Data[corev1.BasicAuthPasswordKey]
	if len(password) == 0 {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonMemberSecretInvalid,
			"spec.auth.rootCredentialsSecretRef of the Etcd: there is no Secret %q with a key %s: create it",
			secretName, corev1.BasicAuthPasswordKey)
	}
	return password, nil
}

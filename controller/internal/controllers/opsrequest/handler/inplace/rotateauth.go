package inplace

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// The chart does not grant permission to write the Secret. An administrator grants it for that one Secret.
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get

// RotateAuth changes root's password in etcd first and then in the Secret; in the other order, an interruption would lock clients out.
// The new password is staged in the Secret beforehand, so it is never lost, and after a crash a login shows whether etcd has it.
var RotateAuth = handler.Handler{
	Outcome:       "accept the password that is now in the Secret",
	Impact:        handler.Online,
	IfInterrupted: "If the Secret has a key " + keyNext + ", etcd may already use that password: another RotateAuth finishes the change",
	Admit:         admitRotation,
	Current:       func(_ *handler.Context, m *handler.Member) bool { return m.Done },
	WaitingFor: func(h *handler.Context, _ *handler.Member) string {
		if loginMember(h) == nil {
			return noQuorum
		}
		return ""
	},
	Apply: func(ctx context.Context, h *handler.Context, _ *handler.Member) error { return rotate(ctx, h) },
}

const (
	// root is the only user that the operator creates, regardless of the user name in the Secret.
	root = "root"
	// keyNext holds the new password until it replaces the current one.
	keyNext = "next-password"
	// keyPrevious plus a timestamp holds a password that was valid until then. Restoring an older Backup makes it valid again.
	keyPrevious = "password-until-"
	timestamp   = "20060102T150405Z"
	noQuorum    = "etcd has no quorum, which a password change requires"
)

// loginMember returns a member that can change the password, or nil.
func loginMember(h *handler.Context) *handler.Member {
	return h.FindMember(func(m *handler.Member) bool {
		// Halfway through a rotation, the password in the Secret is not accepted for a status call. A ready member has quorum.
		return m.Answer.HasLeader && h.Problem(m) == "" || m.Answer.Unauthorized && m.Ready()
	})
}

func rotate(ctx context.Context, h *handler.Context) error {
	secret, err := readRootSecret(ctx, h)
	if err != nil {
		return err
	}
	next := string(secret.Data[keyNext])
	if next == "" && secret.Annotations[opsv1alpha1.AnnotationRotatedBy] == string(h.Request.UID) {
		for _, m := range h.Members { // etcd has one password for all
			m.Done = true
		}
		return nil
	}
	if next == "" {
		chosen, err := nextPassword(ctx, h)
		if err != nil {
			return err
		}
		return patchSecret(ctx, h, secret, func() { secret.Data[keyNext] = chosen })
	}
	if err = login(ctx, h, next, nil); errors.Is(err, etcd.ErrLoginRefused) {
		if err = changePassword(ctx, h, secret, next); err == nil {
			err = login(ctx, h, next, nil)
		}
	}
	if err != nil {
		return err
	}
	// Update the Secret in the same reconcile, because clients that read it are locked out until then.
	return patchSecret(ctx, h, secret, func() {
		if previous := secret.Data[corev1.BasicAuthPasswordKey]; len(previous) > 0 {
			secret.Data[keyPrevious+h.Now.UTC().Format(timestamp)] = previous
		}
		secret.Data[corev1.BasicAuthPasswordKey] = []byte(next)
		delete(secret.Data, keyNext)
		metav1.SetMetaDataAnnotation(&secret.ObjectMeta, opsv1alpha1.AnnotationRotatedBy, string(h.Request.UID))
	})
}

// changePassword logs in with the current password. If the one in the Secret is wrong, it tries the operator's client certificate.
func changePassword(ctx context.Context, h *handler.Context, secret *corev1.Secret, next string) error {
	to := func(ctx context.Context, p etcd.Passwords) error { return p.Change(ctx, root, next) }
	err := login(ctx, h, string(secret.Data[corev1.BasicAuthPasswordKey]), to)
	if errors.Is(err, etcd.ErrLoginRefused) {
		err = login(ctx, h, "", to)
	}
	if errors.Is(err, etcd.ErrLoginRefused) {
		return fault.Terminalf(opsv1alpha1.ReasonPasswordUnknown, "etcd rejects root's password in Secret %q, and the client certificate "+
			"of spec.tls.client.operatorClientSecretRef is not root's: write the current password to the key %s, and create another request",
			secret.Name, corev1.BasicAuthPasswordKey)
	}
	return err
}

// login authenticates as root, with the password or, if that is empty, the client certificate. It then runs do, which may be nil.
func login(ctx context.Context, h *handler.Context, password string, do func(context.Context, etcd.Passwords) error) error {
	config, err := h.MemberClient.TLS(ctx, h.RawCluster)
	if err != nil {
		return err
	}
	member := loginMember(h)
	if member == nil {
		return fault.Waitingf(opsv1alpha1.ReasonWaitingForQuorum, noQuorum)
	}
	target := members.MemberTarget(member.Host(), config)
	if password != "" {
		target.User, target.Password = root, password
	}
	ctx, cancel := context.WithTimeout(ctx, etcd.PasswordTimeout)
	defer cancel()
	p, err := h.Dialer.DialPasswords(ctx, target)
	if err != nil {
		return err
	}
	if do != nil {
		err = do(ctx, p)
	}
	return errors.Join(err, p.Close())
}

func readRootSecret(ctx context.Context, h *handler.Context) (*corev1.Secret, error) {
	secret := &corev1.Secret{}
	name := h.Cluster.Spec.Auth.RootCredentialsSecretRef.Name
	if err := h.Reader.Get(ctx, client.ObjectKey{Namespace: h.Request.Namespace, Name: name}, secret); err != nil {
		return nil, fmt.Errorf("spec.auth.rootCredentialsSecretRef: read Secret %q: %w", name, err)
	}
	if secret.Data == nil {
		secret.Data = map[string][]byte{}
	}
	return secret, nil
}

// patchSecret applies an edit to exactly the version of the Secret that was read.
func patchSecret(ctx context.Context, h *handler.Context, secret *corev1.Secret, edit func()) error {
	before := secret.DeepCopy()
	edit()
	err := h.Patch(ctx, before, secret, handler.FieldOwner)
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonSecretFixed, fmt.Sprintf("write a password into Secret %q", secret.Name))
}

// nextPassword returns the password of the other Secret that the Etcd in Git names, if any, or a random one.
func nextPassword(ctx context.Context, h *handler.Context) ([]byte, error) {
	inGit, err := h.GitSpec(ctx)
	if err != nil {
		return nil, err
	}
	other := ""
	if inGit != nil {
		other = specdiff.OtherRootSecret(*inGit, h.Cluster.Spec)
	}
	if other == "" {
		if h.Request.Labels[opsv1alpha1.LabelEdited] != "" {
			return nil, fault.Terminalf(opsv1alpha1.ReasonNothingToChange, "the commit that changed the password was reverted")
		}
		return []byte(rand.Text()), nil
	}
	wanted, applied, err := specdiff.ComparePassword(ctx, h.Reader, h.Cluster, other)
	switch {
	case err != nil:
		return nil, err
	case applied:
		return nil, fault.Terminalf(opsv1alpha1.ReasonFollowsGit,
			"Etcd %q, which the EtcdCluster follows, takes the password from Secret %q: change it there", h.Cluster.Name, other)
	case len(wanted.Data[corev1.BasicAuthPasswordKey]) == 0:
		return nil, fault.Terminalf(backupsv1alpha1.ReasonMemberSecretInvalid,
			"spec.auth.rootCredentialsSecretRef of the Etcd: there is no Secret %q with a key %s: create it",
			other, corev1.BasicAuthPasswordKey)
	}
	return wanted.Data[corev1.BasicAuthPasswordKey], nil
}

func admitRotation(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	auth := h.Cluster.Spec.Auth
	if auth == nil || !auth.Enabled || auth.RootCredentialsSecretRef == nil {
		return handler.Refuse(opsv1alpha1.ReasonAuthOff, "this etcd has no password: spec.auth of the EtcdCluster is off and cannot be "+
			"enabled later. Clients authenticate with certificates; to rotate one, have cert-manager reissue it (cmctl renew)"), nil
	}
	if !h.Cluster.Status.AuthEnabled {
		return handler.Refuse(opsv1alpha1.ReasonAuthOff, "etcd does not require a password yet: "+
			"the operator enables authentication once all members exist. Create another request then"), nil
	}
	secret, err := readRootSecret(ctx, h)
	if apierrors.IsNotFound(err) {
		return handler.Refuse(backupsv1alpha1.ReasonMemberSecretInvalid, "spec.auth.rootCredentialsSecretRef: there is no Secret %q: "+
			"create it with root's current password", auth.RootCredentialsSecretRef.Name), nil
	}
	if err != nil {
		return nil, err
	}
	if refusal := checkSecretOwner(secret); refusal != nil {
		return refusal, nil
	}
	if len(secret.Data[keyNext]) == 0 { // otherwise an interrupted rotation is resumed
		if _, err := nextPassword(ctx, h); err != nil {
			return handler.RefuseIfTerminal(err, opsv1alpha1.ReasonSpecUnclear, "")
		}
	}
	return checkSecretWritable(ctx, h, secret)
}

// checkSecretWritable patches the Secret in a dry run before anything is changed in etcd.
func checkSecretWritable(ctx context.Context, h *handler.Context, secret *corev1.Secret) (*handler.Refusal, error) {
	tried := secret.DeepCopy()
	tried.Data[keyNext] = tried.Data[corev1.BasicAuthPasswordKey]
	err := h.Client.Patch(ctx, tried, client.MergeFrom(secret), client.DryRunAll)
	switch {
	case apierrors.IsForbidden(err):
		return handler.Refuse(opsv1alpha1.ReasonSecretFixed, "the controller may not write Secret %q: "+
			"grant it RBAC permission for that Secret, as in examples/changes/rotate-auth.yaml", secret.Name), nil
	case apierrors.IsInvalid(err):
		return handler.Refuse(opsv1alpha1.ReasonSecretFixed, "Secret %q cannot be changed and may be immutable: replace it", secret.Name), nil
	}
	return nil, err
}

// checkSecretOwner refuses a Secret whose owner would restore the previous password, which would lock out all clients that read it.
func checkSecretOwner(secret *corev1.Secret) *handler.Refusal {
	if c := metav1.GetControllerOf(secret); c != nil {
		return handler.Refuse(opsv1alpha1.ReasonSecretFixed, "Secret %q belongs to %s %q, which would restore the previous password: "+
			"stop it from managing the Secret, and remove the owner reference",
			secret.Name, c.Kind, c.Name)
	}
	const flux = "kustomize.toolkit.fluxcd.io/"
	if a := secret.Annotations; a[flux+"reconcile"] == "disabled" || a[flux+"ssa"] == "IfNotPresent" || a[flux+"ssa"] == "Ignore" {
		return nil // Flux no longer applies it
	}
	for _, e := range secret.ManagedFields {
		if e.Operation == metav1.ManagedFieldsOperationApply && e.FieldsV1 != nil &&
			strings.Contains(e.FieldsV1.GetRawString(), `"f:`+corev1.BasicAuthPasswordKey+`"`) {
			return handler.Refuse(opsv1alpha1.ReasonSecretFixed, "%s applies the password of Secret %q and would restore the previous one. "+
				"With Flux, annotate the Secret in Git with kustomize.toolkit.fluxcd.io/ssa: IfNotPresent; otherwise create it with kubectl create",
				e.Manager, secret.Name)
		}
	}
	return nil
}

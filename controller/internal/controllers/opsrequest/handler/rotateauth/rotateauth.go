// Package rotateauth is the operation that gives etcd's root another password: first in etcd, then in the Secret. The other way round, whoever reads the Secret would be locked
// out where nobody goes on from there.
package rotateauth

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// The right to write the Secret is not the chart's: whoever wants this grants it, for that one Secret.
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get

// Operation changes the password once for all members. The next one lies in the Secret before etcd learns of it, so it is never lost, and whoever comes after a crash finds out by
// logging in how far it came.
var Operation = handler.Handler{
	Did:      "take the password that is in the Secret now",
	Harmless: true,
	HalfDone: "If the Secret has a key " + keyNext + ", etcd may have that password already: another RotateAuth finishes the change",
	Admit:    admit,
	Current:  func(_ *handler.Context, m *handler.Member) bool { return m.Done },
	Awaits: func(w *handler.Context, _ *handler.Member) string {
		if speaker(w) == nil {
			return "etcd has no quorum, and changes no password without one"
		}
		return ""
	},
	InPlace: func(ctx context.Context, w *handler.Context, _ *handler.Member) error { return rotate(ctx, w) },
}

const (
	// root is the one user that the operator makes, whatever name stands in the Secret.
	root = "root"
	// keyNext holds the next password until it has taken the place of the present one.
	keyNext = "next-password"
	// keyFormer and a time hold one that counted until then: a Backup from before comes back with it.
	keyFormer = "password-until-"
	timestamp = "20060102T150405Z"
)

// speaker is a member that can change the password.
func speaker(w *handler.Context) *handler.Member {
	for _, m := range w.Members {
		// Halfway through a rotation, the password in the Secret is not accepted for a status call. A ready member has quorum.
		if m.Answer.HasLeader && w.Trouble(m) == "" || m.Answer.Unauthorized && m.Ready() {
			return m
		}
	}
	return nil
}

func rotate(ctx context.Context, w *handler.Context) error {
	secret, err := read(ctx, w)
	if err != nil {
		return err
	}
	next := string(secret.Data[keyNext])
	if next == "" && secret.Annotations[opsv1alpha1.AnnotationRotatedBy] == string(w.Request.UID) {
		for _, m := range w.Members { // etcd has one password for all
			m.Done = true
		}
		return nil
	}
	if next == "" {
		chosen, err := choose(ctx, w)
		if err != nil {
			return err
		}
		return write(ctx, w, secret, func() { secret.Data[keyNext] = chosen })
	}
	if err := login(ctx, w, next, nil); errors.Is(err, etcd.ErrLoginRefused) {
		err = change(ctx, w, secret, next)
		if err == nil {
			err = login(ctx, w, next, nil)
		}
		if err != nil {
			return err
		}
	} else if err != nil {
		return err
	}
	// In the same pass: until then, whoever reads the Secret is refused.
	return write(ctx, w, secret, func() {
		if former := secret.Data[corev1.BasicAuthPasswordKey]; len(former) > 0 {
			secret.Data[keyFormer+w.Now.UTC().Format(timestamp)] = former
		}
		secret.Data[corev1.BasicAuthPasswordKey] = []byte(next)
		delete(secret.Data, keyNext)
		if secret.Annotations == nil {
			secret.Annotations = map[string]string{}
		}
		secret.Annotations[opsv1alpha1.AnnotationRotatedBy] = string(w.Request.UID)
	})
}

// change logs in with the present password. Where somebody has put a wrong one into the Secret, the operator's certificate may still be root's.
func change(ctx context.Context, w *handler.Context, secret *corev1.Secret, next string) error {
	to := func(ctx context.Context, p etcd.Passwords) error { return p.Change(ctx, root, next) }
	err := login(ctx, w, string(secret.Data[corev1.BasicAuthPasswordKey]), to)
	if errors.Is(err, etcd.ErrLoginRefused) {
		err = login(ctx, w, "", to)
	}
	if errors.Is(err, etcd.ErrLoginRefused) {
		return fault.Terminalf(opsv1alpha1.ReasonPasswordUnknown, "etcd refuses root with the password in Secret %q, and the client certificate of spec.tls.client.operatorClientSecretRef is not root's: "+
			"write the password that etcd has under %s there, and create another request", secret.Name, corev1.BasicAuthPasswordKey)
	}
	return err
}

// login does something as root: with a password, or, without one, by the client certificate.
func login(ctx context.Context, w *handler.Context, password string, do func(context.Context, etcd.Passwords) error) error {
	config, err := w.Ask.TLS(ctx, w.Whole)
	if err != nil {
		return err
	}
	by := speaker(w)
	if by == nil {
		return fault.Waitingf(opsv1alpha1.ReasonWaitingForQuorum, "etcd has no quorum, and changes no password without one")
	}
	target := members.MemberTarget(by.Host(), config)
	if password != "" {
		target.User, target.Password = root, password
	}
	ctx, cancel := context.WithTimeout(ctx, etcd.PasswordTimeout)
	defer cancel()
	p, err := w.Dialer.DialPasswords(ctx, target)
	if err != nil {
		return err
	}
	if do != nil {
		err = do(ctx, p)
	}
	return errors.Join(err, p.Close())
}

func read(ctx context.Context, w *handler.Context) (*corev1.Secret, error) {
	secret := &corev1.Secret{}
	name := w.Cluster.Spec.Auth.RootCredentialsSecretRef.Name
	if err := w.Reader.Get(ctx, client.ObjectKey{Namespace: w.Request.Namespace, Name: name}, secret); err != nil {
		return nil, fmt.Errorf("spec.auth.rootCredentialsSecretRef: read Secret %q: %w", name, err)
	}
	if secret.Data == nil {
		secret.Data = map[string][]byte{}
	}
	return secret, nil
}

// write changes exactly the Secret that was read.
func write(ctx context.Context, w *handler.Context, secret *corev1.Secret, edit func()) error {
	before := secret.DeepCopy()
	edit()
	err := w.Client.Patch(ctx, secret, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), client.FieldOwner("cozy-etcd-ops"))
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonSecretFixed, fmt.Sprintf("write a password into Secret %q", secret.Name))
}

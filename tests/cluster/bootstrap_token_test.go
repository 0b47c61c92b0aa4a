package cluster

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// TestBootstrapToken restores a control plane that was recreated with a new bootstrap token. New machines must still be
// able to join with that token. An ordinary restore must revoke a token that is newer than its Backup.
func TestBootstrapToken(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	tn := c.install(t, map[string]any{"replicas": 1})
	plane := tn.startControlPlane()
	oldSchema := plane.schema()
	backup := tn.backUpThenChange(plane)
	options := map[string]any{"controlPlane": controlPlaneName, "safetySnapshot": false}

	t.Log("an ordinary restore")
	revoked := plane.createBootstrapToken()
	tn.mustSucceed(tn.restore(backup, options))
	tn.checkData(plane, true)
	eventually(t, "the token to be refused", func(ctx context.Context) error {
		err := plane.authenticate(ctx, revoked)
		return unless(apierrors.IsUnauthorized(err), "the request returned %v", err)
	})

	t.Log("a restore into the recreated control plane")
	tn.removeControlPlane()
	eventually(t, "the old API server to stop", func(ctx context.Context) error {
		pods, err := tn.pods(ctx, apiServerLabels)
		if err != nil {
			return err
		}
		return unless(len(pods) == 0, "its Pod exists")
	})
	plane = tn.startControlPlane()
	if plane.schema() != oldSchema {
		options["fromPrefix"] = oldSchema
	}
	token := plane.createBootstrapToken()
	require.Empty(t, plane.get("changed"))
	tn.mustSucceed(tn.restore(backup, options))
	tn.checkData(plane, true)
	plane.awaitAuthenticated(token)

	t.Log("the same restore after the member's Pod has ended")
	plane.put("changed", "after")
	endPods(&cell{tenant: tn})
	tn.mustSucceed(tn.restore(backup, options))
	tn.checkData(plane, true)
	plane.awaitAuthenticated(token)
}

// createBootstrapToken returns a new token, once the API server accepts it.
func (p controlPlane) createBootstrapToken() string {
	p.t.Helper()
	id := rand.String(6)
	password := rand.String(16)
	secret := &corev1.Secret{
		Name: "bootstrap-token-" + id,
		Type: corev1.SecretTypeBootstrapToken,
		StringData: map[string]string{
			"token-id":                       id,
			"token-secret":                   password,
			"usage-bootstrap-authentication": "true",
		},
	}
	p.do("the token to be created", func(ctx context.Context, clients kubernetes.Interface) error {
		_, err := clients.CoreV1().Secrets(metav1.NamespaceSystem).Create(ctx, secret, metav1.CreateOptions{})
		return client.IgnoreAlreadyExists(err)
	})

	token := id + "." + password
	p.awaitAuthenticated(token)
	return token
}

func (p controlPlane) awaitAuthenticated(token string) {
	p.t.Helper()
	eventually(p.t, "the token to be accepted", func(ctx context.Context) error { return p.authenticate(ctx, token) })
}

// authenticate sends a request whose only credential is a token. Anonymous users may not make that request.
func (p controlPlane) authenticate(ctx context.Context, token string) error {
	admin, err := p.restConfig(ctx)
	if err != nil {
		return err
	}
	config := rest.AnonymousClientConfig(admin)
	config.BearerToken = token
	clients, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}

	reviews := clients.AuthenticationV1().SelfSubjectReviews()
	_, err = reviews.Create(ctx, &authenticationv1.SelfSubjectReview{}, metav1.CreateOptions{})
	return err
}

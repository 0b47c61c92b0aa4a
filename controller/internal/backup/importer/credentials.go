package importer

import (
	"bytes"
	"context"
	"fmt"
	"os"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// sessionTokenVariable is the environment variable with the session token of temporary credentials.
const sessionTokenVariable = "AWS_SESSION_TOKEN" //nolint:gosec // the name of a variable

// Credentials are S3 credentials, as the data of a Secret.
type Credentials struct {
	Data map[string][]byte
	// SessionToken is set only for temporary credentials from the environment.
	SessionToken string
	// From names their origin in messages.
	From string
}

// EnvironmentCredentials reads AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN.
func EnvironmentCredentials() (Credentials, error) {
	data := map[string][]byte{
		etcdv1alpha2.AccessKeyIDKey:     []byte(os.Getenv(etcdv1alpha2.AccessKeyIDKey)),
		etcdv1alpha2.SecretAccessKeyKey: []byte(os.Getenv(etcdv1alpha2.SecretAccessKeyKey)),
	}
	token := os.Getenv(sessionTokenVariable)
	if variable, problem := environmentProblem(data, token); problem != "" {
		return Credentials{}, fmt.Errorf("environment variable %s %s", variable, problem)
	}
	return Credentials{Data: data, SessionToken: token, From: "the environment"}, nil
}

// environmentProblem returns the first invalid variable and its problem. The problem is empty if all are valid.
//
// The etcd operator sends no session token, so the credentials in a Secret must be long-lived. The credentials in the
// environment may be temporary, because the operator never gets them.
func environmentProblem(data map[string][]byte, token string) (variable, problem string) {
	if !backupstrategy.IsTemporaryKeyID(data[etcdv1alpha2.AccessKeyIDKey]) {
		return backupstrategy.CredentialsProblem(data)
	}
	if problem := backupstrategy.CredentialProblem([]byte(token)); problem != "" {
		return sessionTokenVariable, problem
	}
	return etcdv1alpha2.SecretAccessKeyKey, backupstrategy.CredentialProblem(data[etcdv1alpha2.SecretAccessKeyKey])
}

// SecretCredentials reads the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY of a Secret, and no others.
func SecretCredentials(ctx context.Context, r client.Reader, name client.ObjectKey) (Credentials, error) {
	secret := &corev1.Secret{}
	if err := r.Get(ctx, name, secret); err != nil {
		return Credentials{}, fmt.Errorf("read the S3 credentials in Secret %s: %w", name, err)
	}

	data := map[string][]byte{
		etcdv1alpha2.AccessKeyIDKey:     secret.Data[etcdv1alpha2.AccessKeyIDKey],
		etcdv1alpha2.SecretAccessKeyKey: secret.Data[etcdv1alpha2.SecretAccessKeyKey],
	}
	if key, problem := backupstrategy.CredentialsProblem(data); problem != "" {
		return Credentials{}, fmt.Errorf("key %s of Secret %s %s", key, name, problem)
	}
	return Credentials{Data: data, From: "Secret " + name.String()}, nil
}

// CheckShareable returns an error if the credentials are those of the mirror or the private store. Those must never be
// written into a tenant's namespace.
func (inv *Inventory) CheckShareable(creds Credentials) error {
	if inv.Private != nil && inv.Private.HasKey(creds) {
		return fmt.Errorf("the S3 credentials in %s are those of the private store, "+
			"and must not be copied into a tenant's namespace", creds.From)
	}
	if inv.Mirror == nil {
		return nil
	}
	secretKey := creds.Data[etcdv1alpha2.SecretAccessKeyKey]
	mirrorSecretKey := inv.Mirror.credentials.Data[etcdv1alpha2.SecretAccessKeyKey]
	if !bytes.Equal(secretKey, mirrorSecretKey) {
		return nil
	}
	return fmt.Errorf("the S3 credentials in %s are those of BackupMirror %q, "+
		"and must not be copied into a tenant's namespace: "+
		"give those of the class's store, which must be different ones", creds.From, inv.Mirror.Name)
}

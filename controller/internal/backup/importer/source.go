package importer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
)

// Source holds the flags that say where snapshots are, and how to read them.
type Source struct {
	// Class is the BackupClass that the Backups get. Without a Mirror, its bucket is searched.
	Class, Mirror string
	// ControllerNamespace holds the Secrets of BackupMirrors.
	ControllerNamespace string
	// Identities and PrivateKeys are the parsed and the original content of the identity file. Load sets them.
	Identities  []age.Identity
	PrivateKeys []byte

	endpoint, identity, caBundle string
	roots                        *x509.CertPool
}

// Register defines the flags.
func (s *Source) Register(fs *flag.FlagSet) {
	fs.StringVar(&s.Class, "class", "", "`name` of the BackupClass whose bucket is searched; with --mirror, restores are staged there")
	fs.StringVar(&s.Mirror, "mirror", "", "`name` of the BackupMirror to search instead of the class's bucket; needs --identity")
	fs.StringVar(&s.identity, "identity", "", "age private key `file`; decrypts a mirror, and the keys of control planes")
	fs.StringVar(&s.endpoint, "endpoint", "", "S3 endpoint `URL` to use instead of the strategy's or the mirror's, such as a port-forward")
	fs.StringVar(&s.caBundle, "ca-bundle", "", "PEM `file` with the CAs of the class's store, beside the system's (default $AWS_CA_BUNDLE)")
	fs.StringVar(&s.ControllerNamespace, "controller-namespace", "cozy-etcd-system",
		"`namespace` of the controller, which holds the Secrets of BackupMirrors")
}

// Load reads the files that the flags name. Each is read once, so it can be a pipe.
func (s *Source) Load() (err error) {
	if s.roots, err = storeca.ReadRoots(cmp.Or(s.caBundle, os.Getenv("AWS_CA_BUNDLE"))); err != nil {
		return fmt.Errorf("--ca-bundle or AWS_CA_BUNDLE: %w", err)
	}
	switch {
	case s.identity == "" && s.Mirror != "":
		return errors.New("--identity is empty, but a mirror is encrypted: set it to the file with the private key of one of its recipients")
	case s.identity == "":
		return nil
	}
	if s.PrivateKeys, err = os.ReadFile(s.identity); err != nil {
		if strings.Contains(s.identity, "AGE-SECRET-KEY-") {
			return errors.New("--identity is a private key: give the name of the file that holds it")
		}
		return fmt.Errorf("--identity: %w", err)
	}
	if s.Identities, err = sealing.Identities(bytes.NewReader(s.PrivateKeys)); err != nil {
		return fmt.Errorf("--identity %s: %w", s.identity, err)
	}
	return nil
}

// Open returns the inventory of a namespace, or of all. The credentials are those of the class's bucket; a mirror has its own.
func (s *Source) Open(ctx context.Context, c client.Reader, namespace string, keys Credentials) (*Inventory, error) {
	destinations, err := LoadDestinations(ctx, c, s.Class)
	if err != nil {
		return nil, err
	}
	v := &Inventory{Destinations: destinations, Namespace: namespace}
	if s.Mirror != "" {
		v.Mirror, err = s.openMirror(ctx, c)
		return v, err
	}
	d, err := destinations.Bucket(namespace)
	if err != nil {
		return nil, err
	}
	v.Bucket = s.Store(d, s.endpoint, keys)
	return v, nil
}

func (s *Source) openMirror(ctx context.Context, c client.Reader) (*Mirror, error) {
	object := &mirrorv1alpha1.BackupMirror{}
	if err := c.Get(ctx, client.ObjectKey{Name: s.Mirror}, object); err != nil {
		return nil, fmt.Errorf("BackupMirror %q defines where the copies are stored: apply it first, with its credentials: %w", s.Mirror, err)
	}
	object.Spec.Destination.S3.Endpoint = cmp.Or(s.endpoint, object.Spec.Destination.S3.Endpoint)
	opened, err := offsite.Opener{Reader: c, Namespace: s.ControllerNamespace}.OpenObject(ctx, object)
	if err != nil {
		return nil, err
	}
	keys, err := SecretCredentials(ctx, c, client.ObjectKey{Namespace: s.ControllerNamespace, Name: opened.Destination.CredentialsSecretName})
	return &Mirror{Mirror: opened, Identities: s.Identities, credentials: keys}, err
}

// Store opens the bucket of a class's destination. An empty endpoint means the destination's.
func (s *Source) Store(d backupstrategy.Destination, endpoint string, keys Credentials) *s3.Store {
	config := location.StoreConfig(d, keys.Data, keys.From)
	config.Endpoint, config.Roots, config.TrustAdvice = cmp.Or(endpoint, d.Endpoint), s.roots, "pass its CA with --ca-bundle"
	return s3.New(config)
}

// Explain suggests --endpoint if the store cannot be reached: a strategy often names a Service that resolves only inside the cluster.
func (s *Source) Explain(err error) error {
	if s.endpoint != "" || !errors.Is(err, store.ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w. Nothing was imported. If the endpoint is reachable only inside the cluster, "+
		"forward a port to it and pass --endpoint http://127.0.0.1:PORT", err)
}

// Credentials are S3 credentials, as the data of a Secret.
type Credentials struct {
	Data map[string][]byte
	// From names their origin in messages.
	From string
}

func credentialsFrom(from string, value func(key string) []byte) (c Credentials, key, problem string) {
	data := map[string][]byte{}
	for _, name := range []string{etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey} {
		data[name] = value(name)
	}
	if key, problem = backupstrategy.CredentialsProblem(data); problem != "" {
		return Credentials{}, key, problem
	}
	return Credentials{Data: data, From: from}, "", ""
}

// EnvironmentCredentials reads AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
func EnvironmentCredentials() (Credentials, error) {
	c, name, problem := credentialsFrom("the environment", func(key string) []byte { return []byte(os.Getenv(key)) })
	if problem != "" {
		return c, fmt.Errorf("environment variable %s %s", name, problem)
	}
	return c, nil
}

// SecretCredentials reads the same two keys from a Secret.
func SecretCredentials(ctx context.Context, r client.Reader, name client.ObjectKey) (Credentials, error) {
	secret := &corev1.Secret{}
	if err := r.Get(ctx, name, secret); err != nil {
		return Credentials{}, fmt.Errorf("read the S3 credentials in Secret %s: %w", name, err)
	}
	c, key, problem := credentialsFrom("Secret "+name.String(), func(key string) []byte { return secret.Data[key] })
	if problem != "" {
		return c, fmt.Errorf("key %s of Secret %s %s", key, name, problem)
	}
	return c, nil
}

// CheckShareable returns an error for the mirror's credentials, which must never be written into a tenant's namespace.
func (v *Inventory) CheckShareable(keys Credentials) error {
	const key = etcdv1alpha2.SecretAccessKeyKey
	if v.Mirror == nil || !bytes.Equal(keys.Data[key], v.Mirror.credentials.Data[key]) {
		return nil
	}
	return fmt.Errorf("the S3 credentials in %s are those of BackupMirror %q, and must not be copied into a tenant's namespace: "+
		"give those of the class's store, which must be different ones", keys.From, v.Mirror.Name)
}

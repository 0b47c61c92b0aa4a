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
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

const trustAdvice = "pass its CA with --ca-bundle"

// Source holds the flags that say where snapshots are, and how to read them.
type Source struct {
	// Class is the BackupClass that the Backups get. Without a Mirror, its bucket is searched.
	Class string
	// Mirror names the BackupMirror to search, if any.
	Mirror string
	// ControllerNamespace holds the Secrets of BackupMirrors and private stores.
	ControllerNamespace string
	// Identities are the private keys in the identity file. Load sets them.
	Identities []age.Identity
	// PrivateKeys is the original content of that file. Load sets it.
	PrivateKeys []byte

	endpoint     string
	identityFile string
	caBundleFile string
	// roots verify the certificate of a class's store. Load sets them.
	roots *x509.CertPool
}

// Register defines the flags.
func (s *Source) Register(fs *flag.FlagSet) {
	fs.StringVar(&s.Class, "class", "",
		"`name` of the BackupClass whose bucket is searched; with --mirror, restores are staged there")
	fs.StringVar(&s.Mirror, "mirror", "",
		"`name` of the BackupMirror to search instead of the class's bucket; needs --identity")
	fs.StringVar(&s.identityFile, "identity", "",
		"age private key `file`; decrypts a mirror, and the keys of control planes")
	fs.StringVar(&s.endpoint, "endpoint", "",
		"S3 endpoint `URL` to use instead of the strategy's or the mirror's, such as a port-forward")
	fs.StringVar(&s.caBundleFile, "ca-bundle", "",
		"PEM `file` with the CAs of the class's store, beside the system's (default $AWS_CA_BUNDLE)")
	fs.StringVar(&s.ControllerNamespace, "controller-namespace", "cozy-etcd-system",
		"`namespace` of the controller, which holds the Secrets of BackupMirrors and private stores")
}

// Load reads the files that the flags name. Each file is read once, so it can be a pipe.
func (s *Source) Load() error {
	var err error
	s.roots, err = storeca.ReadRoots(cmp.Or(s.caBundleFile, os.Getenv("AWS_CA_BUNDLE")))
	if err != nil {
		return fmt.Errorf("--ca-bundle or AWS_CA_BUNDLE: %w", err)
	}

	if s.identityFile != "" {
		return s.loadIdentities()
	}
	if s.Mirror != "" {
		return errors.New("--identity is empty, but a mirror is encrypted: " +
			"set it to the file with the private key of one of its recipients")
	}
	return nil
}

func (s *Source) loadIdentities() error {
	var err error
	s.PrivateKeys, err = os.ReadFile(s.identityFile)
	if err != nil {
		// The error quotes the file name, so it must not be printed if the user has passed the key itself.
		if strings.Contains(s.identityFile, "AGE-SECRET-KEY-") {
			return errors.New("--identity is a private key: give the name of the file that holds it")
		}
		return fmt.Errorf("--identity: %w", err)
	}

	s.Identities, err = sealing.Identities(bytes.NewReader(s.PrivateKeys))
	if err != nil {
		return fmt.Errorf("--identity %s: %w", s.identityFile, err)
	}
	return nil
}

// Open returns the inventory of a namespace, or of all namespaces if the namespace is empty. A mirror and a private
// store are read with their own Secrets. Open calls bucketCredentials only for any other bucket.
func (s *Source) Open(
	ctx context.Context, c client.Reader, namespace string, bucketCredentials func() (Credentials, error),
) (*Inventory, error) {
	destinations, err := LoadDestinations(ctx, c, s.Class)
	if err != nil {
		return nil, err
	}
	inventory := &Inventory{Destinations: destinations, Namespace: namespace}

	if s.Mirror != "" {
		inventory.Mirror, err = s.openMirror(ctx, c)
		return inventory, err
	}

	destination, err := destinations.Bucket(namespace)
	if err != nil {
		return nil, err
	}
	if destination.Private {
		inventory.Private, err = s.OpenPrivate(ctx, c, destination, s.endpoint)
		inventory.Bucket = inventory.Private
		return inventory, err
	}
	creds, err := bucketCredentials()
	if err != nil {
		return nil, err
	}
	inventory.Bucket = s.Store(destination, s.endpoint, creds)
	return inventory, nil
}

func (s *Source) openMirror(ctx context.Context, c client.Reader) (*Mirror, error) {
	object := &mirrorv1alpha1.BackupMirror{}
	if err := c.Get(ctx, client.ObjectKey{Name: s.Mirror}, object); err != nil {
		return nil, fmt.Errorf("BackupMirror %q defines where the copies are stored: "+
			"apply it first, with its credentials: %w", s.Mirror, err)
	}
	if s.endpoint != "" {
		object.Spec.Destination.S3.Endpoint = s.endpoint
	}

	opener := mirroring.Opener{Reader: deps.Uncached{Reader: c}, Namespace: s.ControllerNamespace}
	opened, err := opener.OpenObject(ctx, object)
	if err != nil {
		return nil, err
	}

	secret := client.ObjectKey{Namespace: s.ControllerNamespace, Name: opened.Destination.CredentialsSecretName}
	creds, err := SecretCredentials(ctx, c, secret)
	return &Mirror{Mirror: opened, Identities: s.Identities, credentials: creds}, err
}

// ClassEndpoint returns the value of --endpoint, unless that is a mirror's address.
func (s *Source) ClassEndpoint() string {
	if s.Mirror != "" {
		return ""
	}
	return s.endpoint
}

// Store opens the bucket of a class's destination. If endpoint is empty, the destination's own endpoint is used.
func (s *Source) Store(destination backupstrategy.Destination, endpoint string, creds Credentials) *s3.Store {
	config := location.StoreConfig(destination, creds.Data, creds.From)
	config.Endpoint = cmp.Or(endpoint, destination.Endpoint)
	config.SessionToken = creds.SessionToken
	config.RequireRoots(s.roots)
	config.TrustAdvice = trustAdvice
	return s3.New(config)
}

// Explain suggests --endpoint if the store cannot be reached, because a strategy often names a Service that resolves
// only inside the cluster. It returns any other error, and nil, unchanged.
func (s *Source) Explain(err error) error {
	if s.endpoint != "" || !errors.Is(err, store.ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w. Nothing was imported. If the endpoint is reachable only inside the cluster, "+
		"forward a port to it and pass --endpoint http://127.0.0.1:PORT", err)
}

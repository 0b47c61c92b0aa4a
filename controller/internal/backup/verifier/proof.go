// Package verifier reads a Backup's object before a restore relies on it, and makes the copy that the restored cluster starts from. It is what stands between
// the reconciler of RestoreJobs and object store, scratch folder and etcdutl.
package verifier

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// rootUser is the one that etcd demands before auth can be turned on, and that the operator makes.
const rootUser = "root"

// Prover does the work in a scratch folder, whose slots bound how many artifacts are unpacked at a time.
type Prover struct {
	Reader  client.Reader // uncached: Secrets are read by their names, one at a time
	Scratch *artifact.Scratch
	Tools   artifact.Tools
	// Credentials brings the platform's own to the namespace of a restore, which the first member reads as well; nil does not.
	Credentials *credentials.Copier
}

// Login is how the operator will log in; the zero Login checks nothing.
type Login struct {
	// SecretName has the password of its user.
	SecretName string
	// CertificateSecretName has its client certificate; empty where it has none.
	CertificateSecretName string
	// OwnCertificate tells that the operator asks cert-manager for one itself. Nothing is known of it here.
	OwnCertificate bool
}

// Prove fetches the object and checks every byte of it: size and sha256 against the record, etcd's own sha256, and each page and entry of the database. With
// auth on it also checks that the login's password is the one of that time. Room for the preparation is asked for here too, as a lack of it must show early.
func (p *Prover) Prove(ctx context.Context, namespace string, source location.Source, login Login) (Verified, error) {
	proven, _, err := p.Examine(ctx, namespace, source, login, nil)
	return proven, err
}

// Examine proves the object as Prove does, and tells all facts of it. Unless live is nil, they include the difference to that list of live keys.
func (p *Prover) Examine(ctx context.Context, namespace string, source location.Source, login Login, live iter.Seq2[[]byte, error]) (Verified, artifact.Facts, error) {
	file, w, err := p.fetch(ctx, namespace, source)
	if err != nil {
		return Verified{}, artifact.Facts{}, err
	}
	defer func() { _ = w.Close() }()
	if err := w.Need(artifact.PrepareNeed(file.Sums.Size)); err != nil {
		return Verified{}, artifact.Facts{}, err
	}
	facts, err := artifact.Inspect(ctx, file.Path, artifact.Options{DatabaseBytes: file.Sums.DatabaseSize(), Compare: live})
	if err != nil {
		return Verified{}, artifact.Facts{}, fmt.Errorf("%s: %w", source.Key, err)
	}
	if err := p.checkLogin(ctx, namespace, facts.Auth, login); err != nil {
		return Verified{}, artifact.Facts{}, err
	}
	return proofOf(file, facts), facts, nil
}

func proofOf(file artifact.File, facts artifact.Facts) Verified {
	return Verified{
		SizeBytes: file.Sums.Size, Checksum: file.Sums.Checksum(), DatabaseBytes: facts.DatabaseBytes, InUseBytes: facts.InUseBytes, Minor: facts.Minor(),
		Revision: facts.Revision, Revisions: facts.Revisions, Keys: facts.Keys.Keys, AuthEnabled: facts.Auth.Enabled,
		CorruptMember: corruptMember(facts.Alarms),
	}
}

func corruptMember(alarms []artifact.Alarm) string {
	for _, a := range alarms {
		if a.Type == artifact.AlarmCorrupt {
			return a.MemberID
		}
	}
	return ""
}

// Prepare makes the planned copy of a proven object and stores it. The object is fetched again: it must still be the one that was proven, by its sha256.
func (p *Prover) Prepare(ctx context.Context, namespace, owner string, source location.Source, proven Verified, plan Prepared) (Prepared, error) {
	source.SizeBytes, source.Checksum = proven.SizeBytes, proven.Checksum
	file, w, err := p.fetch(ctx, namespace, source)
	if err != nil {
		return plan, err
	}
	defer func() { _ = w.Close() }()
	facts := artifact.Facts{
		DatabaseBytes: proven.DatabaseBytes, InUseBytes: proven.InUseBytes, Revision: proven.Revision, Revisions: proven.Revisions,
	}
	prepared, err := artifact.Prepare(ctx, file, facts, artifact.PrepareOptions{Workspace: w, Tools: p.Tools, Bump: plan.Bump, Minor: proven.Minor})
	if err != nil {
		return plan, err
	}
	to, err := p.store(ctx, namespace, source)
	if err != nil {
		return plan, err
	}
	// The copy is all that the upload needs, so that a slow store keeps nobody from unpacking.
	if err := os.Remove(file.Path); err != nil {
		return plan, fmt.Errorf("make room for others: %w", err)
	}
	w.Keep()
	if err := artifact.Upload(ctx, to, plan.Key, owner, prepared); err != nil {
		return plan, err
	}
	plan.Revision, plan.SizeBytes, plan.Checksum, plan.Etcdutl = prepared.Revision, prepared.SizeBytes, prepared.Checksum, prepared.Etcdutl
	return plan, nil
}

// Confirm looks whether a prepared copy is still there, with the credentials that the cluster's first member is going to use.
func (p *Prover) Confirm(ctx context.Context, namespace string, source location.Source, prepared Prepared) error {
	from, err := p.store(ctx, namespace, source)
	if err != nil {
		return err
	}
	info, err := from.Head(ctx, prepared.Key)
	if err != nil {
		return err
	}
	if prepared.SizeBytes > 0 && info.Size != prepared.SizeBytes { // a Backup written manually may record no size
		return store.Failed("HEAD "+prepared.Key, store.ErrChanged, fmt.Sprintf("%d bytes are there of the %d that were stored", info.Size, prepared.SizeBytes))
	}
	return nil
}

// Describe puts a text beside the source's object, under its key with a suffix. One that is there stays: it was written when the snapshot was taken, and after an import into another Kubernetes cluster nobody
// knows as much any more.
func (p *Prover) Describe(ctx context.Context, namespace string, source location.Source, suffix string, text []byte) error {
	to, err := p.store(ctx, namespace, source)
	if err != nil {
		return err
	}
	if _, err := to.Head(ctx, source.Key+suffix); !errors.Is(err, store.ErrNotFound) {
		return err
	}
	return to.Put(ctx, source.Key+suffix, store.Content{Body: bytes.NewReader(text), Size: int64(len(text))})
}

// Exists reports whether the store has an object whose key is that of the source plus the suffix.
func (p *Prover) Exists(ctx context.Context, namespace string, source location.Source, suffix string) (bool, error) {
	from, err := p.store(ctx, namespace, source)
	if err != nil {
		return false, err
	}
	if _, err = from.Head(ctx, source.Key+suffix); errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// Takes tells whether the store would take an object at the source's key, which must not exist.
func (p *Prover) Takes(ctx context.Context, namespace string, source location.Source) error {
	to, err := p.store(ctx, namespace, source)
	if err != nil {
		return err
	}
	return to.Takes(ctx, source.Key)
}

// Discard removes a prepared copy, with the versions that the bucket keeps of it. It refuses any key that is not one of the owner's.
func (p *Prover) Discard(ctx context.Context, namespace, owner string, source location.Source, key string) error {
	if uid, ok := artifact.PreparedFor(key); !ok || uid != owner {
		return fmt.Errorf("%s is no copy that RestoreJob %s has prepared", key, owner)
	}
	from, err := p.store(ctx, namespace, source)
	if err != nil {
		return err
	}
	return store.Purge(ctx, from, key)
}

func (p *Prover) fetch(ctx context.Context, namespace string, source location.Source) (artifact.File, *artifact.Workspace, error) {
	if err := p.Credentials.Refresh(ctx, namespace, backupstrategy.Destination{
		Endpoint: source.Endpoint, Region: source.Region, ForcePathStyle: source.ForcePathStyle, CredentialsSecretName: source.CredentialsSecretName,
	}); err != nil {
		return artifact.File{}, nil, err
	}
	from, err := p.store(ctx, namespace, source)
	if err != nil {
		return artifact.File{}, nil, err
	}
	need := source.SizeBytes
	if need > 0 {
		// What has no room to be prepared is not worth fetching.
		need += artifact.PrepareNeed(need)
	}
	w, err := p.Scratch.Open(ctx, need)
	if err != nil {
		return artifact.File{}, nil, err
	}
	file, err := artifact.Fetch(ctx, from, source.Key, artifact.Record{SizeBytes: source.SizeBytes, Checksum: source.Checksum}, w)
	if err != nil {
		return artifact.File{}, nil, errors.Join(err, w.Close())
	}
	return file, w, nil
}

func (p *Prover) store(ctx context.Context, namespace string, source location.Source) (*s3.Store, error) {
	secret, err := p.secret(ctx, namespace, source.CredentialsSecretName, "create it again: all that reads or removes backups needs it, and so does the first member of a restored cluster")
	if err != nil {
		return nil, err
	}
	if key, problem := backupstrategy.CredentialsProblem(secret.Data); problem != "" {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid, "Secret %q with the S3 credentials: key %s %s", secret.Name, key, problem)
	}
	return s3.New(s3.Config{
		Endpoint: source.Endpoint, Bucket: source.Bucket, Region: source.Region, ForcePathStyle: source.ForcePathStyle,
		AccessKeyID: string(secret.Data[etcdv1alpha2.AccessKeyIDKey]), SecretAccessKey: string(secret.Data[etcdv1alpha2.SecretAccessKeyKey]),
		CredentialsFrom: fmt.Sprintf("Secret %q", secret.Name),
	}), nil
}

func (p *Prover) secret(ctx context.Context, namespace, name, advice string) (*corev1.Secret, error) {
	secret := &corev1.Secret{}
	err := p.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, secret)
	if apierrors.IsNotFound(err) {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid, "Secret %q is not in this namespace: %s", name, advice)
	}
	if err != nil {
		return nil, fmt.Errorf("read Secret %q: %w", name, err)
	}
	return secret, nil
}

// checkLogin compares the password of the cluster's login with the snapshot's, whose users come back with it.
func (p *Prover) checkLogin(ctx context.Context, namespace string, auth artifact.Auth, login Login) error {
	if login.SecretName == "" || !auth.Enabled {
		return nil
	}
	if err := p.CheckCertificate(ctx, namespace, login); err != nil {
		return err
	}
	secret, err := p.secret(ctx, namespace, login.SecretName, "create it with the password that etcd's root had when the snapshot was taken, as spec.auth of the EtcdCluster names it")
	if err != nil {
		return err
	}
	user := string(secret.Data[corev1.BasicAuthUsernameKey])
	if user == "" {
		user = rootUser
	}
	return auth.CheckPassword(user, string(secret.Data[corev1.BasicAuthPasswordKey]))
}

// CheckCertificate sees that the operator gets into a restored cluster at all: it presents no password before it has discovered it, and etcd takes the common name of
// a client certificate for the user. Without either it would give the cluster up, and the way back with it.
func (p *Prover) CheckCertificate(ctx context.Context, namespace string, login Login) error {
	if login.OwnCertificate {
		return nil
	}
	const advice = "the snapshot has auth on, and the operator finds a restored cluster only by a client certificate with the common name root"
	if login.CertificateSecretName == "" {
		return fault.Terminalf(backupsv1alpha1.ReasonAuthMismatch, "%s: spec.tls.client.operatorClientSecretRef names none", advice)
	}
	secret := &corev1.Secret{}
	if err := p.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: login.CertificateSecretName}, secret); err != nil {
		return fmt.Errorf("read Secret %q: %w", login.CertificateSecretName, err)
	}
	chain, err := cert.ParseCertsPEM(secret.Data[corev1.TLSCertKey])
	if err != nil {
		return fmt.Errorf("Secret %q: %s: %w", secret.Name, corev1.TLSCertKey, err)
	}
	if name := chain[0].Subject.CommonName; name != rootUser {
		return fault.Terminalf(backupsv1alpha1.ReasonAuthMismatch, "%s: that of Secret %q has %q", advice, secret.Name, name)
	}
	return nil
}

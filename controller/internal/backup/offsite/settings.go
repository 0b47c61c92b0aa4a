package offsite

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"filippo.io/age"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	defaultDailyLimit = 100
	defaultWait       = "7d"
	defaultCheck      = "7d"
	// minMaxAge keeps a wrong unit from deleting the last day's copies.
	minMaxAge = 24 * time.Hour
)

// Settings is the spec of a BackupMirror, validated and with its defaults.
type Settings struct {
	Destination backupstrategy.Destination // its credentials Secret is in the controller's namespace
	Roots       *x509.CertPool             // nil means the system roots
	Recipients  []age.Recipient
	// CABundle and RecipientKeys are the text of those two, for workers.
	CABundle      []byte
	RecipientKeys []string
	// IdentitySecret names the Secret with the private keys, which need not exist.
	IdentitySecret string
	// Retention has a MaxAge of 0 if nothing expires, and a Lock of 0 if nothing is locked.
	Retention     mirror.Retention
	LockMode      store.LockMode
	DailyLimit    int
	CheckInterval time.Duration // 0 means never
	ReadOnly      bool
}

// SettingsOf validates a BackupMirror. The error has the reason MirrorInvalid, and names each wrong field with its remedy.
func SettingsOf(m *mirrorv1alpha1.BackupMirror) (Settings, error) {
	spec := &m.Spec
	s := Settings{DailyLimit: int(ptr.Deref(spec.DailyLimit, defaultDailyLimit)), ReadOnly: spec.ReadOnly, IdentitySecret: IdentitySecret(m)}
	var problems []string
	if problem := readable.Problem(m); problem != "" {
		problems = append(problems, problem)
	}
	if _, err := SelectionOf(m); err != nil {
		problems = append(problems, err.Error())
	}
	for _, parse := range []func(*mirrorv1alpha1.BackupMirrorSpec) error{
		s.parseDestination, s.parseEncryption, s.parseRetention, s.parseCheckInterval,
	} {
		if err := parse(spec); err != nil {
			problems = append(problems, err.Error())
		}
	}
	if len(problems) > 0 {
		return Settings{}, fault.Terminalf(mirrorv1alpha1.ReasonMirrorInvalid, "BackupMirror %q: %s", m.Name, strings.Join(problems, "; "))
	}
	return s, nil
}

// IdentitySecret returns the name of the Secret, in the controller's namespace, whose key mirrorv1alpha1.IdentityKey holds private keys.
func IdentitySecret(m *mirrorv1alpha1.BackupMirror) string {
	if ref := m.Spec.Encryption.IdentitySecretRef; ref != nil {
		return ref.Name
	}
	return m.Name + "-identity"
}

// Selection is the part of a spec that says which Backups wait for a copy. It stays in effect while other fields are invalid.
type Selection struct {
	Classes              []string // empty means all
	Namespaces           labels.Selector
	PrimaryRetentionWait time.Duration
}

// SelectionOf parses which Backups a BackupMirror selects. A read-only one selects none.
func SelectionOf(m *mirrorv1alpha1.BackupMirror) (s Selection, err error) {
	if s.Namespaces, err = metav1.LabelSelectorAsSelector(cmp.Or(m.Spec.NamespaceSelector, &metav1.LabelSelector{})); err != nil {
		return Selection{}, fmt.Errorf("spec.namespaceSelector: %w", err)
	}
	if m.Spec.ReadOnly {
		s.Namespaces = labels.Nothing()
	}
	s.Classes = m.Spec.BackupClassNames
	s.PrimaryRetentionWait, err = duration("primaryRetentionWait", cmp.Or(m.Spec.PrimaryRetentionWait, defaultWait))
	return s, err
}

func (s *Settings) parseDestination(spec *mirrorv1alpha1.BackupMirrorSpec) (err error) {
	to := spec.Destination.S3
	if strings.Contains(to.Key, "{{") {
		return errors.New("spec.destination.s3.key is not a template: write a fixed prefix, to which namespace and application are added")
	}
	s.Destination, err = backupstrategy.Validate(backupstrategy.Destination{
		Endpoint: to.Endpoint, Bucket: to.Bucket, Prefix: to.Key, Region: to.Region, ForcePathStyle: to.ForcePathStyle,
		CredentialsSecretName: to.CredentialsSecretRef.Name,
	})
	if err != nil { // the message has the path of a strategy's field
		return errors.New(strings.Replace(err.Error(), "spec.template.", "spec.", 1))
	}
	if to.CABundle == "" {
		return nil
	}
	s.CABundle = []byte(to.CABundle)
	if s.Roots, err = s3.RootsWith(s.CABundle); err != nil {
		return fmt.Errorf("spec.destination.s3.caBundle: %w", err)
	}
	return nil
}

func (s *Settings) parseEncryption(spec *mirrorv1alpha1.BackupMirrorSpec) (err error) {
	for _, key := range spec.Encryption.Recipients {
		s.RecipientKeys = append(s.RecipientKeys, string(key))
	}
	if s.Recipients, err = mirror.Recipients(s.RecipientKeys); err != nil {
		return fmt.Errorf("spec.encryption.recipients: %w", err)
	}
	if problems := validation.IsDNS1123Subdomain(s.IdentitySecret); len(problems) > 0 { // not quoted: it could be the key itself
		return fmt.Errorf("spec.encryption.identitySecretRef.name is not a valid Secret name: %s", problems[0])
	}
	return nil
}

func (s *Settings) parseRetention(spec *mirrorv1alpha1.BackupMirrorSpec) (err error) {
	if r := spec.Retention; r != nil {
		if s.Retention.MaxAge, err = duration("retention.maxAge", r.MaxAge); err != nil {
			return err
		}
		if s.Retention.MaxAge < minMaxAge {
			return fmt.Errorf("spec.retention.maxAge is %q: write at least 1d, or remove spec.retention to keep all copies", r.MaxAge)
		}
	}
	lock := spec.ObjectLock
	if lock == nil {
		return nil
	}
	if s.LockMode = store.LockCompliance; lock.Mode == mirrorv1alpha1.LockGovernance {
		s.LockMode = store.LockGovernance
	}
	s.Retention.Lock, err = duration("objectLock.period", lock.Period)
	switch {
	case err != nil:
		return err
	case s.Retention.Lock < time.Minute:
		return fmt.Errorf("spec.objectLock.period is %q: write at least 1m, or remove spec.objectLock", lock.Period)
	case spec.Retention != nil && s.Retention.Lock > s.Retention.MaxAge:
		return fmt.Errorf("spec.objectLock.period is %q, longer than spec.retention.maxAge %q: a locked copy cannot be deleted, "+
			"so shorten the period or raise maxAge", lock.Period, spec.Retention.MaxAge)
	}
	return nil
}

func (s *Settings) parseCheckInterval(spec *mirrorv1alpha1.BackupMirrorSpec) (err error) {
	s.CheckInterval, err = duration("checkInterval", cmp.Or(spec.CheckInterval, defaultCheck))
	if s.CheckInterval > 0 && s.CheckInterval < time.Minute {
		return fmt.Errorf("spec.checkInterval is %q: write at least 1m, or 0 for never", spec.CheckInterval)
	}
	return err
}

func duration(field string, text mirrorv1alpha1.Duration) (time.Duration, error) {
	d, ok := spelling.Duration(string(text))
	if !ok {
		return 0, fmt.Errorf("spec.%s is %q: write a duration such as 12h or 30d", field, text)
	}
	return d, nil
}

package mirroring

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

// These are the defaults of a BackupMirror's spec.
const (
	defaultDailyLimit           = 100
	defaultPrimaryRetentionWait = "7d"
	defaultCheckInterval        = "7d"
)

// These are the shortest durations that a BackupMirror's spec may have.
const (
	// minMaxAge keeps a wrong unit from deleting the last day's copies.
	minMaxAge        = 24 * time.Hour
	minLockPeriod    = time.Minute
	minCheckInterval = time.Minute
)

// Settings is the spec of a BackupMirror, validated and with its defaults.
type Settings struct {
	// Destination is the mirror's bucket. Its credentials Secret is in the controller's namespace.
	Destination backupstrategy.Destination
	// Roots verify the store's certificate. Nil means the system roots.
	Roots *x509.CertPool
	// Recipients are the public keys for which copies are encrypted.
	Recipients []age.Recipient
	// CABundle is the text from which Roots was parsed. It is passed to the workers that write copies.
	CABundle []byte
	// RecipientKeys is the text from which Recipients was parsed. It is passed to those workers too.
	RecipientKeys []string
	// IdentitySecret names the Secret with the private keys. That Secret need not exist.
	IdentitySecret string
	// Retention has a MaxAge of 0 if nothing expires, and a Lock of 0 if nothing is locked.
	Retention  mirror.Retention
	LockMode   store.LockMode
	DailyLimit int
	// CheckInterval is the time between two checks of a copy. 0 means that copies are never checked.
	CheckInterval time.Duration
	ReadOnly      bool
}

// SettingsOf validates a BackupMirror. The error has the reason MirrorInvalid, and names each wrong field with its
// remedy.
func SettingsOf(m *mirrorv1alpha1.BackupMirror) (Settings, error) {
	settings := Settings{
		DailyLimit:     int(ptr.Deref(m.Spec.DailyLimit, defaultDailyLimit)),
		ReadOnly:       m.Spec.ReadOnly,
		IdentitySecret: IdentitySecret(m),
	}

	var problems []string
	// A field of the spec may have had a value that could not be decoded.
	if problem := readable.Problem(m); problem != "" {
		problems = append(problems, problem)
	}
	if _, err := SelectionOf(m); err != nil {
		problems = append(problems, err.Error())
	}
	parsers := []func(*mirrorv1alpha1.BackupMirrorSpec) error{
		settings.parseDestination,
		settings.parseEncryption,
		settings.parseRetention,
		settings.parseCheckInterval,
	}
	for _, parse := range parsers {
		if err := parse(&m.Spec); err != nil {
			problems = append(problems, err.Error())
		}
	}

	if len(problems) > 0 {
		return Settings{}, fault.Terminalf(mirrorv1alpha1.ReasonMirrorInvalid,
			"BackupMirror %q: %s", m.Name, strings.Join(problems, "; "))
	}
	return settings, nil
}

// IdentitySecret returns the name of the Secret with a mirror's private keys. The Secret is in the controller's
// namespace, and has the keys under mirrorv1alpha1.IdentityKey.
func IdentitySecret(m *mirrorv1alpha1.BackupMirror) string {
	if ref := m.Spec.Encryption.IdentitySecretRef; ref != nil {
		return ref.Name
	}
	return m.Name + "-identity"
}

// Selection is the part of a spec that says which Backups wait for a copy. It stays in effect while other fields are
// invalid.
type Selection struct {
	// Classes are the names of the selected BackupClasses. An empty list selects all.
	Classes              []string
	Namespaces           labels.Selector
	PrimaryRetentionWait time.Duration
}

// SelectionOf parses which Backups a BackupMirror selects. A read-only mirror selects none.
func SelectionOf(m *mirrorv1alpha1.BackupMirror) (Selection, error) {
	everyNamespace := &metav1.LabelSelector{}
	namespaces, err := metav1.LabelSelectorAsSelector(cmp.Or(m.Spec.NamespaceSelector, everyNamespace))
	if err != nil {
		return Selection{}, fmt.Errorf("spec.namespaceSelector: %w", err)
	}
	if m.Spec.ReadOnly {
		namespaces = labels.Nothing()
	}

	selection := Selection{Classes: m.Spec.BackupClassNames, Namespaces: namespaces}
	wait := cmp.Or(m.Spec.PrimaryRetentionWait, defaultPrimaryRetentionWait)
	selection.PrimaryRetentionWait, err = parseDuration("primaryRetentionWait", wait)
	return selection, err
}

func (s *Settings) parseDestination(spec *mirrorv1alpha1.BackupMirrorSpec) error {
	to := spec.Destination.S3
	if strings.Contains(to.Key, "{{") {
		return errors.New("spec.destination.s3.key is not a template: " +
			"write a fixed prefix, to which namespace and application are added")
	}

	destination, err := backupstrategy.Validate(backupstrategy.Destination{
		Endpoint:              to.Endpoint,
		Bucket:                to.Bucket,
		Prefix:                to.Key,
		Region:                to.Region,
		ForcePathStyle:        to.ForcePathStyle,
		CredentialsSecretName: to.CredentialsSecretRef.Name,
	})
	if invalid, isField := errors.AsType[*backupstrategy.FieldError](err); isField {
		return fmt.Errorf("spec.destination.s3.%w", invalid)
	}
	if err != nil {
		return err
	}
	s.Destination = destination

	if to.CABundle == "" {
		return nil
	}
	s.CABundle = []byte(to.CABundle)
	s.Roots, err = s3.RootsWith(s.CABundle)
	if err != nil {
		return fmt.Errorf("spec.destination.s3.caBundle: %w", err)
	}
	return nil
}

func (s *Settings) parseEncryption(spec *mirrorv1alpha1.BackupMirrorSpec) error {
	for _, key := range spec.Encryption.Recipients {
		s.RecipientKeys = append(s.RecipientKeys, string(key))
	}
	recipients, err := mirror.Recipients(s.RecipientKeys)
	if err != nil {
		return fmt.Errorf("spec.encryption.recipients: %w", err)
	}
	s.Recipients = recipients

	if problems := validation.IsDNS1123Subdomain(s.IdentitySecret); len(problems) > 0 {
		// The message does not quote the name, because a user may have written the private key there.
		return fmt.Errorf("spec.encryption.identitySecretRef.name is not a valid Secret name: %s", problems[0])
	}
	return nil
}

// parseRetention parses spec.retention and then spec.objectLock, whose period must fit into the retention period.
func (s *Settings) parseRetention(spec *mirrorv1alpha1.BackupMirrorSpec) error {
	if spec.Retention != nil {
		maxAge, err := parseDuration("retention.maxAge", spec.Retention.MaxAge)
		if err != nil {
			return err
		}
		if maxAge < minMaxAge {
			return fmt.Errorf("spec.retention.maxAge is %q: "+
				"write at least 1d, or remove spec.retention to keep all copies", spec.Retention.MaxAge)
		}
		s.Retention.MaxAge = maxAge
	}
	return s.parseObjectLock(spec)
}

func (s *Settings) parseObjectLock(spec *mirrorv1alpha1.BackupMirrorSpec) error {
	lock := spec.ObjectLock
	if lock == nil {
		return nil
	}

	s.LockMode = store.LockCompliance
	if lock.Mode == mirrorv1alpha1.LockGovernance {
		s.LockMode = store.LockGovernance
	}

	period, err := parseDuration("objectLock.period", lock.Period)
	if err != nil {
		return err
	}
	if period < minLockPeriod {
		return fmt.Errorf("spec.objectLock.period is %q: write at least 1m, or remove spec.objectLock", lock.Period)
	}
	outlastsRetention := spec.Retention != nil && period > s.Retention.MaxAge
	if outlastsRetention {
		return fmt.Errorf("spec.objectLock.period is %q, longer than spec.retention.maxAge %q: "+
			"a locked copy cannot be deleted, so shorten the period or raise maxAge",
			lock.Period, spec.Retention.MaxAge)
	}
	s.Retention.Lock = period
	return nil
}

func (s *Settings) parseCheckInterval(spec *mirrorv1alpha1.BackupMirrorSpec) error {
	interval, err := parseDuration("checkInterval", cmp.Or(spec.CheckInterval, defaultCheckInterval))
	if err != nil {
		return err
	}
	checksEnabled := interval > 0
	if checksEnabled && interval < minCheckInterval {
		return fmt.Errorf("spec.checkInterval is %q: write at least 1m, or 0 for never", spec.CheckInterval)
	}
	s.CheckInterval = interval
	return nil
}

// parseDuration parses the value of a field. The field's path below spec is for the error.
func parseDuration(field string, value mirrorv1alpha1.Duration) (time.Duration, error) {
	duration, ok := spelling.Duration(string(value))
	if !ok {
		return 0, fmt.Errorf("spec.%s is %q: write a duration such as 12h or 30d", field, value)
	}
	return duration, nil
}

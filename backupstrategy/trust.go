package backupstrategy

import (
	"encoding/json"
	"fmt"
	"path"
	"strings"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// AnnotationFormerDestinations on a strategy lists previous destinations that Backups may still be read from after the strategy or a class
// has changed. It is a JSON array of objects like spec.template.destination.s3, and may contain templates.
const AnnotationFormerDestinations = "cozy-etcd.io/former-destinations"

// Trust is the administrator's configuration and the application, read from the API server. Only the strategy's name is the Backup's.
type Trust struct {
	Strategy    *strategyv1alpha1.Etcd
	Classes     []backupsv1alpha1.BackupClass // all BackupClasses
	Application map[string]any                // in the job's own namespace
}

// TrustedSource returns the object that a Backup refers to, if the administrator's templates render the same destination. It tries the
// strategy and its previous destinations with each BackupClass entry that uses the strategy for the Backup's kind of application. Endpoint,
// bucket, prefix and credentials Secret must match; region and addressing style come from the template. Otherwise the reason is
// DestinationMismatch, and the error names the field that differs from the closest destination.
func TrustedSource(b *backupsv1alpha1.Backup, t Trust) (S3Object, error) {
	object, _, err := t.find(b)
	return object, err
}

// RemovableSource is like TrustedSource, but also requires that no other application can share the destination. Otherwise a manually
// created Backup could delete another tenant's snapshot.
func RemovableSource(b *backupsv1alpha1.Backup, t Trust) (S3Object, error) {
	object, trusted, err := t.find(b)
	if err != nil {
		return S3Object{}, err
	}
	selector := backupsv1alpha1.ApplicationSelector{APIGroup: b.Spec.ApplicationRef.APIGroup, Kind: b.Spec.ApplicationRef.Kind}
	entry := backupsv1alpha1.BackupClassStrategy{Application: selector, Parameters: trusted.parameters}
	template := strategyv1alpha1.EtcdTemplate{Destination: strategyv1alpha1.EtcdDestination{S3: trusted.template}}
	if err := checkIsolation(template, entry); err != nil {
		return S3Object{}, mismatch(b,
			"nothing is deleted from a destination of strategy %q that several tenants may share: %w", t.Strategy.Name, err)
	}
	return object, nil
}

// find returns the Backup's object and the trusted destination that matches it.
func (t Trust) find(b *backupsv1alpha1.Backup) (S3Object, *trustedDestination, error) {
	claimed, err := RestoreSource(b)
	if err != nil {
		return S3Object{}, nil, err
	}
	if t.Strategy.Name != b.Spec.StrategyRef.Name {
		return S3Object{}, nil, mismatch(b, "spec.strategyRef names strategy %q, not %q", b.Spec.StrategyRef.Name, t.Strategy.Name)
	}
	if err := checkPlainText(claimed.Key); err != nil {
		return S3Object{}, nil, mismatch(b, "key: %w", err)
	}
	candidates, problem := t.destinations(b)
	closest := difference{}
	for _, trusted := range candidates {
		diff := compare(claimed, trusted.Destination)
		if diff.field == "" {
			claimed.Endpoint, claimed.Region, claimed.ForcePathStyle = trusted.Endpoint, trusted.Region, trusted.ForcePathStyle
			return claimed, &trusted, nil
		}
		if diff.rank > closest.rank {
			closest = diff
		}
	}
	switch {
	case closest.field != "":
		return S3Object{}, nil, mismatch(b, "%s is %q, but strategy %q renders %q: "+
			"a Backup is read only from its strategy's destination; list previous destinations in the strategy's annotation %s",
			closest.field, closest.got, t.Strategy.Name, closest.want, AnnotationFormerDestinations)
	case problem != nil:
		return S3Object{}, nil, mismatch(b, "strategy %q renders no destination to compare with: %w", t.Strategy.Name, problem)
	default:
		return S3Object{}, nil, mismatch(b,
			"no BackupClass entry for this kind of application uses strategy %q, and it lists no previous destinations", t.Strategy.Name)
	}
}

func mismatch(b *backupsv1alpha1.Backup, format string, args ...any) error {
	return fault.Terminalf(backupsv1alpha1.ReasonDestinationMismatch, "Backup %q: "+format, append([]any{b.Name}, args...)...)
}

// trustedDestination is a template rendered with the parameters of a BackupClass entry.
type trustedDestination struct {
	Destination
	template   *strategyv1alpha1.EtcdS3
	parameters map[string]string
}

// destinations renders every destination that the strategy may have used. It skips templates that fail, and returns the last error too.
func (t Trust) destinations(b *backupsv1alpha1.Backup) (all []trustedDestination, problem error) {
	previous, problem := t.previousTemplates()
	entries := EntryParameters(t.Classes, b)
	add := func(tmpl *strategyv1alpha1.EtcdS3, parameters map[string]string) {
		d, err := render(tmpl, t.Application, parameters)
		if err == nil {
			d, err = validateCommon(d)
		}
		if err != nil {
			problem = err
			return
		}
		d.Prefix = strings.TrimRight(d.Prefix, "/")
		all = append(all, trustedDestination{d, tmpl, parameters})
	}
	for _, parameters := range entries {
		add(t.Strategy.Spec.Template.Destination.S3, parameters)
	}
	if len(entries) == 0 {
		entries = []map[string]string{nil} // a previous destination stays valid after its entries are removed
	}
	for i := range previous {
		for _, parameters := range entries {
			add(&previous[i], parameters)
		}
	}
	return all, problem
}

// EntryParameters returns the parameters of each BackupClass entry that uses a Backup's strategy for its kind of application.
func EntryParameters(classes []backupsv1alpha1.BackupClass, b *backupsv1alpha1.Backup) []map[string]string {
	var sets []map[string]string
	for i := range classes {
		for _, entry := range entriesFor(&classes[i], b.Spec.ApplicationRef) {
			if IsEtcdStrategy(entry.StrategyRef) && entry.StrategyRef.Name == b.Spec.StrategyRef.Name {
				sets = append(sets, entry.Parameters)
			}
		}
	}
	return sets
}

func (t Trust) previousTemplates() ([]strategyv1alpha1.EtcdS3, error) {
	raw := t.Strategy.Annotations[AnnotationFormerDestinations]
	if raw == "" {
		return nil, nil
	}
	var previous []strategyv1alpha1.EtcdS3
	if err := json.Unmarshal([]byte(raw), &previous); err != nil {
		return nil, fmt.Errorf("annotation %s is not a JSON array of destinations: %w", AnnotationFormerDestinations, err)
	}
	return previous, nil
}

// difference is the first field that differs. A higher rank means a closer match.
type difference struct {
	field, got, want string
	rank             int
}

func compare(o S3Object, d Destination) difference {
	endpoint, err := CanonicalEndpoint(o.Endpoint)
	switch {
	case o.Bucket != d.Bucket:
		return difference{"bucket", o.Bucket, d.Bucket, 1}
	case err != nil:
		return difference{"endpoint", "not a valid URL", d.Endpoint, 2}
	case endpoint != d.Endpoint:
		return difference{"endpoint", endpoint, d.Endpoint, 2}
	}
	file := path.Base(o.Key)
	name, isSnapshot := strings.CutSuffix(file, ".db")
	if want := d.ObjectKey(name); !isSnapshot || name == "" || o.Key != want {
		return difference{"key", o.Key, d.ObjectKey("<name>"), 3}
	}
	if o.CredentialsSecretName != d.CredentialsSecretName {
		return difference{"credentials Secret name", o.CredentialsSecretName, d.CredentialsSecretName, 4}
	}
	return difference{}
}

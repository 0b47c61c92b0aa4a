package backupstrategy

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// AnnotationFormerDestinations on a strategy lists its previous destinations. Backups in them stay readable after the
// strategy or a class has changed. It is a JSON array of objects like spec.template.destination.s3, and may contain
// templates.
const AnnotationFormerDestinations = "cozy-etcd.io/former-destinations"

// Trust is the input for rendering trusted destinations. The administrator's configuration and the application are both
// read from the API server. A tenant can edit the Backup, so the Backup supplies only the name of the strategy.
type Trust struct {
	Strategy    *strategyv1alpha1.Etcd
	Classes     []backupsv1alpha1.BackupClass // all BackupClasses
	Application map[string]any                // in the job's own namespace
	// Namespace is the job's namespace, or nil. Without it, no folder of a private store is trusted.
	Namespace metav1.Object
}

// TrustedSource returns the object that a Backup refers to, if the administrator's templates render the same
// destination. It renders the strategy's current and previous destinations with the parameters from EntryParameters.
// Endpoint, bucket and prefix must match. Region, addressing style, credentials and TLS come from the template, so a
// Backup never chooses a Secret. If no destination matches, the reason is DestinationMismatch, and the error names the
// field that differs from the closest one. An endpoint that AnnotationMovedEndpoints lists is replaced by its new
// address.
func TrustedSource(b *backupsv1alpha1.Backup, t Trust) (S3Object, error) {
	object, _, err := t.findObject(b)
	return object, err
}

// RemovableSource is like TrustedSource, but also requires that no other application can share the destination.
// Otherwise a manually created Backup could delete another tenant's snapshot.
func RemovableSource(b *backupsv1alpha1.Backup, t Trust) (S3Object, error) {
	object, trusted, err := t.findObject(b)
	if err != nil {
		return S3Object{}, err
	}

	if object.Private {
		return object, nil // checkOwner has accepted the folder.
	}
	if err := trusted.checkIsolation(b); err != nil {
		return S3Object{}, destinationMismatch(b,
			"nothing is deleted from a destination of strategy %q that several tenants may share: %w",
			t.Strategy.Name, err)
	}
	return object, nil
}

// findObject returns the Backup's object and the trusted destination that matches it.
func (t Trust) findObject(b *backupsv1alpha1.Backup) (S3Object, *trustedDestination, error) {
	claimed, err := ClaimedObject(b)
	if err != nil {
		return S3Object{}, nil, err
	}
	if t.Strategy.Name != b.Spec.StrategyRef.Name {
		return S3Object{}, nil, destinationMismatch(b,
			"spec.strategyRef names strategy %q, not %q", b.Spec.StrategyRef.Name, t.Strategy.Name)
	}
	if err := checkPlainText(claimed.Key); err != nil {
		return S3Object{}, nil, destinationMismatch(b, "key: %w", err)
	}
	return t.match(b, claimed)
}

// match returns the claimed object at its trusted address, and the trusted destination that contains it. The current
// destinations come first, so their objects follow a move even if a previous destination lists the old address.
func (t Trust) match(b *backupsv1alpha1.Backup, claimed S3Object) (S3Object, *trustedDestination, error) {
	moves, movesErr := parseEndpointMoves(t.Strategy)
	candidates, problem := t.destinations(b)
	for _, trusted := range candidates {
		// If new Backups are written to an endpoint, the store has not left it yet, or has moved back.
		if trusted.current {
			delete(moves, trusted.Endpoint)
		}
	}

	closest := difference{}
	var matching []trustedDestination
	var refusal error
	for _, trusted := range candidates {
		// The claimed UID only selects among the subfolders of a private destination. checkOwner then judges it.
		claimedUID := claimed.Folder().NamespaceUID()
		trusted.Destination = trusted.OfNamespace(types.UID(claimedUID))
		if diff := firstDifference(claimed, trusted.Destination, moves); diff.field != "" {
			if claimedUID != "" {
				diff.want = strings.Replace(diff.want, claimedUID, "<namespace UID>", 1)
			}
			if diff.rank > closest.rank {
				closest = diff
			}
			continue
		}
		if trusted.Private {
			if err := t.checkOwner(b, trusted); err != nil {
				refusal = err
				continue
			}
		}
		matching = append(matching, trusted)
	}
	// The switch to a private store revokes the keys in tenants' namespaces.
	if slices.ContainsFunc(matching, func(d trustedDestination) bool { return d.Private }) {
		matching = slices.DeleteFunc(matching, func(d trustedDestination) bool { return !d.Private })
	}
	if len(matching) > 0 {
		// A destination with the claimed Secret wins. Without one, the credentials were rotated into another Secret.
		exact := slices.IndexFunc(matching, func(d trustedDestination) bool {
			return d.CredentialsSecretName == claimed.CredentialsSecretName
		})
		trusted := &matching[max(exact, 0)]
		claimed.Endpoint = trusted.Endpoint
		claimed.Region = trusted.Region
		claimed.ForcePathStyle = trusted.ForcePathStyle
		claimed.CredentialsSecretName = trusted.CredentialsSecretName
		claimed.TLS = trusted.TLS
		claimed.Private = trusted.Private
		return claimed, trusted, nil
	}

	switch {
	case refusal != nil:
		return S3Object{}, nil, refusal
	case movesErr != nil:
		return S3Object{}, nil, destinationMismatch(b, "strategy %q: %w", t.Strategy.Name, movesErr)
	case closest.field != "":
		return S3Object{}, nil, destinationMismatch(b, "%s is %q, but strategy %q renders %q: %s",
			closest.field, closest.got, t.Strategy.Name, closest.want, closest.remedy())
	case problem != nil:
		return S3Object{}, nil, destinationMismatch(b,
			"strategy %q renders no destination to compare with: %w", t.Strategy.Name, problem)
	default:
		return S3Object{}, nil, destinationMismatch(b,
			"no BackupClass entry for this kind of application uses strategy %q, and it lists no previous destinations",
			t.Strategy.Name)
	}
}

func destinationMismatch(b *backupsv1alpha1.Backup, format string, args ...any) error {
	return fault.Terminalf(backupsv1alpha1.ReasonDestinationMismatch, "Backup %q: "+format,
		append([]any{b.Name}, args...)...)
}

// trustedDestination is a template rendered with the parameters of a BackupClass entry.
type trustedDestination struct {
	Destination
	template   *strategyv1alpha1.EtcdS3
	parameters map[string]string
	// current is false for a previous destination.
	current bool
}

// checkIsolation returns an error if the template gives several applications of the Backup's kind one destination.
func (d trustedDestination) checkIsolation(b *backupsv1alpha1.Backup) error {
	selector := backupsv1alpha1.ApplicationSelector{
		APIGroup: b.Spec.ApplicationRef.APIGroup,
		Kind:     b.Spec.ApplicationRef.Kind,
	}

	entry := backupsv1alpha1.BackupClassStrategy{Application: selector, Parameters: d.parameters}
	template := strategyv1alpha1.EtcdTemplate{Destination: strategyv1alpha1.EtcdDestination{S3: d.template}}
	return checkIsolation(template, entry)
}

// destinations renders every destination that the strategy may have used. It skips the templates that fail to render.
// The problem is the last such failure, or else an error in the annotation that lists previous destinations. The
// returned destinations are valid even if there is a problem.
func (t Trust) destinations(b *backupsv1alpha1.Backup) (all []trustedDestination, problem error) {
	previous, problem := t.previousTemplates()
	entries := EntryParameters(t.Classes, b)
	add := func(tmpl *strategyv1alpha1.EtcdS3, parameters map[string]string) {
		private := isPrivate(t.Strategy, tmpl)
		application := t.Application
		if private {
			application = onlyNames(application)
		}
		d, err := renderForReading(tmpl, application, parameters)
		if err != nil {
			problem = err
			return
		}
		d.Private = private
		current := tmpl == t.Strategy.Spec.Template.Destination.S3
		all = append(all, trustedDestination{Destination: d, template: tmpl, parameters: parameters, current: current})
	}

	for _, parameters := range entries {
		add(t.Strategy.Spec.Template.Destination.S3, parameters)
	}
	if len(entries) == 0 {
		// A previous destination stays valid after its entries are removed, so it is rendered without parameters.
		var noParameters map[string]string
		entries = append(entries, noParameters)
	}

	for i := range previous {
		for _, parameters := range entries {
			add(&previous[i], parameters)
		}
	}
	return all, problem
}

// renderForReading renders and validates a destination that Backups are compared with. Its prefix has no trailing
// slash.
func renderForReading(
	tmpl *strategyv1alpha1.EtcdS3,
	application map[string]any,
	parameters map[string]string,
) (Destination, error) {
	d, err := render(tmpl, application, parameters)
	if err != nil {
		return Destination{}, err
	}

	d, err = validateCommon(d)
	if err != nil {
		return Destination{}, err
	}

	d.Prefix = strings.TrimRight(d.Prefix, "/")
	return d, nil
}

// EntryParameters returns the parameters of each BackupClass entry that uses a Backup's strategy for its kind of
// application.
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

// previousTemplates parses the strategy's AnnotationFormerDestinations.
func (t Trust) previousTemplates() ([]strategyv1alpha1.EtcdS3, error) {
	raw := t.Strategy.Annotations[AnnotationFormerDestinations]
	if raw == "" {
		return nil, nil
	}

	var previous []strategyv1alpha1.EtcdS3
	if err := json.Unmarshal([]byte(raw), &previous); err != nil {
		return nil, fmt.Errorf("annotation %s is not a JSON array of destinations: %w",
			AnnotationFormerDestinations, err)
	}
	return previous, nil
}

// difference is the first field in which a Backup's object differs from a trusted destination. A higher rank means that
// more fields matched before it.
type difference struct {
	field, got, want string
	rank             int
}

// The ranks of a difference, in the order in which the fields are compared.
const (
	rankBucket = iota + 1
	rankInvalidEndpoint
	rankEndpoint
	rankKey
)

// remedy says what an administrator can do so that the Backup is trusted.
func (d difference) remedy() string {
	if d.rank == rankEndpoint {
		return fmt.Sprintf("if the objects are now at the new address, add %s=%s to the strategy's annotation %s. "+
			"If they are still at the old one, list that destination in %s",
			d.got, d.want, AnnotationMovedEndpoints, AnnotationFormerDestinations)
	}
	return "a Backup is read only from its strategy's destination; " +
		"list previous destinations in the strategy's annotation " + AnnotationFormerDestinations
}

// firstDifference compares the object that a Backup claims with a trusted destination. It returns the zero value if the
// object is a snapshot directly in that destination.
func firstDifference(claimed S3Object, trusted Destination, moves endpointMoves) difference {
	if claimed.Bucket != trusted.Bucket {
		return difference{field: "bucket", got: claimed.Bucket, want: trusted.Bucket, rank: rankBucket}
	}

	endpoint, err := CanonicalEndpoint(claimed.Endpoint)
	if err != nil {
		return difference{field: "endpoint", got: "not a valid URL", want: trusted.Endpoint, rank: rankInvalidEndpoint}
	}
	if endpoint != trusted.Endpoint {
		endpoint = moves.follow(endpoint)
	}
	if endpoint != trusted.Endpoint {
		return difference{field: "endpoint", got: endpoint, want: trusted.Endpoint, rank: rankEndpoint}
	}

	name, _, isSnapshot := SnapshotNameOf(claimed.Key)
	if !isSnapshot || claimed.Key != trusted.Snapshot(name, claimed.OnlyPrefix).Key {
		want := trusted.Snapshot("<name>", claimed.OnlyPrefix).Key
		return difference{field: "key", got: claimed.Key, want: want, rank: rankKey}
	}
	return difference{}
}

package backupstrategy

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/restoring"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// Check validates a strategy before any job uses it. It reports invalid or misspelled annotations and parameters,
// templates that do not parse, and parameters that a BackupClass entry lacks. It also reports destinations that are
// invalid, that tenants would share, or that depend on mutable fields of the application. Each problem names its field.
// A problem with a BackupClass entry names that entry too.
func Check(strategy *strategyv1alpha1.Etcd, classes []backupsv1alpha1.BackupClass) []string {
	var problems []string
	if _, err := (Trust{Strategy: strategy}).previousTemplates(); err != nil {
		problems = append(problems, err.Error())
	}
	if _, err := parseEndpointMoves(strategy); err != nil {
		problems = append(problems, err.Error())
	}
	if _, err := sealing.Recipients(strategy.Annotations); err != nil {
		problems = append(problems, err.Error())
	}

	problems = append(problems, checkPrivateSecrets(strategy)...)
	problems = append(problems, checkNames(strategy, classes)...)
	s3 := strategy.Spec.Template.Destination.S3
	if s3 == nil {
		return append(problems, fieldPath+" is not set: S3 is the only supported destination")
	}
	if broken := checkSyntax(s3); len(broken) > 0 {
		return append(problems, broken...)
	}

	problems = append(problems, checkEntries(strategy, classes, checkIsolation)...)
	problems = append(problems, checkEntries(strategy, classes, checkHost)...)
	checkParameters := func(_ strategyv1alpha1.EtcdTemplate, entry backupsv1alpha1.BackupClassStrategy) error {
		return checkParameterValues(strategy, entry)
	}
	return append(problems, checkEntries(strategy, classes, checkParameters)...)
}

// checkParameterValues parses all settings in the parameters of an entry, and joins the errors.
func checkParameterValues(strategy *strategyv1alpha1.Etcd, entry backupsv1alpha1.BackupClassStrategy) error {
	// Misspelled parameters are left out, because checkNames reports them.
	parameters := maps.Clone(entry.Parameters)
	for _, mistake := range parameterMistakes(strategy, entry) {
		delete(parameters, mistake.Name)
	}

	// No Plan is known here, so no annotation overrides a parameter.
	var noAnnotations map[string]string
	_, retentionErr := ParseRetention(parameters, noAnnotations)
	_, scheduleErr := ParseSchedule(parameters, noAnnotations)
	_, changeLogErr := ParseChangeLog(parameters, noAnnotations)
	_, descendantsErr := ParseDescendants(parameters, noAnnotations)
	_, verificationErr := verificationpolicy.PolicyOf(parameters)
	restoreErr := restoring.Check(parameters)
	return errors.Join(retentionErr, scheduleErr, changeLogErr, descendantsErr, verificationErr, restoreErr)
}

// Warn returns warnings about a valid strategy.
func Warn(strategy *strategyv1alpha1.Etcd, classes []backupsv1alpha1.BackupClass) []string {
	return checkEntries(strategy, classes, checkGoogleStorage)
}

// checkGoogleStorage returns errGoogle if an entry writes to Google Cloud Storage.
func checkGoogleStorage(template strategyv1alpha1.EtcdTemplate, entry backupsv1alpha1.BackupClassStrategy) error {
	d, err := sampleDestination(template, entry, defaultSample)
	if err != nil {
		return nil //nolint:nilerr // Check reports the error
	}
	if isGoogleStorage(hostOf(d.Endpoint)) {
		return errGoogle
	}
	return nil
}

// ClassInBucket finds a BackupClass whose snapshots the strategy writes to the bucket of d, under any key. It returns
// the name of the class, or "" if there is none. It does not recognize another name of the same store, or a bucket
// whose name depends on the application.
func ClassInBucket(strategy *strategyv1alpha1.Etcd, classes []backupsv1alpha1.BackupClass, d Destination) string {
	for i := range classes {
		for _, entry := range classes[i].Spec.Strategies {
			if !usesStrategy(entry, strategy) {
				continue
			}
			primary, err := sampleDestination(strategy.Spec.Template, entry, defaultSample)
			if err != nil {
				continue
			}
			if primary.Endpoint == d.Endpoint && primary.Bucket == d.Bucket {
				return classes[i].Name
			}
		}
	}
	return ""
}

// entryCheck checks a strategy's template together with one BackupClass entry that uses it.
type entryCheck func(strategyv1alpha1.EtcdTemplate, backupsv1alpha1.BackupClassStrategy) error

// checkEntries runs check on each BackupClass entry that uses the strategy, and prefixes each error with the entry's
// position.
func checkEntries(strategy *strategyv1alpha1.Etcd, classes []backupsv1alpha1.BackupClass, check entryCheck) []string {
	var problems []string
	for i := range classes {
		for n, entry := range classes[i].Spec.Strategies {
			if !usesStrategy(entry, strategy) {
				continue
			}
			if err := check(strategy.Spec.Template, entry); err != nil {
				problems = append(problems,
					fmt.Sprintf("BackupClass %q, spec.strategies[%d]: %s", classes[i].Name, n, err))
			}
		}
	}
	return problems
}

func checkSyntax(s3 *strategyv1alpha1.EtcdS3) []string {
	var problems []string
	for _, f := range fieldsOf(s3, &Destination{}) {
		if _, err := parseTemplate(f.name, f.template); err != nil {
			problems = append(problems, fmt.Sprintf("%s%s: the template does not parse: %s", fieldPath, f.name, err))
		}
	}
	return problems
}

// sampleApplication is a made-up application, with which templates are rendered before any job exists.
type sampleApplication struct{ namespace, name string }

// defaultSample serves the checks that need only one application.
var defaultSample = sampleApplication{namespace: "one", name: "etcd"}

// collisionSamples are pairs of applications that must not share a destination. If they did, a user could create a
// Backup in one namespace and claim the snapshots of the other.
var collisionSamples = [][2]sampleApplication{
	// The first pair collides if a template ignores the namespace.
	{defaultSample, {namespace: "other", name: "etcd"}},
	// The others collide if a template joins namespace and name with a dash, or without a separator.
	{{namespace: "one", name: "two-etcd"}, {namespace: "one-two", name: "etcd"}},
	{{namespace: "one", name: "twoetcd"}, {namespace: "onetwo", name: "etcd"}},
}

// minimalSpec is the spec of a sample application. It is not empty, because a template's "with" or "if" would skip an
// empty spec, and so hide the fields that the template reads.
var minimalSpec = map[string]any{"": ""}

// sampleDestination renders an entry for a sample application.
func sampleDestination(
	tmpl strategyv1alpha1.EtcdTemplate,
	entry backupsv1alpha1.BackupClassStrategy,
	app sampleApplication,
) (Destination, error) {
	ref := corev1.TypedLocalObjectReference{
		APIGroup: entry.Application.APIGroup,
		Kind:     entry.Application.Kind,
		Name:     app.name,
	}
	return Render(tmpl, Application(ref, app.namespace, minimalSpec), entry.Parameters)
}

// checkHost rejects loopback endpoints. Jobs do not run this check, because tests use such endpoints.
func checkHost(template strategyv1alpha1.EtcdTemplate, entry backupsv1alpha1.BackupClassStrategy) error {
	d, err := sampleDestination(template, entry, defaultSample)
	if err != nil {
		return nil //nolint:nilerr // checkIsolation reports the error
	}
	if !isLoopback(hostOf(d.Endpoint)) {
		return nil
	}
	return fmt.Errorf("%sendpoint: %s is a loopback address, "+
		"so snapshot and restore Pods would connect to themselves: "+
		"write the store's Service with its namespace, as in http://name.namespace.svc:9000", fieldPath, d.Endpoint)
}

// checkIsolation checks that an entry gives each tenant its own, stable destination. A restore renders the destination
// again from the current application, so a template must not read a field that can change. To catch such a template,
// the sample applications have only a name and a namespace.
func checkIsolation(template strategyv1alpha1.EtcdTemplate, entry backupsv1alpha1.BackupClassStrategy) error {
	for i, pair := range collisionSamples {
		one, err := sampleDestination(template, entry, pair[0])
		if err != nil {
			return explainUnstableField(err)
		}
		other, err := sampleDestination(template, entry, pair[1])
		if err != nil {
			return explainUnstableField(err)
		}

		sameBucket := one.Endpoint == other.Endpoint && one.Bucket == other.Bucket
		collide := sameBucket && one.Prefix == other.Prefix
		if !collide {
			continue
		}

		// The applications of the first pair differ only in their namespace.
		ignoresNamespace := i == 0
		if ignoresNamespace {
			return fmt.Errorf("%skey renders to %q for every namespace, "+
				"so tenants' snapshots cannot be distinguished: "+
				"add {{ .Application.metadata.namespace }}/ to the key, or the namespace to the bucket",
				fieldPath, one.Prefix)
		}
		return fmt.Errorf("%skey: application %q of namespace %q and %q of %q would share %s, "+
			"and could restore each other's snapshots: "+
			"add {{ .Application.metadata.namespace }}/ to the key, including the slash",
			fieldPath, pair[0].name, pair[0].namespace, pair[1].name, pair[1].namespace, one)
	}
	return nil
}

// explainUnstableField rewords the error for a missing field of .Application. Sample applications lack every field that
// can change, so the template has read such a field. It returns other errors unchanged.
func explainUnstableField(err error) error {
	var missing *missingKeyError
	if errors.As(err, &missing) && strings.HasPrefix(missing.path, ".Application") {
		return fmt.Errorf("%s can change or be missing in some applications, "+
			"which makes earlier Backups unrestorable: "+
			"use .Application.metadata.namespace, .Application.metadata.name or .Parameters instead", missing.path)
	}
	return err
}

// errGoogle is only a warning, because it depends on the operator's S3 client whether uploads succeed.
var errGoogle = errors.New("Google Cloud Storage rewrites the Accept-Encoding header " +
	"and rejects requests that signed it. If snapshots fail with SignatureDoesNotMatch, " +
	"the credentials are not the cause: use an S3 gateway or another store")

// shortLoopback matches addresses such as 127.1, which net.ParseIP rejects.
var shortLoopback = regexp.MustCompile(`^127(\.[0-9]+){0,3}$`)

func hostOf(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// isLoopback reports whether a Pod that connects to the host would reach itself.
func isLoopback(host string) bool {
	if ip := net.ParseIP(host); ip != nil {
		return ip.IsLoopback() || ip.IsUnspecified()
	}
	if shortLoopback.MatchString(host) {
		return true
	}

	inLocalhostDomain := host == "localhost" || strings.HasSuffix(host, ".localhost")
	return inLocalhostDomain || strings.HasPrefix(host, "localhost.localdomain")
}

func isGoogleStorage(host string) bool {
	return host == "googleapis.com" || strings.HasSuffix(host, ".googleapis.com")
}

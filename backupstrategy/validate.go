package backupstrategy

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/util/validation"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// maxPrefix leaves space for the file name in a key of 1024 bytes.
const maxPrefix = 700

var (
	bucketName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
	// legacyBucketName matches names that S3 used to allow and some stores still do. They cannot be part of a host
	// name.
	legacyBucketName = regexp.MustCompile(`^[A-Za-z0-9._-]{3,255}$`)
	// regionName matches what clients accept, since they put the region into host names.
	regionName = regexp.MustCompile(`^([A-Za-z0-9][A-Za-z0-9-]{0,62}(\.[A-Za-z0-9][A-Za-z0-9-]{0,62})*)?$`)
)

// defaultPorts has the port that each supported scheme implies.
var defaultPorts = map[string]string{"http": "80", "https": "443"}

// These errors never quote the endpoint, because it may contain a secret.
var (
	errUserInfo = errors.New("it contains a user name or password: put credentials into the Secret")
	errQuery    = errors.New("it has a query or a fragment, like a signed URL: " +
		"write it as https://host or http://host:port")
)

// Validate returns the canonical form of a destination for writing: the endpoint has a lowercase scheme and host and no
// trailing slash, and a non-empty prefix ends in one slash. An error (DestinationInvalid) names the field and the
// remedy.
func Validate(d Destination) (Destination, error) {
	d, err := validateCommon(d)
	if err != nil {
		return Destination{}, err
	}
	if d.Prefix, err = canonicalPrefix(d.Prefix); err != nil {
		return Destination{}, invalidField("key", err)
	}
	return d, nil
}

// validateCommon runs the checks for both reading and writing. It does not canonicalize the prefix, because another
// driver may have written Backups under a prefix with a leading slash.
func validateCommon(d Destination) (Destination, error) {
	// This check comes first, because the errors below quote the endpoint.
	if err := secretInURL(d.Endpoint); err != nil {
		return Destination{}, invalidField("endpoint", err)
	}

	// Only the names and values of the fields are needed here, so the templates are empty.
	for _, f := range fieldsOf(&strategyv1alpha1.EtcdS3{}, &d) {
		if err := checkPlainText(*f.out); err != nil {
			return Destination{}, invalidField(f.name, err)
		}
	}

	endpoint, err := CanonicalEndpoint(d.Endpoint)
	if err != nil {
		return Destination{}, invalidField("endpoint", err)
	}
	d.Endpoint = endpoint

	if err := checkBucket(d.Bucket, d.ForcePathStyle); err != nil {
		return Destination{}, invalidField("bucket", err)
	}
	if !regionName.MatchString(d.Region) {
		return Destination{}, invalidField("region",
			fmt.Errorf("%q is not a valid region: use at most 63 letters, digits and dashes, such as us-east-1",
				d.Region))
	}
	if problems := validation.IsDNS1123Subdomain(d.CredentialsSecretName); len(problems) > 0 {
		return Destination{}, invalidField("credentialsSecretRef.name",
			fmt.Errorf("%q is not a valid Secret name: %s", d.CredentialsSecretName, problems[0]))
	}
	if err := d.TLS.validate(); err != nil {
		return Destination{}, err
	}
	return d, nil
}

// FieldError says which field of a destination is invalid, and why.
type FieldError struct {
	// Name is the field's path below s3.
	Name string
	Err  error
}

func (e *FieldError) Error() string { return e.Name + ": " + e.Err.Error() }

func (e *FieldError) Unwrap() error { return e.Err }

func invalidField(name string, err error) error {
	invalid := &FieldError{Name: name, Err: err}
	return fault.Terminalf(backupsv1alpha1.ReasonDestinationInvalid, "%s%w", fieldPath, invalid)
}

// checkPlainText rejects the traces of a failed template, and characters that no field may contain.
func checkPlainText(s string) error {
	for _, trace := range []string{"<no value>", "<nil>", "%!", "{{", "}}", "map["} {
		if strings.Contains(s, trace) {
			return fmt.Errorf("the rendered value contains %q: "+
				"the template refers to a value that is missing or not a string", trace)
		}
	}
	if strings.Contains(s, "..") {
		return fmt.Errorf("%q contains \"..\"", s)
	}
	if !utf8.ValidString(s) {
		return fmt.Errorf("%q is not valid UTF-8", s)
	}
	if i := strings.IndexFunc(s, func(r rune) bool { return unicode.IsControl(r) || !unicode.IsPrint(r) }); i >= 0 {
		return fmt.Errorf("%q contains a control character at byte %d", s, i)
	}
	if strings.TrimSpace(s) != s {
		return fmt.Errorf("%q has leading or trailing spaces", s)
	}
	return nil
}

// secretInURL rejects a URL with user information, a query or a fragment, which may contain secrets.
func secretInURL(s string) error {
	switch {
	case strings.Contains(s, "@"):
		return errUserInfo
	case strings.ContainsAny(s, "?#"):
		return errQuery
	}
	return nil
}

// CanonicalEndpoint returns the canonical form of an http or https URL, which must have only a host and an optional
// port.
func CanonicalEndpoint(s string) (string, error) {
	if s == "" {
		return "", fmt.Errorf("it is empty: write it as https://host or http://host:port")
	}
	if err := secretInURL(s); err != nil {
		return "", err
	}

	scheme, _, found := strings.Cut(s, "://")
	if !found {
		return "", fmt.Errorf("%q has no scheme: write https://%s or http://%s", s, s, s)
	}

	scheme = strings.ToLower(scheme)
	if scheme != "http" && scheme != "https" {
		return "", fmt.Errorf("%q has the scheme %q: only http and https are supported", s, scheme)
	}

	u, err := url.Parse(s)
	if err != nil {
		return "", fmt.Errorf("%q is not a valid URL", s)
	}
	if u.Path != "" && u.Path != "/" {
		return "", fmt.Errorf("%q has the path %q, which is not supported: remove it from the endpoint, "+
			"because the bucket and the key prefix are set separately", s, u.Path)
	}

	host, err := canonicalHost(u, defaultPorts[scheme])
	if err != nil {
		return "", fmt.Errorf("%q: %w", s, err)
	}
	return scheme + "://" + host, nil
}

// canonicalHost omits the scheme's default port, so that endpoints with and without it compare equal.
func canonicalHost(u *url.URL, defaultPort string) (string, error) {
	name := strings.ToLower(u.Hostname())
	if net.ParseIP(name) == nil {
		if problems := validation.IsDNS1123Subdomain(name); len(problems) > 0 {
			return "", fmt.Errorf("the host %q is neither a DNS name nor an IP address", name)
		}
	}

	port := u.Port()
	if port == "" || port == defaultPort {
		if strings.HasSuffix(u.Host, ":") {
			return "", fmt.Errorf("the port after the colon is missing")
		}
		// Only an IPv6 address contains a colon, and a URL needs it in brackets.
		if strings.Contains(name, ":") {
			return "[" + name + "]", nil
		}
		return name, nil
	}
	if !isValidPort(port) {
		return "", fmt.Errorf("the port %q is not between 1 and 65535", port)
	}
	return net.JoinHostPort(name, port), nil
}

func isValidPort(port string) bool {
	n, err := strconv.Atoi(port)
	if err != nil {
		return false
	}
	return n >= 1 && n <= math.MaxUint16
}

// checkBucket validates a bucket's name. Without path-style addressing the name is part of the host name, so stricter
// rules apply.
func checkBucket(s string, pathStyle bool) error {
	isIPAddress := net.ParseIP(s) != nil
	if !legacyBucketName.MatchString(s) || isIPAddress {
		return fmt.Errorf("%q is not a valid bucket name: use 3 to 63 lower-case letters, digits, dots and dashes, "+
			"with a letter or digit at both ends, and not an IP address", s)
	}
	if !pathStyle && !bucketName.MatchString(s) {
		return fmt.Errorf("%q cannot be part of a host name: set forcePathStyle to true, "+
			"or use a bucket name of 3 to 63 lower-case letters, "+
			"digits, dots and dashes, with a letter or digit at both ends", s)
	}
	return nil
}

// canonicalPrefix validates a key prefix for writing. The result is empty or ends in exactly one slash.
func canonicalPrefix(s string) (string, error) {
	if s == "" {
		return "", nil
	}
	if strings.HasPrefix(s, "/") {
		return "", fmt.Errorf("%q begins with a slash: remove it", s)
	}
	if strings.ContainsAny(s, `"\`) {
		// The operator parses the URI from a log line that escapes these characters, so it would report the wrong key.
		return "", fmt.Errorf("%s contains a double quote or a backslash: separate S3 folders with a slash", s)
	}

	s = strings.TrimSuffix(s, "/")
	for segment := range strings.SplitSeq(s, "/") {
		if segment == "" {
			return "", fmt.Errorf("%q contains an empty segment between two slashes: check for an empty value", s+"/")
		}
		if segment == "." {
			return "", fmt.Errorf("%q contains the segment \".\"", s)
		}
	}
	if len(s) >= maxPrefix {
		return "", fmt.Errorf("it has %d bytes, but the limit for a key prefix is %d", len(s), maxPrefix)
	}
	return s + "/", nil
}

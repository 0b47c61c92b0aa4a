package backupstrategy

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// maxRendered limits a rendered field, in bytes. It is the maximum length of an S3 key.
const maxRendered = 1024

const fieldPath = "spec.template.destination.s3."

// Render renders the strategy's templates with the application and the parameters of a BackupClass entry, and validates
// the result (see Validate). The error for a missing key names the key and the template's field.
func Render(
	tmpl strategyv1alpha1.EtcdTemplate,
	application map[string]any,
	parameters map[string]string,
) (Destination, error) {
	d, err := render(tmpl.Destination.S3, application, parameters)
	if err != nil {
		return Destination{}, err
	}
	if tmpl.Destination.S3.Key != "" && d.Prefix == "" {
		return Destination{}, invalidField("key",
			errors.New("the template renders to an empty string, so all tenants would write to "+
				"the root of the bucket: check for an empty value, or omit the field if this is intended"))
	}
	return Validate(d)
}

// render renders the templates without validating the result.
func render(
	s3 *strategyv1alpha1.EtcdS3,
	application map[string]any,
	parameters map[string]string,
) (Destination, error) {
	if s3 == nil {
		return Destination{}, fault.Terminalf(backupsv1alpha1.ReasonTemplateInvalid,
			"spec.template.destination.s3 is not set: S3 is the only supported destination")
	}

	data := map[string]any{"Application": application, "Parameters": asAny(parameters)}
	d := Destination{ForcePathStyle: s3.ForcePathStyle, TLS: storeTLSOf(s3.CASecretRef, s3.InsecureSkipTLSVerify)}
	for _, f := range fieldsOf(s3, &d) {
		out, err := renderField(f.name, f.template, data)
		if err != nil {
			return Destination{}, err
		}
		*f.out = out
	}
	return d, nil
}

// templateField pairs a template of the strategy with the field of a Destination that it is rendered into.
type templateField struct {
	name     string
	template string
	out      *string
}

// fieldsOf lists the templates of s3, each with a pointer to its field in d.
func fieldsOf(s3 *strategyv1alpha1.EtcdS3, d *Destination) []templateField {
	fields := []templateField{
		{name: "endpoint", template: s3.Endpoint, out: &d.Endpoint},
		{name: "bucket", template: s3.Bucket, out: &d.Bucket},
		{name: "key", template: s3.Key, out: &d.Prefix},
		{name: "region", template: s3.Region, out: &d.Region},
		{name: "credentialsSecretRef.name", template: s3.CredentialsSecretRef.Name, out: &d.CredentialsSecretName},
	}
	if ca := s3.CASecretRef; ca != nil {
		fields = append(fields, templateField{name: "caSecretRef.name", template: ca.Name, out: &d.TLS.CASecretName})
	}
	return fields
}

func renderField(name, text string, data map[string]any) (string, error) {
	t, err := parseTemplate(name, text)
	if err != nil {
		return "", fault.Terminalf(backupsv1alpha1.ReasonTemplateInvalid,
			"%s%s: the template does not parse: %w", fieldPath, name, err)
	}

	out := &limitedBuilder{limit: maxRendered}
	err = t.Execute(out, data)
	switch {
	case errors.Is(err, errTemplateLimit):
		return "", fault.Terminalf(backupsv1alpha1.ReasonTemplateInvalid, "%s%s: %w", fieldPath, name, errTemplateLimit)
	case errors.Is(err, errTooLong):
		return "", fault.Terminalf(backupsv1alpha1.ReasonDestinationInvalid,
			"%s%s renders to more than %d bytes", fieldPath, name, maxRendered)
	case err != nil:
		return "", fault.Terminalf(backupsv1alpha1.ReasonTemplateInvalid, "%s%s: %w",
			fieldPath, name, executionError(err))
	}
	return out.String(), nil
}

// These match the error text of text/template, which has no typed error for a missing key.
var (
	missingKeyPattern = regexp.MustCompile(`map has no entry for key "([^"]*)"`)
	errorPathPattern  = regexp.MustCompile(`at <([^>]*)>`)
)

// missingKeyError reports a key that a template uses and its data lacks.
type missingKeyError struct{ path, key string }

// Error names the key and the remedy.
func (m *missingKeyError) Error() string {
	remedy := "templates can use .Application and .Parameters only"
	switch {
	case strings.HasPrefix(m.path, ".Application"):
		remedy = "the application has no such field"
	case strings.HasPrefix(m.path, ".Parameters"):
		remedy = "add it to the parameters of the BackupClass entry"
	}
	return fmt.Sprintf("the template uses %s, but there is no key %q: %s", m.path, m.key, remedy)
}

// executionError converts an error about a missing key to a missingKeyError, and returns others unchanged.
func executionError(err error) error {
	key := missingKeyPattern.FindStringSubmatch(err.Error())
	if key == nil {
		return err
	}

	missing := &missingKeyError{path: key[1], key: key[1]}
	if at := errorPathPattern.FindStringSubmatch(err.Error()); at != nil {
		missing.path = at[1]
	}
	return missing
}

func asAny(parameters map[string]string) map[string]any {
	m := make(map[string]any, len(parameters))
	for k, v := range parameters {
		m[k] = v
	}
	return m
}

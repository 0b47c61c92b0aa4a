package why

import (
	"regexp"
	"strings"
)

// credentialPatterns match what looks like a credential. The first group of each pattern is the text in front of the
// credential, which is kept.
var credentialPatterns = []*regexp.Regexp{
	// This matches a private key in PEM format, even if its end is cut off.
	regexp.MustCompile(`(?s)(-----BEGIN [A-Z ]*PRIVATE KEY-----).*?(?:-----END [A-Z ]*-----|$)`),
	// This matches the password in a URL, together with the "@" after it.
	regexp.MustCompile(`(://[^/\s:@]*:)[^/\s@]+(?:@)`),
	// This matches the rest of the line after an Authorization header.
	regexp.MustCompile(`(?i)(authorization\\?"?\s*[=:]\s*)[^\n]+`),
	// This matches NAME=VALUE and JSON's "NAME": VALUE. The value may be quoted.
	regexp.MustCompile(`(?i)((?:password|passwd|token|signature|credential|secret|` +
		`(?:secret|access)[-_]?key(?:[-_]?id)?)(?:=|\\?":\s*))` +
		`(?:"(?:[^"\\\n]|\\.)*"|[^\s&,]+)`),
	// This matches NAME: VALUE. It has fewer names, because errors such as "invalid token: expired" have the same form.
	regexp.MustCompile(`(?i)((?:password|(?:secret|access)[-_]?key(?:[-_]?id)?):\s*)\S+`),
}

// redact hides credentials in the output of other programs, because users paste explanations into tickets.
func redact(output string) string {
	for _, pattern := range credentialPatterns {
		output = pattern.ReplaceAllStringFunc(output, func(match string) string {
			replacement := pattern.FindStringSubmatch(match)[1] + "[redacted]"
			isURL := strings.HasPrefix(match, "://")
			if isURL {
				replacement += "@"
			}
			return replacement
		})
	}
	return output
}

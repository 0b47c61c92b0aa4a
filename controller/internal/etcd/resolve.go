package etcd

import (
	"fmt"
	"net"
	"strings"
)

// Resolver overrides addresses when cluster DNS is unavailable, as with a port-forward or in tests. It is a flag.Value
// that takes one PATTERN=HOST:PORT rule per use. PATTERN is a host name, `*`, or `*.suffix`, where the star stands for
// any number of labels. The first rule that matches wins.
type Resolver struct {
	rules []resolverRule
}

type resolverRule struct {
	pattern string
	address string
}

func (r resolverRule) matches(host string) bool {
	if suffix, isWildcard := strings.CutPrefix(r.pattern, "*"); isWildcard {
		return strings.HasSuffix(host, suffix)
	}
	return r.pattern == host
}

// Address returns the address to dial for "host:port", which is unchanged if no rule matches.
func (r Resolver) Address(hostPort string) string {
	host, _, err := net.SplitHostPort(hostPort)
	if err != nil {
		return hostPort
	}
	for _, rule := range r.rules {
		if rule.matches(host) {
			return rule.address
		}
	}
	return hostPort
}

// Set adds a rule. It implements flag.Value.
func (r *Resolver) Set(rule string) error {
	pattern, address, found := strings.Cut(rule, "=")
	if !found || pattern == "" {
		return fmt.Errorf("%q is not PATTERN=HOST:PORT", rule)
	}
	if hasMisplacedStar(pattern) {
		return fmt.Errorf("%q: * is allowed only alone or before the first dot", pattern)
	}
	if _, _, err := net.SplitHostPort(address); err != nil {
		return fmt.Errorf("%q: the address is not HOST:PORT: %w", rule, err)
	}
	r.rules = append(r.rules, resolverRule{pattern: pattern, address: address})
	return nil
}

func hasMisplacedStar(pattern string) bool {
	if pattern == "*" {
		return false
	}
	return strings.Contains(strings.TrimPrefix(pattern, "*."), "*")
}

// String lists the rules. It implements flag.Value.
func (r *Resolver) String() string {
	if r == nil {
		return ""
	}
	rules := make([]string, 0, len(r.rules))
	for _, rule := range r.rules {
		rules = append(rules, rule.pattern+"="+rule.address)
	}
	return strings.Join(rules, ",")
}

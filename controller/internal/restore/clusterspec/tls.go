package clusterspec

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// protections lists what spec.tls provides, each with the references that turn it on in either of the operator's layouts.
var protections = []struct {
	name string
	refs []string
}{
	{"client TLS", []string{"client.serverSecretRef", "client.certManager.serverIssuerRef"}},
	{"client certificate authentication", []string{"client.operatorClientSecretRef", "client.certManager.operatorClientIssuerRef"}},
	{"peer TLS", []string{"peer.secretRef", "peer.certManager.issuerRef"}},
}

// DroppedTLS returns the protections that one EtcdCluster has and another lacks, each with the field that is missing.
// Field names are compared exactly, as the API server drops a misspelled one.
func DroppedTLS(from, to map[string]any) []string {
	var dropped []string
	for _, p := range protections {
		had := slices.IndexFunc(p.refs, hasRef(from))
		if had >= 0 && !slices.ContainsFunc(p.refs, hasRef(to)) {
			dropped = append(dropped, p.name+" ("+p.refs[had]+")")
		}
	}
	return dropped
}

func hasRef(cluster map[string]any) func(string) bool {
	return func(ref string) bool {
		name, _, _ := unstructured.NestedString(cluster, strings.Split("spec.tls."+ref+".name", ".")...)
		return name != ""
	}
}

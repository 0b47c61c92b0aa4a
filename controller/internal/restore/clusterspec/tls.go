package clusterspec

import (
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// tlsProtections lists what spec.tls can provide. Each protection is turned on by either of two references: one to a
// Secret, or one to an issuer of cert-manager.
var tlsProtections = []struct {
	name string
	refs []string
}{
	{
		name: "client TLS",
		refs: []string{"client.serverSecretRef", "client.certManager.serverIssuerRef"},
	},
	{
		name: "client certificate authentication",
		refs: []string{"client.operatorClientSecretRef", "client.certManager.operatorClientIssuerRef"},
	},
	{
		name: "peer TLS",
		refs: []string{"peer.secretRef", "peer.certManager.issuerRef"},
	},
}

// DroppedTLS compares two EtcdClusters. It returns the protections that the old cluster has and the new cluster lacks,
// each with the field that is missing. Field names are compared exactly, because the API server drops a misspelled
// field.
func DroppedTLS(oldCluster, newCluster map[string]any) []string {
	var dropped []string
	for _, protection := range tlsProtections {
		before := firstSetRef(oldCluster, protection.refs)
		after := firstSetRef(newCluster, protection.refs)
		if before != "" && after == "" {
			dropped = append(dropped, protection.name+" ("+before+")")
		}
	}
	return dropped
}

// firstSetRef returns the first of the references below spec.tls that names an object, or "".
func firstSetRef(cluster map[string]any, refs []string) string {
	for _, ref := range refs {
		path := strings.Split("spec.tls."+ref+".name", ".")
		if name, _, _ := unstructured.NestedString(cluster, path...); name != "" {
			return ref
		}
	}
	return ""
}

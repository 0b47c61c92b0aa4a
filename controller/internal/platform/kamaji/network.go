package kamaji

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

const (
	// KubeadmConfigPath is the key, below a control plane's prefix, of the ConfigMap into which Kamaji copies the spec.
	KubeadmConfigPath = "configmaps/kube-system/kubeadm-config"
	// maxKubeadmConfig bounds what is parsed, because a tenant can edit that ConfigMap.
	maxKubeadmConfig = 64 << 10
	// maxRanges is one range of each IP family.
	maxRanges = 2
)

// Network has the settings of spec.networkProfile that a control plane's objects depend on. An empty field is unknown.
type Network struct {
	ServiceRanges, PodRanges []netip.Prefix
	ClusterDomain            string
}

// NetworkOf reads the settings of a control plane. The result is empty if the control plane is gone.
func NetworkOf(ctx context.Context, reader client.Reader, p *kamajiv1alpha1.TenantControlPlane) (Network, error) {
	whole := WholeControlPlane()
	if err := reader.Get(ctx, client.ObjectKeyFromObject(p), whole); client.IgnoreNotFound(err) != nil {
		return Network{}, fmt.Errorf("read TenantControlPlane %s: %w", QualifiedName(p), err)
	}

	text := func(field string) string {
		value, _, _ := unstructured.NestedString(whole.Object, "spec", "networkProfile", field)
		return value
	}
	// From 26.6.4-edge on, Kamaji also has a list for each range, which takes precedence.
	ranges := func(field string) []netip.Prefix {
		if list, _, _ := unstructured.NestedStringSlice(whole.Object, "spec", "networkProfile", field+"s"); len(list) > 0 {
			return parseRanges(strings.Join(list, ","))
		}
		return parseRanges(text(field))
	}
	return Network{ServiceRanges: ranges("serviceCidr"), PodRanges: ranges("podCidr"), ClusterDomain: text("clusterDomain")}, nil
}

// NetworkInKubeadmConfig returns the settings in the data of the ConfigMap at KubeadmConfigPath.
func NetworkInKubeadmConfig(data map[string]string) (_ Network, found bool) {
	var config struct {
		Networking struct{ ServiceSubnet, PodSubnet, DNSDomain string }
	}
	document := data["ClusterConfiguration"]
	if document == "" || len(document) > maxKubeadmConfig || yaml.Unmarshal([]byte(document), &config) != nil {
		return Network{}, false
	}

	settings := config.Networking
	network := Network{ServiceRanges: parseRanges(settings.ServiceSubnet), PodRanges: parseRanges(settings.PodSubnet)}
	if len(validation.IsDNS1123Subdomain(settings.DNSDomain)) == 0 {
		network.ClusterDomain = settings.DNSDomain
	}
	return network, true
}

// parseRanges returns nil unless a comma-separated list is valid.
func parseRanges(list string) []netip.Prefix {
	var ranges []netip.Prefix
	for item := range strings.SplitSeq(list, ",") {
		parsed, err := netip.ParsePrefix(strings.TrimSpace(item))
		if err != nil || len(ranges) == maxRanges {
			return nil
		}
		ranges = append(ranges, parsed.Masked())
	}
	return ranges
}

// Conflicts describes each setting with which a control plane cannot serve objects that were written with other ones.
// A range may have grown, and a second IP family may have been added.
func (n Network) Conflicts(written Network) []string {
	var conflicts []string
	add := func(field, now, then string) {
		conflicts = append(conflicts, fmt.Sprintf("spec.networkProfile.%s is %s, but the data need %s", field, now, then))
	}

	if len(n.ServiceRanges) > 0 && !keepsServiceAddresses(n.ServiceRanges, written.ServiceRanges) {
		add("serviceCidr", joinRanges(n.ServiceRanges), joinRanges(written.ServiceRanges))
	}
	if len(n.PodRanges) > 0 && !containsAll(n.PodRanges, written.PodRanges) {
		add("podCidr", joinRanges(n.PodRanges), joinRanges(written.PodRanges))
	}
	domainsKnown := n.ClusterDomain != "" && written.ClusterDomain != ""
	if domainsKnown && !strings.EqualFold(n.ClusterDomain, written.ClusterDomain) {
		add("clusterDomain", n.ClusterDomain, written.ClusterDomain)
	}
	return conflicts
}

// keepsServiceAddresses also requires the same first address. The Service "kubernetes" has the one after it, and so has
// the API server's certificate.
func keepsServiceAddresses(now, then []netip.Prefix) bool {
	return len(then) == 0 || (now[0].Addr() == then[0].Addr() && containsAll(now, then))
}

func containsAll(outer, inner []netip.Prefix) bool {
	for _, r := range inner {
		if !slices.ContainsFunc(outer, func(o netip.Prefix) bool { return o.Bits() <= r.Bits() && o.Contains(r.Addr()) }) {
			return false
		}
	}
	return true
}

func joinRanges(ranges []netip.Prefix) string {
	var texts []string
	for _, r := range ranges {
		texts = append(texts, r.String())
	}
	return strings.Join(texts, ",")
}

package recovery

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"
)

// valuesFor returns the values to install an etcd with. It refuses the one value that reaches beyond the namespace: DataStores are
// cluster-scoped, and one with another tenant's name would receive that tenant's control planes. Another name than the namespace is
// accepted only if a mirror shows that it pointed at this etcd.
func (s *session) valuesFor(t *tenant, stored []byte) (map[string]any, error) {
	var values map[string]any
	if len(stored) > 0 && utiljson.Unmarshal(stored, &values) != nil {
		return nil, errors.New("its stored values are not a map: install it yourself")
	}
	name := ""
	if value, _, _ := unstructured.NestedFieldNoCopy(values, "dataStore", "name"); value != nil {
		name = fmt.Sprint(value) // the chart turns a number into a name
	}
	used := func(p *controlPlane) bool { return slices.Equal(p.dataStores, []string{name}) }
	if name != "" && name != t.name.Namespace && (!s.trusted() || !slices.ContainsFunc(t.controlPlanes, used)) {
		return nil, fmt.Errorf("its stored values name the DataStore %q, which may be another tenant's: "+
			"review them with --dry-run --show-secrets, and install it yourself", name)
	}
	keepGrowth(values, t.clusterSpec)
	return values, nil
}

// autoscaled are the values that the data must fit into, with the section of an autoscaler that owns them, and their fields in the
// EtcdCluster's spec.
var autoscaled = []struct {
	section      string
	value, field []string
}{
	{"storage", []string{"size"}, []string{"storage", "size"}},
	{"storage", []string{"quotaBackendBytes"}, []string{"options", "quotaBackendBytes"}},
	{"compute", []string{"resources", "memory"}, []string{"resources", "limits", "memory"}},
}

// keepGrowth takes what an autoscaler has raised from the cluster's spec. The release has only the first sizes, which the snapshot may
// not fit into.
func keepGrowth(values map[string]any, clusterSpec string) {
	var spec map[string]any
	enabled, _, _ := unstructured.NestedBool(values, "autoscaling", "enabled")
	if !enabled || utiljson.Unmarshal([]byte(clusterSpec), &spec) != nil {
		return
	}
	for _, a := range autoscaled {
		on, set, _ := unstructured.NestedBool(values, "autoscaling", a.section, "enabled")
		if grown, found, _ := unstructured.NestedFieldNoCopy(spec, a.field...); found && (on || !set) {
			_ = unstructured.SetNestedField(values, fmt.Sprint(grown), a.value...) // the chart refuses a parent that is not a map
		}
	}
}

// shortfall returns the values of the lost etcd that a cluster has less of, as "size: 8Gi (now 4Gi)". For nil, it returns all of them.
func shortfall(clusterSpec string, cluster *unstructured.Unstructured) (values []string) {
	var spec map[string]any
	_ = utiljson.Unmarshal([]byte(clusterSpec), &spec) // a snapshot without one has no values
	for _, a := range autoscaled {
		before, found := quantityAt(spec, a.field)
		value := strings.Join(a.value, ".") + ": " + before.String()
		if found && cluster == nil {
			values = append(values, value)
		} else if found {
			if now, set := quantityAt(cluster.Object, append([]string{"spec"}, a.field...)); set && now.Cmp(before) < 0 {
				values = append(values, value+" (now "+now.String()+")")
			}
		}
	}
	return values
}

func quantityAt(object map[string]any, field []string) (resource.Quantity, bool) {
	value, found, _ := unstructured.NestedFieldNoCopy(object, field...)
	q, err := resource.ParseQuantity(fmt.Sprint(value))
	return q, found && err == nil
}

// warnIfSmaller warns of an etcd that was installed again with default values, as Cozystack does. A restore keeps its spec.
func (t *tenant) warnIfSmaller() {
	less := shortfall(t.clusterSpec, t.cluster)
	if t.cluster == nil || len(less) == 0 {
		return
	}
	where := "those values"
	if t.ofCozystack() {
		where = "size and resources.memory in its Etcd application"
	}
	t.warnf("it is installed smaller than the lost etcd, which had %s. The restore does not change that, so the data may not fit, "+
		"or the members may run out of memory. Raise %s first", strings.Join(less, ", "), where)
}

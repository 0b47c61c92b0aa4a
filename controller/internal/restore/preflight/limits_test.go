package preflight

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func amounts(pairs ...string) corev1.ResourceList {
	list := corev1.ResourceList{}
	for i := 0; i < len(pairs); i += 2 {
		list[corev1.ResourceName(pairs[i])] = resource.MustParse(pairs[i+1])
	}
	return list
}

// chartDefaults returns the spec that the tenant's chart renders by default.
func chartDefaults() etcdv1alpha2.EtcdClusterSpec {
	return etcdv1alpha2.EtcdClusterSpec{
		Storage: etcdv1alpha2.StorageSpec{Size: resource.MustParse("4Gi")},
		Resources: corev1.ResourceRequirements{
			Limits: amounts("cpu", "1", "memory", "512Mi"), Requests: amounts("cpu", "100m", "memory", "512Mi"),
		},
	}
}

func quota(hard, used corev1.ResourceList, scopes ...corev1.ResourceQuotaScope) []corev1.ResourceQuota {
	return []corev1.ResourceQuota{{
		Name: "q", Spec: corev1.ResourceQuotaSpec{Scopes: scopes},
		Status: corev1.ResourceQuotaStatus{Hard: hard, Used: used},
	}}
}

func priority(operator corev1.ScopeSelectorOperator, values ...string) []corev1.ResourceQuota {
	q := quota(amounts("pods", "2"), amounts("pods", "0"))
	q[0].Spec.ScopeSelector = &corev1.ScopeSelector{MatchExpressions: []corev1.ScopedResourceSelectorRequirement{
		{ScopeName: corev1.ResourceQuotaScopePriorityClass, Operator: operator, Values: values},
	}}
	return q
}

func limitRange(item corev1.LimitRangeItem) []corev1.LimitRange {
	if item.Type == "" {
		item.Type = corev1.LimitTypeContainer
	}
	return []corev1.LimitRange{{Name: "r", Spec: corev1.LimitRangeSpec{Limits: []corev1.LimitRangeItem{item}}}}
}

// The running cluster has three members with the chart's defaults, created before any of these limits.
func TestQuotasAndLimitRangesRefuseNewMembers(t *testing.T) {
	small := corev1.LimitRangeItem{
		Default: amounts("cpu", "250m", "memory", "128Mi"), DefaultRequest: amounts("cpu", "25m", "memory", "128Mi"),
	}
	large := corev1.LimitRangeItem{Default: amounts("cpu", "250m", "memory", "1Gi"), DefaultRequest: amounts("cpu", "250m", "memory", "1Gi")}
	gold := "gold.storageclass.storage.k8s.io/"
	for _, c := range []struct {
		name    string
		quotas  []corev1.ResourceQuota
		ranges  []corev1.LimitRange
		change  func(*etcdv1alpha2.EtcdClusterSpec)
		refusal string // a substring, or empty if the members are admitted
	}{
		{"a quota on limits, and no default for them", quota(amounts("limits.memory", "8Gi"), amounts("limits.memory", "1536Mi")), nil, nil,
			`ResourceQuota "q" covers limits.memory, so every container must specify it, but the etcd-operator's init container ` +
				`"install-tools" does not: add a LimitRange for containers with default.memory`},
		{"the same on CPUs", quota(amounts("limits.cpu", "8"), amounts("limits.cpu", "3")), nil, nil, `with default.cpu`},
		{"with a default", quota(amounts("limits.memory", "8Gi"), amounts("limits.memory", "1536Mi")), limitRange(small), nil, ""},
		{"requests are specified", quota(amounts("requests.memory", "1536Mi", "cpu", "300m"),
			amounts("requests.memory", "1536Mi", "cpu", "300m")), nil, nil, ""},
		{"a quota that is used up", quota(amounts("limits.memory", "1536Mi"), amounts("limits.memory", "1536Mi")), limitRange(small), nil, ""},
		{"the same, and the default is larger than a member",
			quota(amounts("limits.memory", "1536Mi"), amounts("limits.memory", "1536Mi")), limitRange(large), nil,
			`ResourceQuota "q" allows 1536Mi of limits.memory; the new members need 2Gi (1Gi of it for the etcd-operator's ` +
				`init container "install-tools", from a LimitRange default), and others use 0`},
		{"other workloads use too much", quota(amounts("requests.memory", "2Gi"), amounts("requests.memory", "3Gi")), nil, nil,
			`others use 1280Mi (largest: Pod web 1Gi, Pod job 256Mi)`},
		{"the quota still counts a cluster that was just deleted", quota(amounts("memory", "3Gi"), amounts("memory", "4352Mi")), nil, nil, ""},
		{"the cluster was made smaller to fit a lower quota", quota(amounts("memory", "768Mi"), amounts("memory", "1536Mi")), nil,
			func(s *etcdv1alpha2.EtcdClusterSpec) { s.Resources.Requests = amounts("memory", "256Mi") }, ""},
		{"it was made larger", quota(amounts("memory", "2Gi"), amounts("memory", "1536Mi")), nil,
			func(s *etcdv1alpha2.EtcdClusterSpec) {
				s.Resources = corev1.ResourceRequirements{Limits: amounts("memory", "1Gi")}
			}, "need 3Gi, and others use 0"},
		{"too few Pods", quota(amounts("pods", "2"), amounts("pods", "3")), nil, nil, `allows 2 of pods; the new members need 3`},
		{"other objects", quota(amounts("secrets", "2"), amounts("secrets", "3")), nil, nil, ""},
		{"one cluster", quota(amounts("count/etcdclusters.etcd-operator.cozystack.io", "1"),
			amounts("count/etcdclusters.etcd-operator.cozystack.io", "1")), nil, nil, ""},
		{"services", quota(amounts("count/services", "2"), amounts("count/services", "3")), nil, nil, "allows 2 of count/services"},

		{"storage", quota(amounts("requests.storage", "12Gi"), amounts("requests.storage", "12Gi")), nil, nil, ""},
		{"storage of a class", quota(amounts(gold+"requests.storage", "4Gi"), amounts(gold+"requests.storage", "12Gi")), nil, nil,
			"allows 4Gi of " + gold + "requests.storage"},
		{"claims of a class", quota(amounts(gold+"persistentvolumeclaims", "2"), amounts(gold+"persistentvolumeclaims", "3")), nil, nil,
			"allows 2 of " + gold},
		{"another class", quota(amounts("tin.storageclass.storage.k8s.io/requests.storage", "0"),
			amounts("tin.storageclass.storage.k8s.io/requests.storage", "0")), nil, nil, ""},
		{"storage of members in memory", quota(amounts("requests.storage", "2Gi"), amounts("requests.storage", "12Gi")), nil,
			func(s *etcdv1alpha2.EtcdClusterSpec) { s.Storage.Medium = etcdv1alpha2.StorageMediumMemory }, ""},
		{"ephemeral storage", quota(amounts("requests.ephemeral-storage", "2Gi"), amounts("requests.ephemeral-storage", "0")),
			limitRange(corev1.LimitRangeItem{DefaultRequest: amounts("ephemeral-storage", "1Gi")}), nil, "need 3Gi"},

		{"best effort", quota(amounts("pods", "2"), amounts("pods", "0"), corev1.ResourceQuotaScopeBestEffort), nil, nil, ""},
		{"not best effort", quota(amounts("pods", "2"), amounts("pods", "3"), corev1.ResourceQuotaScopeNotBestEffort), nil, nil,
			"allows 2 of pods"},
		{"terminating", quota(amounts("limits.memory", "0"), amounts("limits.memory", "0"), corev1.ResourceQuotaScopeTerminating), nil, nil, ""},
		{"not terminating", quota(amounts("limits.memory", "8Gi"), amounts("limits.memory", "1536Mi"),
			corev1.ResourceQuotaScopeNotTerminating), nil, nil, "every container must specify it"},
		{"their priority", priority(corev1.ScopeSelectorOpIn, "tenant"), nil, nil, "allows 2 of pods"},
		{"any priority", priority(corev1.ScopeSelectorOpExists), nil, nil, "allows 2 of pods"},
		{"another priority", priority(corev1.ScopeSelectorOpNotIn, "tenant"), nil, nil, ""},

		{"a ratio that the chart's CPUs exceed", nil, limitRange(corev1.LimitRangeItem{
			MaxLimitRequestRatio: amounts("cpu", "4"), Default: amounts("cpu", "100m"), DefaultRequest: amounts("cpu", "100m"),
		}), nil, `container "etcd" requests 100m of cpu with a limit of 1, and in a Container the limit may be at most 4 times the request: ` +
			`change spec.resources of the EtcdCluster, or the item in LimitRange "r"`},
		{"the same without a default", nil, limitRange(corev1.LimitRangeItem{MaxLimitRequestRatio: amounts("cpu", "10")}), nil,
			`init container "install-tools" has no request or no limit of cpu`},
		{"more CPU than the init container requests", nil, limitRange(corev1.LimitRangeItem{Min: amounts("cpu", "100m")}), nil,
			`init container "install-tools" requests 50m of cpu, and a Container must have at least 100m: its requests are fixed`},
		{"a default below what it requests", nil, limitRange(corev1.LimitRangeItem{Default: amounts("memory", "32Mi")}), nil,
			`init container "install-tools" requests 64Mi of memory, and its limit is 32Mi`},
		{"a maximum without a default", nil, limitRange(corev1.LimitRangeItem{Max: amounts("memory", "1Gi")}), nil,
			`init container "install-tools" has no limit of memory`},
		{"a maximum", nil, limitRange(corev1.LimitRangeItem{Max: amounts("memory", "256Mi"), Default: amounts("memory", "256Mi")}), nil,
			`container "etcd" has 512Mi of memory, and a Container may have at most 256Mi`},
		{"of a Pod", nil, limitRange(corev1.LimitRangeItem{Type: corev1.LimitTypePod, Max: amounts("cpu", "500m")}), nil,
			"a member's Pod has 1 of cpu, and a Pod may have at most 500m"},
		{"of a claim", nil, limitRange(corev1.LimitRangeItem{Type: corev1.LimitTypePersistentVolumeClaim, Max: amounts("storage", "2Gi")}), nil,
			"a member's volume claim has 4Gi of storage, and a PersistentVolumeClaim may have at most 2Gi"},
		{"a claim of no size, which gets the operator's default", nil,
			limitRange(corev1.LimitRangeItem{Type: corev1.LimitTypePersistentVolumeClaim, Min: amounts("storage", "1Gi")}),
			func(s *etcdv1alpha2.EtcdClusterSpec) { s.Storage.Size = resource.Quantity{} }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			running := ClusterObjects(chartDefaults(), "gold", "tenant")
			running.Pods[0].Spec.InitContainers = nil
			spec := chartDefaults()
			if c.change != nil {
				c.change(&spec)
			}
			others := Objects{Pods: []corev1.Pod{otherPod("job", "256Mi"), otherPod("web", "1Gi"), otherPod("idle", "0")}}
			got := Limits{Quotas: c.quotas, Ranges: c.ranges}.Refusal(ClusterObjects(spec, "gold", "tenant"), running, others)
			if c.refusal == "" {
				require.Empty(t, got)
				return
			}
			require.Contains(t, got, c.refusal)
		})
	}
}

func otherPod(name, memory string) corev1.Pod {
	return corev1.Pod{Name: name, Spec: corev1.PodSpec{Containers: []corev1.Container{
		{Resources: corev1.ResourceRequirements{Requests: amounts("memory", memory)}},
	}}}
}

// A terminated Pod counts against count/pods only.
func TestTerminatedPodFreesNoQuota(t *testing.T) {
	running := ClusterObjects(chartDefaults(), "", "")
	for i := range running.Pods {
		running.Pods[i].Status.Phase = corev1.PodFailed
	}
	l := Limits{Quotas: quota(amounts("pods", "3"), amounts("pods", "1"))}
	require.Contains(t, l.Refusal(ClusterObjects(chartDefaults(), "", ""), running, Objects{Pods: []corev1.Pod{otherPod("web", "0")}}),
		"others use 1")
	l = Limits{Quotas: quota(amounts("count/pods", "3"), amounts("count/pods", "3"))}
	require.Empty(t, l.Refusal(ClusterObjects(chartDefaults(), "", ""), running, Objects{}))
}

// Cozystack gives a tenant with quotas a default limit of 128Mi.
func TestDefaultMemoryLimitMustFitTheSnapshot(t *testing.T) {
	l := Limits{Ranges: limitRange(corev1.LimitRangeItem{Default: amounts("memory", "128Mi")})}
	first := ClusterObjects(chartDefaults(), "", "").Pods[0]
	require.Empty(t, memoryProblem(new(l.Defaulted(first)), 2<<30))
	require.Contains(t, memoryProblem(new(l.Defaulted(first)), 6<<30), "raise default.memory there")
	require.Contains(t, memoryProblem(new(l.Defaulted(first)), 6<<30), "takes about 160Mi")
	require.Empty(t, memoryProblem(&first, 6<<30))
}

func TestAQuotaRefusalNamesAnAPIServer(t *testing.T) {
	server := corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "kube-apiserver"}}}}
	limits := Limits{Quotas: quota(amounts("pods", "0"), amounts("pods", "0"))}
	refusal := limits.Refusal(Objects{Pods: []corev1.Pod{server}}, Objects{}, Objects{})
	require.Contains(t, refusal, "the new API server needs 1")
}

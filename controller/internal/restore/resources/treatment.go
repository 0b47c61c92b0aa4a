package resources

// Treatment is what a live restore does with the objects of a type.
type Treatment int

// These are the treatments. A resource that the table lacks, such as a custom resource, is Restored.
const (
	// Restored objects are written, with one exception. The restore neither creates nor deletes an object whose
	// controller has moved on, unless that controller is restored too. A controller has moved on if it has changed
	// since the snapshot, or has replaced its dependents. Missing Secrets and ConfigMaps are created even then.
	Restored Treatment = iota
	// Data is restored whatever its owner does, because no controller can recreate it.
	Data
	// Warned objects are restored, with a warning if they are recreated.
	Warned
	// Running objects are left to their controller once it has replaced them, even if that controller is restored.
	Running
	// Scheduled objects are restored without rewinding their last run.
	Scheduled
	// WithService objects record an allocated address. They exist exactly if their Service has that address.
	WithService
	// CreatedOnly objects describe a machine. They are created if they are missing, but never changed or deleted,
	// because a kubelet registers only at startup, and Cluster API deletes the machine of a missing Node.
	CreatedOnly
	// LeftAlone objects record what has happened outside etcd, and are never written.
	LeftAlone
)

// resourcesByTreatment lists every built-in resource.
var resourcesByTreatment = map[Treatment][]string{
	Restored: {
		"apiservices.apiregistration.k8s.io",
		"clusterrolebindings",
		"clusterroles",
		"clustertrustbundles",
		"compositepodgroups",
		"configmaps",
		"controllerrevisions",
		"csidrivers",
		"daemonsets",
		"deployments",
		"deviceclasses",
		"devicetaintrules",
		"endpoints",
		"endpointslices",
		"flowschemas",
		"horizontalpodautoscalers",
		"ingressclasses",
		"ingresses",
		"limitranges",
		"mutatingadmissionpolicies",
		"mutatingadmissionpolicybindings",
		"networkpolicies",
		"poddisruptionbudgets",
		"podgroups",
		"podtemplates",
		"priorityclasses",
		"prioritylevelconfigurations",
		"replicasets",
		"replicationcontrollers",
		"resourceclaimtemplates",
		"resourcequotas",
		"rolebindings",
		"roles",
		"runtimeclasses",
		"secrets",
		"serviceaccounts",
		"servicecidrs",
		"services",
		"statefulsets",
		"storageclasses",
		"storageversionmigrations",
		"validatingadmissionpolicies",
		"validatingadmissionpolicybindings",
		"volumeattributesclasses",
		"workloads",
	},
	Data: {
		"customresourcedefinitions.apiextensions.k8s.io",
		"namespaces",
		"persistentvolumeclaims",
		"persistentvolumes",
	},
	Warned:      {"mutatingwebhookconfigurations", "resourceclaims", "validatingwebhookconfigurations"},
	Running:     {"jobs", "pods"},
	Scheduled:   {"cronjobs"},
	WithService: {"ipaddresses"},
	CreatedOnly: {"csinodes", "nodes"},
	LeftAlone: {
		"certificatesigningrequests",
		"csistoragecapacities",
		"events",
		"evictionrequests",
		"evictions",
		"leasecandidates",
		"leases",
		"podcertificaterequests",
		"resourcepoolstatusrequests",
		"resourceslices",
		"storageversions",
		"volumeattachments",
	},
}

// treatments has the same table, by resource.
var treatments = indexByResource(resourcesByTreatment)

func indexByResource(table map[Treatment][]string) map[string]Treatment {
	index := map[string]Treatment{}
	for treatment, resources := range table {
		for _, resource := range resources {
			index[resource] = treatment
		}
	}
	return index
}

// TreatmentOf returns the treatment of a resource.
func TreatmentOf(resource string) Treatment {
	return treatments[resource]
}

package cluster

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/util/sets"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// restoreWrite is a write that a restore causes in the tenant's namespace, whichever program makes it.
type restoreWrite struct {
	method string
	// pair is the admission operation and the resource, such as "CREATE pods".
	pair string
	// waitsFor is set if the job may wait for a denial to end. It matches the message that names the awaited object.
	// The section "Dry runs of writes" in the STATES.md of package restorejob lists these writes.
	waitsFor string
	// late leaves out the safety snapshot and the download check. They would only take time, or their Pods would meet
	// the denial before the downtime.
	late bool
	// ofSafetySnapshot means that only the safety snapshot makes the write.
	ofSafetySnapshot bool
}

var restoreWrites = []restoreWrite{
	{method: "Replace", pair: "CREATE configmaps"},
	{method: "Replace", pair: "UPDATE configmaps"},
	{method: "Live", pair: "CREATE etcdrestorereports"},
	{method: "Live", pair: "UPDATE etcdrestorereports"},
	{method: "Replace", pair: "UPDATE etcdprotections"},

	// A live restore of one control plane makes these four writes only if it cannot save that control plane alone.
	{method: "Replace", pair: "CREATE etcdsnapshots", ofSafetySnapshot: true},
	{method: "Replace", pair: "DELETE etcdsnapshots"},
	{method: "Replace", pair: "CREATE jobs", waitsFor: `safety snapshot "\S+" is waiting`},
	{method: "Replace", pair: "DELETE jobs"},
	{method: "Live", pair: "CREATE backups", ofSafetySnapshot: true},
	{method: "Live", pair: "UPDATE backups"},

	{method: "Replace", pair: "UPDATE namespaces"},
	{method: "Replace", pair: "CREATE etcdclusters"},
	{method: "Replace", pair: "UPDATE etcdclusters"},
	{method: "Replace", pair: "DELETE etcdclusters"},
	{method: "Replace", pair: "CREATE etcdmembers", waitsFor: `create an EtcdMember`, late: true},
	{method: "Replace", pair: "UPDATE etcdmembers"},
	{method: "Replace", pair: "DELETE etcdmembers", waitsFor: `EtcdMember etcd-`, late: true},
	{method: "Replace", pair: "CREATE persistentvolumeclaims"},
	{method: "Replace", pair: "UPDATE persistentvolumeclaims"},
	{method: "Replace", pair: "DELETE persistentvolumeclaims", waitsFor: `PersistentVolumeClaim data-`, late: true},
	{method: "Replace", pair: "CREATE services"},
	{method: "Replace", pair: "UPDATE services", waitsFor: `update Service etcd and Service etcd-client`, late: true},
	{method: "Replace", pair: "DELETE services", waitsFor: `Service etcd`, late: true},
	{method: "Replace", pair: "CREATE poddisruptionbudgets", late: true},
	{method: "Replace", pair: "DELETE poddisruptionbudgets", waitsFor: `PodDisruptionBudget etcd`, late: true},
	{method: "Replace", pair: "CREATE pods"},
	{method: "Replace", pair: "UPDATE pods", waitsFor: `EtcdMember etcd-`, late: true},
	{method: "Replace", pair: "DELETE pods"},
	{method: "Replace", pair: "CREATE pods/binding", waitsFor: `(EtcdMember|Pod) etcd-`, late: true},
	{method: "Replace", pair: "CREATE pods/eviction", waitsFor: `Pod \S+ is not evicted yet`, late: true},

	// This is the mark, which only the control plane of a Kubernetes application gets.
	{method: "Live", pair: "UPDATE namespaces"},
	{method: "Live", pair: "UPDATE etcdclusters"},
	{method: "Live", pair: "UPDATE tenantcontrolplanes"},
	{method: "Live", pair: "UPDATE deployments/scale"},
	// Kamaji makes this write if it finds something to change after the pause.
	{method: "Live", pair: "UPDATE deployments", late: true},
	{method: "Live", pair: "UPDATE replicasets", waitsFor: `Pods of \S+ are still running|is at zero`, late: true},
	{method: "Live", pair: "UPDATE services", late: true},
	{method: "Live", pair: "CREATE pods"},
	{method: "Live", pair: "DELETE pods", waitsFor: `Pods of \S+ are still running`},
	{method: "Live", pair: "CREATE pods/binding", waitsFor: `an API server of \S+/kubernetes`, late: true},
	{method: "Live", pair: "CREATE serviceaccounts/token", waitsFor: `an API server of \S+/kubernetes`, late: true},
}

// name returns the value of OPERATION that selects the write, such as "replace-create-pods-binding".
func (w restoreWrite) name() string {
	return strings.ToLower(strings.NewReplacer(" ", "-", "/", "-").Replace(w.method + " " + w.pair))
}

// TestRestoreWritesAreListed runs both methods, and compares the API server's audit log with restoreWrites.
func TestRestoreWritesAreListed(t *testing.T) {
	c := connect(t)
	path := setting("AUDIT_LOG", "")
	if path == "" {
		t.Skip("needs AUDIT_LOG; see README.md")
	}
	b := newLiveBench(t, c)
	log, err := os.Open(path)
	require.NoError(t, err)
	defer func() { _ = log.Close() }()
	_, err = log.Seek(0, io.SeekEnd)
	require.NoError(t, err)

	for _, method := range []string{"Replace", "Live"} {
		restore := b.restoreWith(restoreWrite{method: method})
		b.mustSucceed(restore)
		b.awaitCleanup(restore)
	}
	seen := writesIn(t, log, b.namespace)
	require.NotEmpty(t, seen, "%s is not the audit log of this cluster", path)

	listed := sets.New[string]()
	for _, write := range restoreWrites {
		listed.Insert(write.pair)
	}
	t.Logf("listed, but not in this log: %q", sets.List(listed.Difference(seen)))
	require.Empty(t, sets.List(seen.Difference(listed)), "add these writes to restoreWrites")
}

// awaitCleanup waits until the controller has nothing left to do for a RestoreJob.
func (tn *tenant) awaitCleanup(restore job) {
	eventually(tn.t, "the cleanup of "+restore.name, func(ctx context.Context) error {
		object := &backupsv1alpha1.RestoreJob{}
		if err := tn.Get(ctx, tn.key(restore.name), object); err != nil {
			return err
		}
		ours := slices.ContainsFunc(object.Finalizers, func(f string) bool { return strings.HasPrefix(f, "cozy-etcd.io/") })
		return unless(!ours, "it has the finalizers %q", object.Finalizers)
	})
}

// auditEvent has the fields of an audit.k8s.io/v1 Event that describe a write.
type auditEvent struct {
	Verb           string
	RequestURI     string
	ObjectRef      struct{ Namespace, Name, Resource, Subresource string }
	ResponseStatus struct{ Code int }
}

var admissionOperations = map[string]string{
	"create":           "CREATE",
	"update":           "UPDATE",
	"patch":            "UPDATE",
	"delete":           "DELETE",
	"deletecollection": "DELETE",
}

var ignoredResources = []string{"events", "leases", "endpoints", "endpointslices", "restorejobs"}

// pairIn returns the operation and resource of a write that was stored in the namespace, or "".
func (e auditEvent) pairIn(namespace string) string {
	object := e.ObjectRef
	isNamespace := object.Resource == "namespaces" && object.Name == namespace
	if object.Namespace != namespace && !isNamespace {
		return ""
	}
	if object.Subresource == "status" || slices.Contains(ignoredResources, object.Resource) {
		return ""
	}
	stored := e.ResponseStatus.Code/100 == 2 && !strings.Contains(e.RequestURI, "dryRun=")
	operation := admissionOperations[e.Verb]
	if !stored || operation == "" {
		return ""
	}

	// A server-side apply creates an object with a patch.
	if e.ResponseStatus.Code == http.StatusCreated {
		operation = "CREATE"
	}
	return operation + " " + strings.TrimSuffix(object.Resource+"/"+object.Subresource, "/")
}

// writesIn returns the pairs in an audit log. It ignores a last line that is still being written.
func writesIn(t *testing.T, log io.Reader, namespace string) sets.Set[string] {
	pairs := sets.New[string]()
	lines := bufio.NewReader(log)
	for {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return pairs.Delete("")
		}
		require.NoError(t, err)
		var event auditEvent
		require.NoError(t, json.Unmarshal(line, &event), "%s", line)
		pairs.Insert(event.pairIn(namespace))
	}
}

func TestOnlyStoredWritesAreTakenFromAnAuditLog(t *testing.T) {
	var log strings.Builder
	record := func(verb, uri, object string, code int) {
		fmt.Fprintf(&log, `{"verb":%q,"requestURI":%q,"objectRef":{%s},"responseStatus":{"code":%d}}`+"\n",
			verb, uri, object, code)
	}
	record("create", "/", `"namespace":"a","resource":"pods","subresource":"binding"`, 201)
	record("patch", "/", `"namespace":"a","resource":"secrets"`, 201)
	record("patch", "/", `"name":"a","resource":"namespaces"`, 200)
	record("patch", "/", `"namespace":"a","resource":"pods","subresource":"status"`, 200)
	record("create", "/?dryRun=All", `"namespace":"a","resource":"services"`, 201)
	record("delete", "/", `"namespace":"a","resource":"services"`, 404)
	record("delete", "/", `"namespace":"b","resource":"services"`, 200)
	record("update", "/", `"namespace":"a","resource":"leases"`, 200)
	log.WriteString(`{"verb":"cre`)

	pairs := writesIn(t, strings.NewReader(log.String()), "a")
	require.Equal(t, []string{"CREATE pods/binding", "CREATE secrets", "UPDATE namespaces"}, sets.List(pairs))
}

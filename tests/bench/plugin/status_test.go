package plugin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/bench/memory"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// BenchmarkStatus compares "status -A" with reading the same EtcdClusters, Plans and Backups as "kubectl get -A -o json" does, without
// its printing. BENCH_TENANTS is the number of etcds; each has ten Backups. The result is the best of three alternating rounds.
// The goal is at most 5 s with 20,000 Backups.
func BenchmarkStatus(b *testing.B) {
	tenants, err := strconv.Atoi(cmp.Or(os.Getenv("BENCH_TENANTS"), "2000"))
	require.NoError(b, err)
	stage.Silence()
	e, err := env.Start(b.Context(), env.Options{
		Name: "status", APIServerHeap: "4GiB", NoOperator: true, NoFlux: true, NoKamaji: true, NoCertManager: true, NoS3: true,
	})
	require.NoError(b, err)
	b.Cleanup(e.Stop)
	binary := filepath.Join(e.Dir, "kubectl-cozy_etcd")
	out, err := exec.CommandContext(b.Context(), "go", "build", "-o", binary, "../../../controller/cmd/kubectl-cozy_etcd").CombinedOutput()
	require.NoError(b, err, string(out))
	plantTenants(b, e, tenants)
	require.Eventually(b, func() bool {
		count, err := listLikeKubectl(b.Context(), e.Client)
		return err == nil && count == tenants*(backupsPerTenant+2)
	}, 5*time.Minute, time.Second, "the API server does not serve all objects")

	status := time.Hour
	plain := time.Hour
	cpu := time.Hour
	kib := int64(0)
	for range 3 {
		began := time.Now()
		_, err := listLikeKubectl(b.Context(), e.Client)
		require.NoError(b, err)
		plain = min(plain, time.Since(began))

		var output strings.Builder
		cmd := exec.CommandContext(b.Context(), binary, "status", "-A", "--kubeconfig", e.Kubeconfig)
		cmd.Stdout = &output
		cmd.Stderr = io.Discard
		began = time.Now()
		require.NoError(b, cmd.Start())
		peak := memory.Anonymous(cmd.Process.Pid)
		err = cmd.Wait()
		status = min(status, time.Since(began))
		kib = max(kib, peak())
		// No controller runs, so the plugin reads all objects, and reports the health as unknown.
		require.Equal(b, 3, cmd.ProcessState.ExitCode(), "%v: %.1000s", err, &output)
		require.Equal(b, tenants, strings.Count(output.String(), " Protected "))
		cpu = min(cpu, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(status.Seconds(), "status-s")
	b.ReportMetric(cpu.Seconds(), "status-cpu-s")
	b.ReportMetric(float64(kib)/1024, "status-MiB")
	b.ReportMetric(plain.Seconds(), "lists-s")
	b.ReportMetric(status.Seconds()/plain.Seconds(), "status/lists")
}

func listLikeKubectl(ctx context.Context, c client.Reader) (count int, err error) {
	const chunkSize = 500
	for _, kind := range []struct{ apiVersion, kind string }{
		{etcdv1alpha2.GroupVersion.String(), "EtcdClusterList"},
		{backupsv1alpha1.GroupVersion.String(), "PlanList"},
		{backupsv1alpha1.GroupVersion.String(), "BackupList"},
	} {
		for next, more := "", true; more; more = next != "" {
			page := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": kind.apiVersion, "kind": kind.kind}}
			if err := c.List(ctx, page, client.Limit(chunkSize), client.Continue(next)); err != nil {
				return 0, err
			}
			count = count + len(page.Items)
			next = page.GetContinue()
		}
	}
	return count, nil
}

// plantTenants creates one tenant through the API, for realistic managed fields, and writes the others to etcd as copies of it.
func plantTenants(b *testing.B, e *env.Env, tenants int) {
	require.NoError(b, e.Namespace(b.Context(), modelNamespace))
	models := map[string]string{}
	uids := []string{}
	for _, o := range createModelTenant(b, e.Client) {
		kind, err := e.Client.GroupVersionKindFor(o)
		require.NoError(b, err)
		o.GetObjectKind().SetGroupVersionKind(kind)
		o.SetResourceVersion("")
		raw, err := json.Marshal(o)
		require.NoError(b, err)
		models[fmt.Sprintf("%s/%ss/%s/%s", kind.Group, strings.ToLower(kind.Kind), modelNamespace, o.GetName())] = string(raw)
		uids = append(uids, string(o.GetUID()))
	}
	batch := map[string]json.RawMessage{}
	for i := 1; i < tenants; i++ {
		pairs := []string{modelNamespace, fmt.Sprintf("tenant-%05d", i)}
		for _, uid := range uids {
			pairs = append(pairs, uid, fmt.Sprintf("%08x", i)+uid[8:])
		}
		rename := strings.NewReplacer(pairs...)
		for key, object := range models {
			batch[rename.Replace(key)] = json.RawMessage(rename.Replace(object))
		}
		if i%10 == 0 || i == tenants-1 {
			require.NoError(b, e.Kube.Plant(b.Context(), batch))
			clear(batch)
		}
	}
}

package why

import (
	"context"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// applyAdvice adds a remedy to a finding. etcd is the name of the etcd, or "" if that is not known. repeatArgs are the
// plugin's arguments that repeat the operation, or nil. If the remedy's command needs a value that is missing, the
// finding gets only the remedy's text.
func (w *walker) applyAdvice(f *Finding, remedy remedies.Remedy, etcd string, repeatArgs []string) {
	if remedy.AddFlag != "" && repeatArgs != nil {
		args := append(slices.Clone(repeatArgs), remedy.AddFlag)
		f.advise(remedy.Text+":", w.Hints.Plugin(args...))
		return
	}

	lacksEtcdName := etcd == "" && strings.Contains(remedy.Command, remedies.EtcdPlaceholder)
	if remedy.Command == "" || lacksEtcdName {
		f.advise(remedy.Text+".", "")
		return
	}

	args := strings.Fields(remedy.Command)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], remedies.EtcdPlaceholder, etcd)
	}
	f.advise(remedy.Text+":", w.Hints.Kubectl(args...))
}

// specOwnerOf returns who owns the spec of an etcd. If the EtcdCluster cannot be read, the advice is that for a chart.
func (w *walker) specOwnerOf(ctx context.Context, etcd string) observed.SpecOwner {
	cluster := &etcdv1alpha2.EtcdCluster{}
	if etcd == "" || w.Reader.Get(ctx, client.ObjectKey{Namespace: w.Hints.Namespace, Name: etcd}, cluster) != nil {
		return observed.SpecOwner{}
	}
	return cozystack.SpecOwnerOf(cluster)
}

// adviseOnCondition adds a condition and its advice to a finding, if the tables have advice for the condition's reason.
func (w *walker) adviseOnCondition(f *Finding, condition metav1.Condition, etcd string, tables ...remedies.Table) {
	remedy, known := remedies.Lookup(condition.Reason, tables...)
	if !known {
		return
	}
	w.applyAdvice(f, remedy, etcd, nil)
	if condition.Message != f.Message {
		f.addConditionDetail(condition)
	}
}

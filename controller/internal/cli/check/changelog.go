package check

import (
	"cmp"
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// writerName is the label app.kubernetes.io/name of the Deployments that write change logs, one for each shard.
const writerName = "etcd-change-log-writer"

// checkChangeLogs checks the writer if a Plan uses it. A tenant cannot read the writer, but still learns of the lag from the Plan.
func (c *checker) checkChangeLogs(ctx context.Context, r *result) error {
	etcds, _ := c.etcds() // other checks report the error
	var behind result
	logged := 0
	for _, e := range etcds {
		if !e.ChangeLog.Enabled() {
			continue
		}
		logged++
		if behind.present(e, protectionv1alpha1.AreaChangeLog); !e.ChangeLog.Behind && len(e.ChangeLog.Windows) == 0 {
			r.warnf("%s/%s cannot be restored to a time yet: %s", e.Namespace, e.Name, e.ChangeLog.Message)
		}
	}
	if logged == 0 {
		return errUnused
	}
	shards, err := c.checkWriter(ctx, r)
	r.Failures, r.Warnings = append(r.Failures, behind.Failures...), append(r.Warnings, behind.Warnings...) // they follow their causes
	r.Summary = fmt.Sprintf("%s %s the changes of %s", text.Count(shards, "writer"), text.Form(shards, "records", "record"),
		text.Count(logged, "etcd"))
	return err
}

func (c *checker) checkWriter(ctx context.Context, r *result) (shards int, err error) {
	controller, err := c.controller()
	if controller == nil || err != nil {
		return 0, cmp.Or(err, error(skip("needs the controller's Deployment")))
	}
	err = command.Each(ctx, c, &appsv1.DeploymentList{}, func(d *appsv1.Deployment) {
		shards++
		checkAvailable(r, d)
	}, client.InNamespace(controller.Namespace), client.MatchingLabels{etcdv1alpha2.LabelName: writerName})
	if err != nil {
		return 0, err
	}
	if shards == 0 {
		r.failf("A Plan enables the change log, but no writer is installed. %s with changeLogWriter.enabled=true.", upgradeChart)
	}
	keys, err := logstate.TrustedKeys(ctx, c, controller.Namespace)
	if err == nil && len(keys) == 0 {
		r.failf("ConfigMap %s/%s has no public key, so no change log can be verified. The controller adds it; see its log.",
			controller.Namespace, logstate.KeysConfigMap)
	}
	return shards, err
}

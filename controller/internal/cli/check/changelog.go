package check

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// writerName is the label app.kubernetes.io/name of the Deployments that write change logs. Each shard has its own
// Deployment.
const writerName = "etcd-change-log-writer"

// checkChangeLogs checks the change logs and their writer, if a Plan enables a log. A tenant cannot read the writer's
// Deployments, but still learns of a lag from the Plan.
func (c *checker) checkChangeLogs(ctx context.Context, r *result) error {
	etcds, _ := c.etcds() // Other checks report the error.
	var logsBehind result
	logs := 0
	for _, e := range etcds {
		if !e.ChangeLog.Enabled() {
			continue
		}
		logs++
		logsBehind.addProblems(e, protectionv1alpha1.AreaChangeLog)
		// A window is a period in which any moment can be restored. A log that is behind has been reported already.
		if !e.ChangeLog.Behind && len(e.ChangeLog.Windows) == 0 {
			r.warnf("%s/%s cannot be restored to a time yet: %s", e.Namespace, e.Name, e.ChangeLog.Message)
		}
	}
	if logs == 0 {
		return errUnused
	}

	// The writer's problems come first, because they may be why logs are behind.
	shards, err := c.checkWriter(ctx, r)
	r.Failures = append(r.Failures, logsBehind.Failures...)
	r.Warnings = append(r.Warnings, logsBehind.Warnings...)
	if err != nil {
		return err
	}

	r.Summary = fmt.Sprintf("%s %s the changes of %s",
		text.Count(shards, "writer"), text.Form(shards, "records", "record"), text.Count(logs, "etcd"))
	return nil
}

// checkWriter checks that the writer is available, and that its logs can be verified. It returns the number of shards.
func (c *checker) checkWriter(ctx context.Context, r *result) (shards int, err error) {
	controller, err := c.requireController()
	if err != nil {
		return 0, err
	}

	checkShard := func(deployment *appsv1.Deployment) {
		shards++
		checkAvailable(r, deployment)
	}
	err = command.Each(ctx, c, &appsv1.DeploymentList{}, checkShard,
		client.InNamespace(controller.Namespace), client.MatchingLabels{etcdv1alpha2.LabelName: writerName})
	if err != nil {
		return 0, err
	}
	if shards == 0 {
		r.failf("A Plan enables the change log, but no writer is installed. %s with changeLogWriter.enabled=true.",
			upgradeChart)
	}

	keys, err := changelogstate.TrustedKeys(ctx, c, controller.Namespace)
	if err != nil {
		return 0, err
	}
	if len(keys) == 0 {
		r.failf("ConfigMap %s/%s has no public key, so no change log can be verified. "+
			"The controller adds it; see its log.", controller.Namespace, changelogstate.KeysConfigMap)
	}
	return shards, nil
}

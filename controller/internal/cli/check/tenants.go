package check

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func (c *checker) checkDataStores(ctx context.Context, r *result) error {
	stores := assessment.DataStores{}
	err := command.Each(ctx, c, &kamajiv1alpha1.DataStoreList{}, stores.Add)
	if meta.IsNoMatchError(err) {
		r.Summary = "Kamaji is not installed"
		return nil
	}
	if err != nil {
		return err
	}
	etcds, err := c.etcds()
	count := 0
	for _, e := range etcds {
		for _, s := range stores.Of(e.Namespace, e.Name) {
			count++
			switch {
			case e.Health == protectionv1alpha1.Missing:
				r.failf("DataStore %s points at %s/%s, which does not exist. Restore the etcd, or delete the DataStore.", s.Name, e.Namespace, e.Name)
			case !s.Status.Ready:
				r.failf("DataStore %s is not ready%s. Correct its Secrets, then run helm upgrade to make Kamaji validate it again.",
					s.Name, validationError(&s))
			}
		}
	}
	r.Summary = fmt.Sprintf("%s %s ready", text.Count(count, "DataStore"), text.Form(count, "is", "are"))
	return err
}

func validationError(s *kamajiv1alpha1.DataStore) string {
	c := meta.FindStatusCondition(s.Status.Conditions, kamajiv1alpha1.ConditionDataStoreValidation)
	if c == nil || c.Status != metav1.ConditionFalse {
		return ""
	}
	return ": " + c.Message
}

func (c *checker) checkPlans(_ context.Context, r *result) error {
	etcds, err := c.etcds()
	count := 0
	for _, e := range etcds {
		if e.Health == protectionv1alpha1.ScaledToZero || e.Health == protectionv1alpha1.Missing && len(e.Plans) == 0 {
			continue // there is nothing to back up
		}
		r.present(e, protectionv1alpha1.AreaBackups, string(protectionv1alpha1.NoBackup), string(protectionv1alpha1.NoPlan),
			string(protectionv1alpha1.PlanNotReady), string(protectionv1alpha1.Overdue))
		count++
	}
	r.Summary = fmt.Sprintf("%s %s a Plan and a current Backup", text.Count(count, "etcd"), text.Form(count, "has", "have"))
	return err
}

func (c *checker) checkAutoscalers(_ context.Context, r *result) error {
	etcds, _ := c.etcds() // other checks report the error
	count := 0
	for _, e := range etcds {
		if e.Autoscaler == nil {
			continue
		}
		count++
		r.present(e, protectionv1alpha1.AreaAutoscaler)
	}
	if count == 0 {
		return errUnused
	}
	r.Summary = text.Count(count, "autoscaled etcd") + " can grow as needed"
	return nil
}

func (c *checker) checkHealth(_ context.Context, r *result) error {
	etcds, err := c.etcds()
	for _, e := range etcds {
		r.present(e, protectionv1alpha1.AreaService)
		r.present(e, protectionv1alpha1.AreaCertificates)
	}
	r.Summary = "no problem with the members, certificates, control planes or changes of " + text.Count(len(etcds), "etcd")
	if omitted := c.omitted.List(); err == nil && len(omitted) > 0 {
		return missingPermission(omitted[0].Permission)
	}
	return err
}

// present adds an etcd's problems in one area. If reasons are given, it adds only those.
func (r *result) present(e *fleet.Etcd, area protectionv1alpha1.Area, reasons ...string) {
	for _, p := range e.Attention {
		switch {
		case p.Area != area, len(reasons) > 0 && !slices.Contains(reasons, p.Reason):
		case p.Warning:
			r.warnf("%s/%s: %s", e.Namespace, e.Name, e.Describe(p))
		default:
			r.failf("%s/%s: %s", e.Namespace, e.Name, e.Describe(p))
		}
	}
}

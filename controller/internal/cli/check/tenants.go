package check

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func (c *checker) checkDataStores(ctx context.Context, r *result) error {
	// An endpoint has the etcd's namespace as one of its DNS labels. The index avoids comparing each DataStore with each etcd.
	byLabel := map[string][]kamajiv1alpha1.DataStore{}
	err := command.Each(ctx, c, &kamajiv1alpha1.DataStoreList{}, func(s *kamajiv1alpha1.DataStore) {
		kept := kamajiv1alpha1.DataStore{ObjectMeta: metav1.ObjectMeta{Name: s.Name}, Status: s.Status}
		kept.Spec.Driver, kept.Spec.Endpoints = s.Spec.Driver, s.Spec.Endpoints
		for _, label := range slices.Compact(slices.Sorted(strings.SplitSeq(strings.Join(s.Spec.Endpoints, "."), "."))) {
			byLabel[label] = append(byLabel[label], kept)
		}
	})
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
		for _, s := range kamaji.DataStoresOf(byLabel[e.Namespace], e.Namespace, e.Name) {
			count++
			switch {
			case e.Health == fleet.Missing:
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
		switch {
		case e.Health == fleet.ScaledToZero, e.Health == fleet.Missing && len(e.Plans) == 0: // there is nothing to back up
			continue
		case len(e.Plans) == 0:
			r.failf("%s/%s has no Plan. Create one, as in examples/backup/plan.yaml.", e.Namespace, e.Name)
		case e.Protection == fleet.NoBackup: // as before a new Plan's first run
			r.warnf("%s/%s: %s", e.Namespace, e.Name, e.Advice())
		case e.Protection == fleet.Overdue:
			r.failf("%s/%s: %s", e.Namespace, e.Name, e.Advice())
		}
		for _, p := range e.Plans {
			if p.Problem != "" {
				r.failf("Plan %s/%s starts no runs: %s", e.Namespace, p.Name, p.Problem)
			}
		}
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
		r.present(e, fleet.AreaAutoscaler)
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
		r.present(e, fleet.AreaService)
	}
	r.Summary = "no problem with the members, control planes or changes of " + text.Count(len(etcds), "etcd")
	if omitted := c.omitted.List(); err == nil && len(omitted) > 0 {
		return missingPermission(omitted[0].Permission)
	}
	return err
}

// present adds an etcd's problems in one area.
func (r *result) present(e *fleet.Etcd, area fleet.Area) {
	for _, p := range e.Problems() {
		switch {
		case p.Area != area:
		case p.Warning:
			r.warnf("%s/%s: %s", e.Namespace, e.Name, p.Text)
		default:
			r.failf("%s/%s: %s", e.Namespace, e.Name, p.Text)
		}
	}
}

package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// application is the status of a Kubernetes application. Its tenant may be unable to see the etcd, so it has no health.
type application struct {
	Namespace    string                        `json:"namespace"`
	Kubernetes   string                        `json:"kubernetes"`
	NewestBackup string                        `json:"newestBackup,omitempty"`
	Plans        map[string][]metav1.Condition `json:"plans"`
	Problems     []string                      `json:"problems,omitempty"`
}

func runKubernetes(ctx context.Context, env *command.Env, c client.Reader, namespace string, o options) error {
	a := application{Namespace: namespace, Kubernetes: o.target.Kubernetes, Plans: map[string][]metav1.Condition{}}
	backups, err := o.target.References(ctx, c, namespace)
	if err := cmp.Or(err, command.Each(ctx, c, &backupsv1alpha1.PlanList{}, a.addPlan, client.InNamespace(namespace))); err != nil {
		return err
	}
	newest := "none"
	if len(backups) == 0 {
		a.Problems = append(a.Problems, "it has no usable Backup")
	} else {
		b := backups[0]
		a.NewestBackup = b.Name
		newest = fmt.Sprintf("%s, %s old, %s", b.Name, terminal.Age(env.Now(), b.Spec.TakenAt.Time), b.Labels[backupsv1alpha1.LabelSourceProof])
	}
	if o.output == "" {
		a.print(env.Terminal, newest)
	} else if err := env.PrintAs(o.output, a); err != nil {
		return err
	}
	if len(a.Problems) > 0 {
		return command.Exit(command.ExitFailed)
	}
	return nil
}

func (a *application) addPlan(p *backupsv1alpha1.Plan) {
	if !p.IsDelegated() || p.Spec.ApplicationRef.Name != a.Kubernetes {
		return
	}
	a.Plans[p.Name] = slices.Clone(p.Status.Conditions)
	for _, kind := range []string{backupsv1alpha1.ConditionDelegated, backupsv1alpha1.ConditionReady, backupsv1alpha1.ConditionChangeLog} {
		if c := kinds.Condition(p.Status.Conditions, kind); c.Status == metav1.ConditionFalse && c.Reason != backupsv1alpha1.ReasonChangeLogOff {
			a.Problems = append(a.Problems, fmt.Sprintf("Plan %s: %s", p.Name, c.Reason))
			return
		}
	}
}

func (a *application) print(t *terminal.Terminal, newest string) {
	t.Printf("Kubernetes:     %s/%s\nNewest Backup:  %s\n", a.Namespace, a.Kubernetes, newest)
	for _, name := range slices.Sorted(maps.Keys(a.Plans)) {
		t.Printf("Plan %s:\n", name)
		for _, c := range a.Plans[name] {
			if c.Type != backupsv1alpha1.ConditionNextRun && c.Type != backupsv1alpha1.ConditionStalled { // they repeat Ready
				t.Printf("  %-13s %s (%s): %s\n", c.Type+":", c.Status, c.Reason, c.Message)
			}
		}
	}
	for _, problem := range a.Problems {
		t.Printf("Problem:        %s\n", terminal.Red(problem))
	}
}

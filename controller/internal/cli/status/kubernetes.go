package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// application is the status of a Kubernetes application.
type application struct {
	Namespace    string                        `json:"namespace"`
	Kubernetes   string                        `json:"kubernetes"`
	Health       protectionv1alpha1.Health     `json:"health"`
	Protection   protectionv1alpha1.Protection `json:"protection"`
	NewestBackup string                        `json:"newestBackup,omitempty"`
	NextRun      metav1.Time                   `json:"nextRun,omitzero"`
	ChangeLog    *protectionv1alpha1.ChangeLog `json:"changeLog,omitempty"`
	Plans        map[string][]metav1.Condition `json:"plans"`
	Attention    []protectionv1alpha1.Problem  `json:"attention,omitempty"`
	// Problems has Attention as text, and the problems of the application's own Plans.
	Problems []string `json:"problems,omitempty"`

	newest *protectionv1alpha1.ApplicationBackup
}

func runKubernetes(ctx context.Context, env *command.Env, namespace string, o options) error {
	source, err := fleet.NewSource(env)
	if err != nil {
		return err
	}
	a, err := readApplication(ctx, source, client.ObjectKey{Namespace: namespace, Name: o.target.Kubernetes})
	if err != nil {
		return err
	}
	if o.output == "" {
		a.print(env.Terminal, source.Now)
	} else if err := env.PrintAs(o.output, a); err != nil {
		return err
	}
	if len(a.Problems) > 0 {
		return command.Exit(command.ExitFailed)
	}
	return nil
}

func readApplication(ctx context.Context, source fleet.Source, key client.ObjectKey) (*application, error) {
	assessed, err := source.Application(ctx, key)
	if err != nil {
		return nil, err
	}
	a := &application{
		Namespace:  key.Namespace,
		Kubernetes: key.Name,
		Health:     assessed.Health,
		Protection: assessed.Protection,
		NextRun:    assessed.NextRun,
		ChangeLog:  assessed.ChangeLog,
		Plans:      map[string][]metav1.Condition{},
		Attention:  assessed.Attention,
		newest:     assessed.NewestBackup,
	}
	if a.newest == nil && a.Protection != protectionv1alpha1.NoBackup { // the verdict is unknown, or the etcd is not shared
		if a.newest, err = newestReference(ctx, source.Reader, key); err != nil {
			return nil, err
		}
	}
	if a.newest != nil {
		a.NewestBackup = a.newest.Name
	}
	for _, p := range a.Attention {
		problem := p.Message
		if len(p.Command) > 0 {
			problem += " Run: " + source.Hints.In(key.Namespace).Plugin(p.Command...)
		}
		a.Problems = append(a.Problems, problem)
	}
	if err := command.Each(ctx, source.Reader, &backupsv1alpha1.PlanList{}, a.addPlan, client.InNamespace(key.Namespace)); err != nil {
		return nil, err
	}
	return a, nil
}

// newestReference returns the application's newest Backup or nil, without knowing whether it can be restored.
func newestReference(ctx context.Context, r client.Reader, key client.ObjectKey) (*protectionv1alpha1.ApplicationBackup, error) {
	references, err := command.Target{Kubernetes: key.Name}.References(ctx, r, key.Namespace)
	if err != nil {
		return nil, err
	}
	if len(references) == 0 {
		return nil, nil
	}
	b := references[0]
	return &protectionv1alpha1.ApplicationBackup{
		Name: b.Name, TakenAt: b.Spec.TakenAt, Verification: b.Labels[backupsv1alpha1.LabelSourceProof],
	}, nil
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

func (a *application) print(t *terminal.Terminal, now time.Time) {
	newest := "none"
	if b := a.newest; b != nil {
		newest = fmt.Sprintf("%s, %s ago, %s", b.Name, terminal.Age(now, b.TakenAt.Time), cmp.Or(b.Verification, none))
	}
	table := t.Table()
	table.Row("Kubernetes:", terminal.Bold(a.Namespace+"/"+a.Kubernetes))
	table.Row("Health:", health(a.Health))
	table.Row("Protection:", protection(a.Protection))
	table.Row("Newest Backup:", newest)
	if a.ChangeLog != nil {
		table.Row("Change log:", logSummary(a.ChangeLog, now))
	}
	if !a.NextRun.IsZero() {
		table.Row("Next run:", fmt.Sprintf("in %s (%s)", terminal.Duration(a.NextRun.Sub(now)), a.NextRun.UTC().Format(time.RFC3339)))
	}
	table.Print()
	printWindows(t, a.ChangeLog, now)
	for _, name := range slices.Sorted(maps.Keys(a.Plans)) {
		t.Printf("\nPlan %s:\n", name)
		for _, c := range a.Plans[name] {
			if c.Type != backupsv1alpha1.ConditionNextRun && c.Type != backupsv1alpha1.ConditionStalled { // they repeat Ready
				t.Printf("  %-13s %s (%s): %s\n", c.Type+":", c.Status, c.Reason, c.Message)
			}
		}
	}
	terminal.PrintProblems(t.Printf, a.Problems)
}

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

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// application is the status of a Kubernetes application. Its JSON form is the output of "status -o json".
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
	// DeletedApplications are the applications of this name that are gone, and Deleted describes them, with commands.
	DeletedApplications []protectionv1alpha1.DeletedApplication `json:"deletedApplications,omitempty"`
	Deleted             []hint.Step                             `json:"deleted,omitempty"`
	// Etcd is nil unless the application has an etcd of its own.
	Etcd *ownEtcd `json:"etcd,omitempty"`
	// CozystackBackup is the newest Backup of Cozystack's own strategy, or nil. It does not count for the protection.
	CozystackBackup *protectionv1alpha1.ApplicationBackup `json:"cozystackBackup,omitempty"`
	// Problems has the entries of Attention as text, and the problems of the application's own Plans and own etcd.
	Problems []string `json:"problems,omitempty"`

	// newest describes the Backup that NewestBackup names, or is nil.
	newest *protectionv1alpha1.ApplicationBackup
	// gone means that only Backups are left of the application.
	gone bool
}

// runKubernetes prints the status of a Kubernetes application.
func runKubernetes(ctx context.Context, env *command.Env, namespace string, opts options) error {
	source, err := fleet.NewSource(env)
	if err != nil {
		return err
	}
	app, err := readApplication(ctx, source, client.ObjectKey{Namespace: namespace, Name: opts.target.Kubernetes})
	if err != nil {
		return err
	}
	c := &collector{Reader: source.Reader, restConfig: env.RESTConfig, now: source.Now}
	if err := c.addOwnEtcd(ctx, env, source, app); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	if opts.output == "" {
		app.print(env.Terminal, source.Now)
	} else if err := env.PrintAs(opts.output, app); err != nil {
		return err
	}
	for _, message := range c.errors {
		env.Notef("Not shown: %s\n", message)
	}

	if len(app.Problems) > 0 {
		return command.Exit(command.ExitFailed)
	}
	return nil
}

// readApplication reads the stored assessment of a Kubernetes application, and adds its newest Backup and its Plans.
func readApplication(ctx context.Context, source fleet.Source, key client.ObjectKey) (*application, error) {
	assessed, err := source.Application(ctx, key)
	if err != nil {
		return nil, err
	}
	app := &application{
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

	// The assessment says nothing about Backups if its verdict is unknown, or if the etcd is not shared with this
	// application. The application may still have Backups then.
	backupsNotAssessed := app.newest == nil && app.Protection != protectionv1alpha1.NoBackup
	if backupsNotAssessed {
		app.newest, err = newestReference(ctx, source.Reader, key)
		if err != nil {
			return nil, err
		}
	}
	if app.newest != nil {
		app.NewestBackup = app.newest.Name
	}

	ofCozystack, err := command.Target{Kubernetes: key.Name}.NewestCozystackBackup(ctx, source.Reader, key.Namespace)
	if err != nil {
		return nil, err
	}
	if ofCozystack != nil {
		app.CozystackBackup = &protectionv1alpha1.ApplicationBackup{Name: ofCozystack.Name, TakenAt: ofCozystack.Spec.TakenAt}
	}

	for _, problem := range app.Attention {
		message := problem.Message
		if problem.Reason == string(protectionv1alpha1.NoBackup) && app.newest == nil && ofCozystack != nil {
			message = "It has only Cozystack's Backups, which cozy-etcd neither verifies nor restores."
		}
		if len(problem.Command) > 0 {
			message += " Run: " + source.Hints.In(key.Namespace).Plugin(problem.Command...)
		}
		app.Problems = append(app.Problems, message)
	}

	err = command.Each(ctx, source.Reader, &backupsv1alpha1.PlanList{}, app.addPlan, client.InNamespace(key.Namespace))
	if err != nil {
		return nil, err
	}
	return app, nil
}

// newestReference returns the application's newest Backup that is no safety snapshot, or nil. It may not be restorable.
// The Backups of an application are called references, because they refer to Backups of its etcd.
func newestReference(
	ctx context.Context, reader client.Reader, key client.ObjectKey,
) (*protectionv1alpha1.ApplicationBackup, error) {
	references, err := command.Target{Kubernetes: key.Name}.References(ctx, reader, key.Namespace)
	if err != nil {
		return nil, err
	}
	references = slices.DeleteFunc(references, func(reference *backupsv1alpha1.Backup) bool {
		_, isDeleted := backupsv1alpha1.DeletedOf(reference)
		return isDeleted || backupstrategy.KindOf(reference).IsSafety()
	})
	if len(references) == 0 {
		return nil, nil
	}

	newest := references[0]
	return &protectionv1alpha1.ApplicationBackup{
		Name:         newest.Name,
		TakenAt:      newest.Spec.TakenAt,
		Verification: newest.Labels[backupsv1alpha1.LabelSourceVerification],
	}, nil
}

// addPlan adds the conditions and the first problem of a Plan, if the Plan backs up this application. Such a Plan is
// called delegated, because the application's etcd takes the snapshots.
func (a *application) addPlan(plan *backupsv1alpha1.Plan) {
	if !plan.IsDelegated() || plan.Spec.ApplicationRef.Name != a.Kubernetes {
		return
	}
	a.Plans[plan.Name] = slices.Clone(plan.Status.Conditions)

	conditionTypes := []string{
		backupsv1alpha1.ConditionDelegated,
		backupsv1alpha1.ConditionReady,
		backupsv1alpha1.ConditionChangeLog,
	}
	for _, conditionType := range conditionTypes {
		condition := kinds.Condition(plan.Status.Conditions, conditionType)
		isProblem := condition.Status == metav1.ConditionFalse && condition.Reason != backupsv1alpha1.ReasonChangeLogOff
		if isProblem {
			a.Problems = append(a.Problems, fmt.Sprintf("Plan %s: %s", plan.Name, condition.Reason))
			return
		}
	}
}

func (a *application) print(t *terminal.Terminal, now time.Time) {
	a.printSummary(t, now)
	printWindows(t, a.ChangeLog, now)
	a.printPlans(t)
	printDeleted(t, a.Deleted)
	terminal.PrintProblems(t.Printf, a.Problems)
}

func (a *application) printSummary(t *terminal.Terminal, now time.Time) {
	newest := "none"
	if a.newest != nil {
		age := terminal.Age(now, a.newest.TakenAt.Time)
		newest = fmt.Sprintf("%s, %s ago, %s", a.newest.Name, age, cmp.Or(a.newest.Verification, emptyCell))
	}

	table := t.Table()
	table.Row("Kubernetes:", terminal.Bold(a.Namespace+"/"+a.Kubernetes))
	table.Row("Health:", coloredHealth(a.Health))
	table.Row("Protection:", coloredProtection(a.Protection))
	if !a.gone {
		table.Row("Newest Backup:", newest)
	}
	if backup := a.CozystackBackup; backup != nil {
		table.Row("Cozystack's Backup:", fmt.Sprintf("%s, %s ago", backup.Name, terminal.Age(now, backup.TakenAt.Time)))
	}
	if a.ChangeLog != nil && !a.gone {
		table.Row("Change log:", formatChangeLog(a.ChangeLog, now))
	}
	if !a.NextRun.IsZero() {
		remaining := terminal.Duration(a.NextRun.Sub(now))
		table.Row("Next run:", fmt.Sprintf("in %s (%s)", remaining, text.Time(a.NextRun.Time)))
	}
	if a.Etcd != nil && !a.gone {
		table.Row("Own etcd:", fmt.Sprintf("%s, %s. See: %s", a.Etcd.Name, a.Etcd.Health, a.Etcd.statusCommand))
	}
	table.Print()
}

func (a *application) printPlans(t *terminal.Terminal) {
	for _, name := range slices.Sorted(maps.Keys(a.Plans)) {
		t.Printf("\nPlan %s:\n", name)
		for _, c := range a.Plans[name] {
			repeatsReady := c.Type == backupsv1alpha1.ConditionNextRun || c.Type == backupsv1alpha1.ConditionStalled
			if !repeatsReady {
				t.Printf("  %-13s %s (%s): %s\n", c.Type+":", c.Status, c.Reason, c.Message)
			}
		}
	}
}

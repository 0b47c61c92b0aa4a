package helmcontroller

import (
	"fmt"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/ext"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// health holds spec.healthCheckExprs, which are evaluated with Flux's CEL options and in Flux's order.
type health []fluxv2.HealthCheck

// of returns the expressions for a kind, or nil if the generic rules apply.
func (h health) of(kind schema.GroupVersionKind) *fluxv2.HealthCheck {
	for i := range h {
		if schema.FromAPIVersionAndKind(h[i].APIVersion, h[i].Kind).GroupKind() == kind.GroupKind() {
			return &h[i]
		}
	}
	return nil
}

// pending returns why an object is not current yet, or "" if it is. An expression that cannot be evaluated, for example
// because a field is not set yet, counts as pending.
func pending(check *fluxv2.HealthCheck, u *unstructured.Unstructured) (string, error) {
	verdicts := []struct{ expression, why string }{
		{check.InProgress, "in progress"},
		{check.Failed, "failed"},
		{check.Current, ""},
	}
	for _, c := range verdicts {
		if c.expression == "" {
			continue
		}
		holds := evaluate(c.expression, u.Object)
		switch {
		case holds != yes && holds != no:
			return holds, nil
		case holds == yes && c.why == "failed":
			return "", fmt.Errorf("%w: according to the expression %q", errStalled, c.expression)
		case holds == yes:
			return c.why, nil
		}
	}
	return "not current", nil
}

const (
	yes = "true"
	no  = "false"
)

// evaluate returns "true", "false", or the expression's error message.
func evaluate(expression string, object map[string]any) string {
	env, err := cel.NewEnv(
		cel.HomogeneousAggregateLiterals(),
		cel.EagerlyValidateDeclarations(true),
		cel.DefaultUTCTimeZone(true),
		cel.CrossTypeNumericComparisons(true),
		cel.OptionalTypes(),
		ext.Strings(),
		ext.Sets(),
		ext.Encoders(),
	)
	if err != nil {
		return err.Error()
	}

	parsed, issues := env.Parse(expression)
	if issues != nil {
		return issues.Err().Error()
	}
	program, err := env.Program(parsed)
	if err != nil {
		return err.Error()
	}

	value, _, err := program.Eval(object)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(value.Value())
}

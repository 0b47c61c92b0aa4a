package helmcontroller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"helm.sh/helm/v3/pkg/kube"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/resource"
)

// errStalled ends a wait immediately, because the object reports that it cannot make progress.
var errStalled = errors.New("stalled")

// waitCurrent waits until every object is current by the generic rules of kstatus, which Helm 4 applies to custom
// resources too.
func waitCurrent(ctx context.Context, resources kube.ResourceList, timeout time.Duration, checks health) error {
	var why string
	last := 0 // the object that was pending most recently, which is read first
	err := poll(ctx, timeout, func() (bool, error) {
		for range resources {
			info := resources[last]
			pending, err := pendingReason(info, checks)
			if err != nil {
				return false, err
			}
			if pending != "" {
				why = info.ObjectName() + ": " + pending
				return false, nil
			}
			last = (last + 1) % len(resources)
		}
		return true, nil
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("not ready after %s: %s: %w", timeout, why, err)
	}
	return err
}

func pendingReason(info *resource.Info, checks health) (string, error) {
	live, err := resource.NewHelper(info.Client, info.Mapping).Get(info.Namespace, info.Name)
	if err != nil {
		return "", fmt.Errorf("get %s: %w", info.ObjectName(), err)
	}
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(live)
	if err != nil {
		return "", err
	}
	var why string
	u := &unstructured.Unstructured{Object: content}
	if check := checks.of(info.Mapping.GroupVersionKind); check != nil {
		why, err = pending(check, u)
	} else {
		why, err = generic(u)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", info.ObjectName(), err)
	}
	return why, nil
}

// generic returns why an object is not current yet, or "" if it is. An object without a status is current.
func generic(u *unstructured.Unstructured) (string, error) {
	observed, found, _ := unstructured.NestedInt64(u.Object, "status", "observedGeneration")
	if found && observed < u.GetGeneration() {
		return fmt.Sprintf("generation %d is not observed yet (%d is)", u.GetGeneration(), observed), nil
	}
	conditions, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions")
	unready := "" // only used if neither Stalled nor Reconciling is True
	for _, c := range conditions {
		condition, ok := c.(map[string]any)
		if !ok {
			continue
		}
		kind := condition["type"]
		status := condition["status"]
		switch {
		case kind == "Stalled" && status == "True":
			return "", fmt.Errorf("%w: %v", errStalled, condition["message"])
		case kind == "Reconciling" && status == "True":
			return fmt.Sprintf("Reconciling is True: %v", condition["message"]), nil
		case kind == "Ready" && status != "True":
			unready = fmt.Sprintf("Ready is %v: %v", status, condition["message"])
		}
	}
	return unready, nil
}

package statemachine

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// Every runs a sweep at once and then at an interval, for what operations leave behind. A failure is logged as what the sweep does.
func Every(interval time.Duration, what string, sweep func(context.Context) error) manager.RunnableFunc {
	return func(ctx context.Context) error {
		wait.NonSlidingUntilWithContext(ctx, func(ctx context.Context) {
			if err := sweep(ctx); err != nil {
				log.FromContext(ctx).Error(err, what)
			}
		}, interval)
		return nil
	}
}

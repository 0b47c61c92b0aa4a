package statemachine

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// Every runs a sweep at once and then at an interval. A sweep cleans up what operations have left behind. If it fails,
// the error is logged with logMessage.
func Every(interval time.Duration, logMessage string, sweep func(context.Context) error) manager.RunnableFunc {
	return func(ctx context.Context) error {
		wait.NonSlidingUntilWithContext(ctx, func(ctx context.Context) {
			if err := sweep(ctx); err != nil {
				log.FromContext(ctx).Error(err, logMessage)
			}
		}, interval)
		return nil
	}
}

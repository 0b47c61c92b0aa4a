package changelog

import (
	"context"
	"math"
)

// HasBase reports whether a base record names a log, in which case RemoveLog keeps it.
func HasBase(ctx context.Context, a Archive, keys Keys, logID string) (bool, error) {
	oldest, err := oldestBase(ctx, a, keys, logID, "")
	return err == nil && oldest != math.MaxInt64, err
}

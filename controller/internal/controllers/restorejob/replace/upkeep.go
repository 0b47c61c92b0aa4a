package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

func disarm(state.Observed) step.Decision {
	return step.Do(ActionDisarm, backupsv1alpha1.ReasonDisarming, "lifting the NOSPACE alarm that came along in the snapshot: the database fits its quota")
}

// disarm lifts the alarm through the first member that can. It is one request to the whole cluster, and harmless when it is repeated.
func (w replacing) disarm(ctx context.Context) error {
	config, err := w.TLS(ctx, w.Cluster)
	if err != nil {
		return fmt.Errorf("lift the NOSPACE alarm: %w", err)
	}
	var failed error
	for _, m := range w.Seen.Members {
		alarms, err := w.Dialer.DialAlarms(members.MemberTarget(m.Host, config))
		if err == nil {
			bounded, cancel := context.WithTimeout(ctx, members.AskTimeout)
			err = alarms.DisarmNoSpace(bounded)
			cancel()
			_ = alarms.Close()
		}
		if err == nil {
			return nil
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

func defragment(s state.Observed) step.Decision {
	return step.Do(ActionDefragment, backupsv1alpha1.ReasonDefragmenting, "defragmenting member %s: its database file has come near its quota", s.Swollen())
}

// defragment does so with one member, and remembers it: a file that stays large holds that much. Where it takes longer than a pass may, the member goes on by itself,
// and answers nothing until it is done.
func (w replacing) defragment(ctx context.Context) error {
	name := w.Seen.Swollen()
	swollen := w.Seen.Members[slices.IndexFunc(w.Seen.Members, func(m observed.Member) bool { return m.Name == name })]
	config, err := w.TLS(ctx, w.Cluster)
	if err == nil {
		err = w.Members().Maintain(ctx, members.MemberTarget(swollen.Host, config), func(ctx context.Context, u etcd.Upkeep) error { return u.Defragment(ctx) })
	}
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("defragment member %s: %w", name, err)
	}
	w.Checkpoint.Defragmented = append(slices.Clone(w.Checkpoint.Defragmented), name)
	return w.Records.Save(ctx, w.Checkpoint)
}

package handler

import (
	"context"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// fresh is how old an answer may be that a restart rests on: a fraction of the time that an election takes.
const fresh = 200 * time.Millisecond

// AskMembers gets each member's answer. One that is silent is waited for, and others may die or be elected meanwhile: so those are asked again.
func (w *Context) AskMembers(ctx context.Context) {
	for _, m := range w.Members {
		switch { // the wait for these would hold up every pass
		case m.PodEnded():
			m.Answer = observed.Answer{Asked: true, Error: "its Pod has ended"}
		case m.Crashed():
			m.Answer = observed.Answer{Asked: true, Error: "its etcd has crashed, and is not started again yet"}
		}
	}
	began := time.Now()
	if w.ask(ctx); time.Since(began) > fresh {
		w.ask(ctx)
	}
}

// ask leaves out those that are known to give no answer.
func (w *Context) ask(ctx context.Context) {
	asked := slices.DeleteFunc(slices.Clone(w.Members), func(m *Member) bool { return m.Answer.Error != "" })
	var hosts []string
	for _, m := range asked {
		hosts = append(hosts, m.Host())
	}
	for i, answer := range w.Ask.AskRevisions(ctx, w.Whole, hosts) {
		asked[i].Answer = answer
	}
}

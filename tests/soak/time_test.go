package soak

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// maxAge is that of the Plans and the mirror.
const maxAge = 48 * time.Hour

// pruningInterval stands for the hour between two listings of the mirror, while days pass.
const pruningInterval = 30 * time.Second

// passHour ends the hour for which the retention rules of all tenants are only announced.
func passHour(r *run, _ *tenant) {
	for _, t := range r.tenants {
		r.await(settles, func() error {
			return r.env.StartRetention(r.ctx, client.ObjectKey{Namespace: t.Namespace, Name: planName})
		})
		t.retaining = true
	}
}

// passDays makes all that is stored older than maxAge, until both retentions have deleted it. Later steps must do with what they keep.
func passDays(r *run, _ *tenant) {
	r.awaitFaults()
	began := time.Now()
	end, err := r.env.PassTime(r.ctx, maxAge+time.Hour)
	if r.must(err); end == nil {
		r.logf("no time can pass here")
		return
	}
	var lastPruning time.Time
	for _, t := range r.tenants {
		t.backups = nil
		r.await(nothingLeaks, func() error {
			if time.Since(lastPruning) > pruningInterval {
				// A Plan announces its rules again when it notices the end of a Replace, which may be only now.
				passHour(r, t)
				r.must(r.env.PruneMirror(r.ctx))
				lastPruning = time.Now()
			}
			return r.expiredLeft(t, began)
		})
	}
	r.must(end())
}

// expiredLeft returns an error if more Backups or copies from before a time are left than the exceptions of retention explain.
func (r *run) expiredLeft(t *tenant, before time.Time) error {
	var old []string
	imported := 0
	for _, b := range r.backups(t) {
		if backupsv1alpha1.IsImported(&b) {
			imported++
		}
		if b.Spec.TakenAt.Time.Before(before) && !backupsv1alpha1.IsImported(&b) && b.Status.Phase == backupsv1alpha1.BackupReady {
			old = append(old, b.Name)
		}
	}
	// The next run of the Plan replaces the newest. The last of each deleted control plane stays, and the two of each failed restore.
	if limit := t.deletions() + 2*r.failedRestores(t); len(old) > limit {
		return fmt.Errorf("%s has more than %d expired Backups: %v", t.Namespace, limit, old)
	}
	copies, err := r.env.Copies(r.ctx, t.Namespace)
	r.must(err)
	logs, err := r.env.CopiedLogs(r.ctx, t.Namespace)
	r.must(err)
	if err := leakedLogCopies(logs, copies); err != nil {
		return err
	}
	copies = slices.DeleteFunc(copies, func(n mirror.Name) bool { return !n.Time.Before(before) })
	lineages := map[string]bool{}
	for _, n := range copies {
		lineages[n.Lineage] = true
	}
	// Of each lineage, the newest and the newest good copy stay. So does the last before each deletion and creation of a control plane.
	// An imported Backup keeps its copy too.
	if limit := 2*len(lineages) + 2*t.deletions() + imported; len(copies) > limit {
		return fmt.Errorf("%s has more than %d expired copies: %v", t.Namespace, limit, copies)
	}
	return nil
}

// scheduledMinutes returns the runs of the Plan that have a Backup, in order, as Unix time in minutes.
func (r *run) scheduledMinutes(t *tenant) (minutes []int64) {
	for _, b := range r.backups(t) {
		if minute, err := strconv.ParseInt(strings.TrimPrefix(b.Name, planName+"-"), 10, 64); err == nil {
			minutes = append(minutes, minute)
		}
	}
	slices.Sort(minutes)
	return minutes
}

// upgrade replaces the programs of a release while retention is still only announced, and would otherwise delete. No run of a Plan may be
// skipped, no Backup deleted, and no window ended.
func upgrade(r *run, _ *tenant) {
	awaitRuns := func(t *tenant, n int) (minutes []int64) {
		r.await(settles, func() error {
			if minutes = r.scheduledMinutes(t); len(minutes) < n {
				return fmt.Errorf("%s has %d of %d scheduled Backups", t.Namespace, len(minutes), n)
			}
			return nil
		})
		return minutes
	}
	before := map[*tenant][]int64{}
	for _, t := range r.tenants {
		before[t] = awaitRuns(t, maxCount+1)
	}
	for _, t := range r.tenants {
		t.loggedByRelease = r.status(t).ChangeLog.Through
	}
	began := time.Now()
	r.must(r.restartController(func() error { return r.env.Upgrade(r.ctx, 40*time.Second) }))
	clear(r.baselines) // the new programs have other controllers, and so other goroutines
	for _, t := range r.tenants {
		after := awaitRuns(t, len(before[t])+2)
		if first := before[t][0]; after[0] != first || after[len(after)-1]-first != int64(len(after)-1) {
			r.broke(promisesAreKept, "%s had the Backups of the minutes %v before the upgrade, and now has %v", t.Namespace, before[t], after)
		}
		s := r.awaitSettled(t, time.Now())
		if !slices.ContainsFunc(s.ChangeLog.Windows, func(w window) bool { return w.Cause == "" && w.Start.Before(began) }) {
			r.broke(promisesAreKept, "the change log of %s has a gap after the upgrade at %s: %+v", t.Namespace, began, s.ChangeLog.Windows)
		}
		r.logf("%s has the Backups of the minutes %v, and its window is still open", t.Namespace, after)
	}
}

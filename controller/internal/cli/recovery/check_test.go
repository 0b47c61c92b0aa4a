package recovery

import (
	"context"
	"flag"
	"iter"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// loseBackupWithoutCopy returns prod's last copied state, and a later Backup that only the primary store has.
func (c *fakeStandby) loseBackupWithoutCopy() (fakePlane, string) {
	c.install("a", withoutLog)
	c.create("a", prod)
	copied := c.newest("a").planes[prod]
	c.write("a", prod)
	return copied, c.backUpWithoutCopy("a").backup
}

func TestAnOrdinaryDisasterNeedsOneCommand(t *testing.T) {
	for _, logged := range []bool{withLog, withoutLog} {
		withStandby(t, func(t *testing.T, c *fakeStandby) {
			c.install("a", logged)
			c.create("a", prod)
			c.backUpWithoutCopy("a")
			c.takeSafetySnapshot("a", "undo")
			c.backUp("a")
			c.write("a", prod)

			r := c.mustRun(0, recoverAllArgs)

			c.requireNewest("a", prod)
			require.Regexp(t, `STATE +AGE +ACTION\na +prod +\S+Z +(60|120)m `, r.output)
		})
	}
}

func TestANewerSnapshotInThePrimaryStoreIsAskedAboutAndNotTrusted(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		copied, newer := c.loseBackupWithoutCopy()

		r := c.mustRun(command.ExitFailed, recoverAllArgs)
		t.Log(r.output)
		require.Regexp(t, "Backup "+newer+" .* BackupClass manual", r.output)
		require.Regexp(t, "(?s)without its newer data.*import --class=manual -n a", r.output)
		require.Empty(t, c.names(&backupsv1alpha1.BackupList{}))
		c.mustRun(command.ExitFailed, recoverAllArgs, "--state=a/etcd=backup/"+newer)

		c.mustRun(0, c.advised(r, state.WithoutNewer))
		c.mustRun(0, recoverAllArgs)
		require.Equal(t, copied, c.holds(prod))
		require.Len(t, c.names(&backupsv1alpha1.RestoreJobList{}), 1)
	})
}

func TestTheAdvisedImportReachesTheStoreAsTheSearchDid(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.loseBackupWithoutCopy()
		const ofMirror = "--endpoint=http://mirror.example"
		flags := []string{ofMirror, "--staging-endpoint=http://forwarded.example", "--ca-bundle=ca.pem"}

		require.Contains(t, c.mustRun(command.ExitFailed, recoverAllArgs, ofMirror).output,
			"import --class=manual -n a")
		require.Contains(t, c.mustRun(command.ExitFailed, recoverAllArgs, flags...).output,
			"import --ca-bundle=ca.pem --class=manual --endpoint=http://forwarded.example -n a")

		inOtherStore := class("primary").Strategy
		c.drop(inOtherStore)
		inOtherStore.Spec.Template.Destination.S3.Endpoint = "http://other.example"
		c.add(inOtherStore)
		require.Contains(t, c.mustRun(command.ExitFailed, recoverAllArgs, flags...).output,
			"import --ca-bundle=ca.pem --class=manual -n a")
	})
}

func TestAChosenStatePassesTheCheck(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		_, newer := c.loseBackupWithoutCopy()
		for _, choice := range []string{"--to=snapshot", "--lineage=" + c.newest("a").lineage} {
			require.Regexp(t, "Warning: +Backup "+newer, c.mustRun(0, recoverAllArgs, "--dry-run", choice).output)
		}
	})
}

func TestTheLogOfANamedBackupPassesTheCheck(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		newer := c.backUpWithoutCopy("a").backup

		r := c.runCommand("a", append([]string{"--dry-run", "--backup=backup-4", "--to=latest"}, childArgs...))

		require.Zero(t, r.code, r.output)
		require.Regexp(t, "Warning: +Backup "+newer, r.output)
	})
}

func TestNoRestoreIsPrintedForANewerSnapshotThatWasNotExamined(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install("a", withoutLog)
		c.create("a", prod)
		c.remove("a", prod)
		c.backUpWithoutCopy("a")

		r := c.mustRun(command.ExitFailed, recoverAllArgs)

		require.NotContains(t, r.output, "cozy-etcd restore")
		require.Regexp(t, "(?s)import --class=manual.*#restore-a-newer-snapshot .*backups --etcd=etcd -n a", r.output)
	})
}

func TestAnotherClassInTheSourcesStoreIsReadAtTheGivenEndpoint(t *testing.T) {
	var requests atomic.Int64
	forwarded := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		http.NotFound(w, r)
	}))
	defer forwarded.Close()
	internal := httptest.NewServer(http.NotFoundHandler())
	defer internal.Close()

	s := newFixture(t).session(options{}, "", &outcome{})
	flags := flag.NewFlagSet("recover", flag.ContinueOnError)
	s.Source.Register(flags)
	require.NoError(t, flags.Parse([]string{"--class=primary", "--endpoint=" + forwarded.URL}))
	s.StagingCredentials.Data["AWS_SECRET_ACCESS_KEY"] = []byte("secret")
	s.Staging.Strategy.Spec.Template.Destination.S3.Endpoint = internal.URL
	other, err := s.Staging.Bucket("a")
	require.NoError(t, err)
	other.Bucket = "manual"
	other.ForcePathStyle = true

	bucket, err := s.openPrimaryStore(t.Context(), "a", other.Object(other.Prefix))
	require.NoError(t, err)
	for _, err := range bucket.List(t.Context(), "a/") {
		require.Error(t, err)
	}

	require.Positive(t, requests.Load())
}

func TestARehearsalIsComparedOnlyWithItsSourceUntilItEnds(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		_, newer := c.loseBackupWithoutCopy()
		c.mustRun(0, rehearseArgs)

		require.Contains(t, c.mustRun(command.ExitFailed, recoverAllArgs).output, newer)
	})
}

func TestTheStateOfAnEarlierRunIsCheckedOnceTheStoreAnswers(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		copied, newer := c.loseBackupWithoutCopy()
		c.primary.Fail = func(string, string) error { return store.ErrUnavailable }
		r := c.mustRun(0, withoutFullArgs)
		require.Contains(t, r.output, "Could not look for newer snapshots in the store of BackupClass manual")
		c.primary.Fail = nil

		r = c.mustRun(command.ExitFailed, recoverAllArgs)
		require.Contains(t, r.output, newer)
		require.Empty(t, c.etcdOf(prod))

		c.mustRun(0, c.advised(r, state.WithoutNewer))
		require.Equal(t, copied, c.holds(prod))
	})
}

// silentStore never answers a listing.
type silentStore struct{ changelog.Bucket }

func (silentStore) List(ctx context.Context, _ string) iter.Seq2[store.Listed, error] {
	<-ctx.Done()
	return func(yield func(store.Listed, error) bool) { yield(store.Listed{}, ctx.Err()) }
}

func TestAStoreThatNeverAnswersDoesNotHoldUpThePlan(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.loseBackupWithoutCopy()
		c.installEtcds()
		out := &outcome{}
		s := c.standbySession(options{DryRun: true}, "a", out)
		s.PrimaryStore = func(context.Context, string, backupstrategy.S3Object) (changelog.Bucket, error) {
			return silentStore{}, nil
		}

		require.NoError(t, s.run(t.Context()))
		require.Contains(t, out.stderr.String(), "BackupClass manual: it did not answer in time")
		require.Contains(t, out.stderr.String(), "--staging-endpoint")
	})
}

// slowStore lists one old object a second, for an hour.
type slowStore struct{ changelog.Bucket }

func (slowStore) List(ctx context.Context, _ string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		for range time.Hour / time.Second {
			time.Sleep(time.Second)
			if !yield(store.Listed{}, ctx.Err()) {
				return
			}
		}
	}
}

func TestTheSearchOfASlowStoreEnds(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.loseBackupWithoutCopy()
		c.installEtcds()
		out := &outcome{}
		s := c.standbySession(options{DryRun: true}, "a", out)
		s.PrimaryStore = func(context.Context, string, backupstrategy.S3Object) (changelog.Bucket, error) {
			return slowStore{}, nil
		}

		require.NoError(t, s.run(t.Context()))
		require.Contains(t, out.stderr.String(), "BackupClass manual: the search reached its limit")
	})
}

func TestARestoreAfterTheLastBackupIsAskedAbout(t *testing.T) {
	for _, logged := range []bool{withLog, withoutLog} {
		withStandby(t, func(t *testing.T, c *fakeStandby) {
			var choices []string
			for _, etcd := range []string{"a", "b"} {
				c.install(etcd, logged)
				c.create(etcd, nameIn(etcd, "prod"))
				good := c.damageAndRestore(etcd, nameIn(etcd, "prod"))
				choices = append(choices, "--state="+etcd+"/etcd=backup/"+good.backup)
			}

			r := c.mustRun(command.ExitFailed, recoverAllArgs)
			t.Log(r.output)
			require.Regexp(t, "RestoreJob undo .* --state a/etcd=backup/NAME", r.output)
			require.Contains(t, r.output, "edit a command's lists")
			require.Empty(t, c.restored)
			c.mustRun(0, c.advised(r, state.WithoutNewer), "--dry-run")

			c.mustRun(0, recoverAllArgs, choices...)
			c.requireNewest("a", prod)
		})
	}
}

func TestAUsersRestoreIsAskedAboutWhateverItsName(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		job := &backupsv1alpha1.RestoreJob{ObjectMeta: metaOf("a", "recover-monday")}
		job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
		c.add(job)
		c.takeSafetySnapshot("a", job.Name)

		require.Contains(t, c.mustRun(command.ExitFailed, recoverAllArgs).output, "RestoreJob recover-monday")
	})
}

func TestOneAnswerBringsBackAControlPlaneThatWasDeletedAfterARestore(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		last := c.newest("a").planes[prod]
		c.takeSafetySnapshot("a", "undo")
		c.delay = time.Minute
		delete(c.etcds["a"].planes, prod)
		c.commit("a", deletes(schemaFor(prod)))

		r := c.mustRun(command.ExitFailed, recoverAllArgs, "--include-control-planes=a/prod")
		require.Contains(t, r.output, "If it was a live restore")
		c.mustRun(0, c.advised(r, state.WithoutNewer))

		require.Equal(t, last, c.holds(prod))
	})
}

func TestTheSafetySnapshotOfAFailedAttemptIsNotAskedAbout(t *testing.T) {
	withStandby(t, func(_ *testing.T, c *fakeStandby) {
		c.startProd()
		failed := &backupsv1alpha1.RestoreJob{ObjectMeta: metaOf("a", state.EtcdJobPrefix("etcd")+"1")}
		failed.Status.Phase = backupsv1alpha1.RestoreJobFailed
		c.takeSafetySnapshot("a", failed.Name)
		c.mustRun(command.ExitFailed, recoverAllArgs)

		c.add(failed)
		c.mustRun(0, recoverAllArgs)
	})
}

func TestAControlPlaneThatAnotherEtcdHadLaterIsAskedAbout(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.install("b", withoutLog)
		c.create("b", prod)

		r := c.runCommand("a", childArgs)

		require.Equal(t, command.ExitFailed, r.code)
		require.Contains(t, r.output, c.newest("b").backup+" of b/etcd")
		require.Empty(t, c.restored)
	})
}

func TestWhatAControlPlaneWroteAfterItsRecoveryIsAskedAbout(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.mustRun(0, withoutFullArgs, "--apply")
		later := c.newest("a")
		later.backup = "served"
		later.at = c.now().Add(time.Minute)
		later.lineage = string(c.cluster("a").GetUID())
		c.keepBackup("a", later)
		c.mustRun(0, withoutFullArgs, "--apply")
		c.deleteControlPlane(prod)

		r := c.mustRun(command.ExitFailed, withoutFullArgs, "--apply", "--include-control-planes=a/prod")

		require.Regexp(t, "Backup served .* in this cluster", r.output)
		require.Empty(t, c.etcdOf(prod))
	})
}

package recovery

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

func TestARestoreThatNeverStartedItsEtcdIsRepeatedWithoutOverwrite(t *testing.T) {
	cases := []struct {
		name       string
		creator    string
		clusterID  string
		conditions string
		keys       int64
		exitCode   int
	}{
		{name: "never started", creator: "failed"},
		{name: "started once", creator: "failed", clusterID: "1f", exitCode: command.ExitFailed},
		{name: "its status is outdated", creator: "failed", keys: 7, exitCode: command.ExitFailed},
		{name: "created by another job", creator: "other", exitCode: command.ExitFailed},
		{name: "a rollback", creator: "failed", conditions: "{type: RolledBack}", exitCode: command.ExitFailed},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			f.store("a", "last", "l1", 1, none)
			f.apply(`{apiVersion: v1, kind: Namespace, metadata: {name: a}}`,
				`{apiVersion: backups.cozystack.io/v1alpha1, kind: RestoreJob,
				metadata: {namespace: a, name: `+state.EtcdJobPrefix("etcd")+`1, uid: failed},
				status: {phase: Failed, conditions: [`+c.conditions+`]}}`,
				`{apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster,
				metadata: {namespace: a, name: etcd, annotations: {cozy-etcd.io/restored-by: `+c.creator+`}},
				spec: {bootstrap: {restore: {}}}, status: {clusterID: "`+c.clusterID+`"}}`)

			out := &outcome{}
			s := f.session(options{Yes: true}, "", out)
			s.CountKeys = func(context.Context, client.ObjectKey) (int64, error) {
				if c.keys == 0 {
					return 0, errors.New("no member is running")
				}
				return c.keys, nil
			}
			err := s.run(t.Context())
			require.Equal(t, c.exitCode, command.ExitCode(err), out.stderr.String())
			if c.clusterID != "" {
				require.Contains(t, out.stderr.String(), "its data come from the failed RestoreJob")
			}
		})
	}
}

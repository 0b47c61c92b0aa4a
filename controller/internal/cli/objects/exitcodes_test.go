package objects_test

import (
	"testing"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

func TestATimeOutsideTheLogIsNotReportedAsADifference(t *testing.T) {
	f := deletedNamespace(t)
	for _, at := range []string{"2020-12-24T14:00:00Z", "2020-12-24T15:00:00Z"} {
		f.run(command.ExitNotFound, "diff --at "+at)
		f.run(command.ExitNotFound, "get cm/settings --at "+at)
	}
	delete(f.backups[0].Annotations, "cozy-etcd.io/change-log")
	f.backups = f.backups[:1]
	f.run(command.ExitNotFound, "diff --at latest")
	f.run(command.ExitNotFound, "history ns/shop")
}

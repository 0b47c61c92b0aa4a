package members

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// fakeCluster records calls as "call host", and fails those in failing.
type fakeCluster struct {
	etcd.Dialer
	etcd.Maintenance
	host           string
	calls, failing []string
}

func (f *fakeCluster) call(name string) error {
	name += " " + f.host
	if f.calls = append(f.calls, name); slices.Contains(f.failing, name) {
		return errors.New(name)
	}
	return nil
}

func (f *fakeCluster) DialMaintenance(t etcd.Target) (etcd.Maintenance, error) {
	f.host = t.Host
	return f, nil
}

func (f *fakeCluster) DisarmNoSpace(context.Context) error { return f.call("disarm") }
func (f *fakeCluster) ProbeWrite(context.Context) error    { return f.call("probe") }
func (f *fakeCluster) Close() error                        { return nil }

func TestDisarmNoSpace(t *testing.T) {
	for name, c := range map[string]struct {
		probe          bool
		failing, calls []string
		err            string
	}{
		"one member is enough":          {false, nil, []string{"disarm a"}, ""},
		"the next member is tried":      {true, []string{"disarm a"}, []string{"disarm a", "disarm b", "probe b"}, ""},
		"all failures are reported":     {true, []string{"disarm a", "disarm b"}, []string{"disarm a", "disarm b"}, "disarm a\ndisarm b"},
		"a failed probe is not retried": {true, []string{"probe a"}, []string{"disarm a", "probe a"}, "probe a"},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeCluster{failing: c.failing}
			err := (&Connector{Dialer: f}).DisarmNoSpace(t.Context(), c.probe, etcd.Target{Host: "a"}, etcd.Target{Host: "b"})
			require.Equal(t, c.calls, f.calls)
			if c.err == "" {
				require.NoError(t, err)
			} else {
				require.EqualError(t, err, c.err)
			}
		})
	}
}

package contract

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// series is a sequence of scenarios that is recorded in its own namespace.
type series struct {
	name      string
	scenarios []scenario
	// prepare creates the state in which the previous scenario ends, if any.
	prepare func(*replay, context.Context) error
}

func allSeries() []series {
	return []series{
		{name: "01-04", scenarios: scenarios[:4]},
		{name: "05-06", scenarios: scenarios[4:6], prepare: func(s *replay, ctx context.Context) (err error) {
			s.cluster, err = s.startCluster(ctx, 3)
			return err
		}},
		{name: "07-08", scenarios: scenarios[6:8], prepare: func(s *replay, ctx context.Context) (err error) {
			if s.cluster, err = s.startCluster(ctx, 1); err != nil {
				return err
			}
			return s.snapshotOK(ctx)
		}},
		{name: "09", scenarios: scenarios[8:]},
	}
}

// TestRecordTranscripts records the scenarios with the operator of TestRealOperator, into the directory
// CONTRACT_RECORD_TO. Our controller must not run, because it also writes to these objects.
func TestRecordTranscripts(t *testing.T) {
	dir := setting("RECORD_TO", "")
	if dir == "" {
		t.Skip("CONTRACT_RECORD_TO is not set: see testdata/transcripts/README.md")
	}
	target := realTarget(t)
	require.False(t, target.Guarded, "the controller's chart is installed: record on a cluster without it")
	recordAll(t, target, dir)
}

func recordAll(t *testing.T, target *Target, dir string) {
	for _, one := range allSeries() {
		t.Run(one.name, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			l, err := newFixture(ctx, target)
			require.NoError(t, err)
			defer l.close(ctx)
			s := &replay{fixture: l}
			if one.prepare != nil {
				require.NoError(t, one.prepare(s, ctx))
			}
			for _, c := range one.scenarios {
				require.NoError(t, s.recordTo(ctx, c, filepath.Join(dir, c.transcript+".jsonl")), c.transcript)
				t.Log("recorded", c.transcript)
			}
		})
	}
}

func (s *replay) recordTo(ctx context.Context, c scenario, file string) error {
	if c.before != nil {
		if err := c.before(s, ctx); err != nil {
			return err
		}
	}
	r, err := record(ctx, s.Client, s.ns)
	if err != nil {
		return err
	}
	time.Sleep(listingTime)
	if err = c.act(s, ctx); err == nil {
		// The kubelet removes the last Pods a few seconds after the operator is done.
		err = s.until(ctx, "no terminating Pod", func() error { return s.checkNoTerminatingPod(ctx) })
		r.settle(ctx)
	}
	r.end()
	if err != nil {
		return err
	}

	var lines bytes.Buffer
	for _, e := range r.events {
		line := map[string]any{"t": math.Round(e.T*100) / 100, "event": e.Event, "object": shorten(&e.Object).Object}
		if err := json.NewEncoder(&lines).Encode(line); err != nil {
			return err
		}
	}
	return os.WriteFile(file, lines.Bytes(), 0o644)
}

func (s *replay) checkNoTerminatingPod(ctx context.Context) error {
	pods, err := s.memberPods(ctx)
	for i := range pods {
		if pods[i].DeletionTimestamp != nil {
			return fmt.Errorf("the Pod %s is terminating", pods[i].Name)
		}
	}
	return err
}

// shorten removes what only Kubernetes writes and no test reads.
func shorten(o *unstructured.Unstructured) *unstructured.Unstructured {
	o.SetManagedFields(nil)
	if o.GetKind() == "Pod" {
		spec, _ := o.Object["spec"].(map[string]any)
		kept := []string{"containers", "initContainers", "volumes", "hostname", "subdomain"}
		maps.DeleteFunc(spec, func(field string, _ any) bool { return !slices.Contains(kept, field) })
	}
	return o
}

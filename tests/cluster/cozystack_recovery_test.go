package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

var cozyRecoverySteps = map[string]func(*cozyRecovery){
	"create":          (*cozyRecovery).createFamily,
	"deleted-child":   (*cozyRecovery).returnChild,
	"member-down":     (*cozyRecovery).returnChildWithMemberDown,
	"deleted-tenant":  (*cozyRecovery).returnTenant,
	"earlier-plugin":  (*cozyRecovery).finishEarlierRecovery,
	"before-disaster": (*cozyRecovery).writeHistory,
	"rehearsal":       (*cozyRecovery).rehearse,
	"after-rehearsal": (*cozyRecovery).recoverAfterRehearsal,
	"earlier-time":    (*cozyRecovery).restoreEarlierTime,
}

// TestCozystackRecovery follows the recovery guides with Cozystack's applications. It runs the steps of OPERATION.
func TestCozystackRecovery(t *testing.T) {
	c := connect(t)
	c.cozyRoot(t)
	needMirror(t)
	steps := strings.Split(needSetting(t, "OPERATION"), ",")
	for _, step := range steps {
		require.NotNil(t, cozyRecoverySteps[step], "OPERATION has %q: name the steps of README.md", step)
	}

	for _, step := range steps {
		passed := t.Run(step, func(t *testing.T) {
			r := &cozyRecovery{drill: newDrill(t, c)}
			r.sibling = r.shop.cozyKubernetes("sibling")
			if step != "create" {
				require.NotEmpty(t, r.ControlPlanes, "DRILL_DIR has no state: run OPERATION=create first")
			}
			cozyRecoverySteps[step](r)
			r.Recovery.Prepared = ""
			r.save()
		})
		if !passed {
			return
		}
	}
}

func needSetting(t *testing.T, name string) string {
	t.Helper()
	value := setting(name, "")
	if value == "" {
		t.Skip("needs " + name)
	}
	return value
}

// cozyRecovery has the drill's first Tenant and its child. The parent has a control plane on the same etcd.
type cozyRecovery struct {
	*drill
	sibling controlPlane
}

// cozyRecoveryState is what one step leaves for the next, or for its own repetition.
type cozyRecoveryState struct {
	// Prepared names the step that has done what it cannot repeat, such as a deletion, and has not passed yet.
	Prepared string
	// Deletions counts the deletions of Tenants.
	Deletions int
	// Newest is the last value of the marker in both control planes.
	Newest string
	// Rehearsed is the last value in the mirror that the rehearsal reads.
	Rehearsed string
	// AtMoment is the value at the time Moment.
	AtMoment, Moment string
}

// recoveryMarker is the ConfigMap whose value tells the states of a control plane apart.
const recoveryMarker = "marker"

func (r *cozyRecovery) bothPlanes() []controlPlane { return []controlPlane{r.dev, r.sibling} }

func (r *cozyRecovery) markPrepared() {
	r.Recovery.Prepared = r.t.Name()
	r.save()
}

func (r *cozyRecovery) isResumed() bool { return r.Recovery.Prepared == r.t.Name() }

func (r *cozyRecovery) createFamily() {
	r.startMirroring()
	r.shop.cozyRoot(r.t).createCozyTenant("shop", map[string]any{"etcd": true})
	r.shop.createCozyTenant("dev", map[string]any{})
	r.shop.awaitHealthy()

	const workers = 0
	r.dev.createCozyKubernetes(drillApplication, workers)
	r.shop.createCozyKubernetes("sibling", workers)
	if r.ControlPlanes == nil {
		r.ControlPlanes = map[string]*planeRecord{}
	}
	for _, plane := range r.bothPlanes() {
		if r.ControlPlanes[plane.namespace] == nil {
			r.ControlPlanes[plane.namespace] = r.fill(plane)
			r.save()
		}
	}
	r.createLoggedPlan(r.shop)
	r.shop.awaitCopy(r.shop.awaitBaseOtherThan(""))
}

// writeMarker gives both control planes a new value, which no snapshot has.
func (r *cozyRecovery) writeMarker() string {
	eventually(r.t, "all backups to end", func(ctx context.Context) error {
		jobs := &backupsv1alpha1.BackupJobList{}
		err := r.shop.List(ctx, jobs, client.InNamespace(r.shop.namespace))
		for _, j := range jobs.Items {
			err = errors.Join(err, unless(j.Status.CompletedAt != nil, "%s is running", j.Name))
		}
		return err
	})
	r.Recovery.Newest = time.Now().UTC().Format(time.TimeOnly) + "-" + rand.String(5)
	for _, plane := range r.bothPlanes() {
		plane.put(recoveryMarker, r.Recovery.Newest)
	}
	r.t.Logf("wrote the marker %s", r.Recovery.Newest)
	return r.Recovery.Newest
}

// awaitMirroredLog waits for a copy of the log that was made after the flush of all writes up to a time.
func (r *cozyRecovery) awaitMirroredLog(written time.Time) {
	r.t.Log("waiting for the mirror's change log")
	const margin = 5 * time.Second
	flushed := written.Add(shortestFlush + margin)
	config, _, credentials := r.shop.mirrorStore()
	bucket := openStore(config, credentials)
	eventually(r.t, "a new segment in the mirror", func(ctx context.Context) error {
		// An idle etcd would get no further segment.
		r.sibling.put("clock", time.Now().String())
		for object, err := range bucket.List(ctx, r.MirrorKey+"/~changelog/segments/") {
			if err != nil || object.Modified.After(flushed) {
				return err
			}
		}
		return errors.New("all are older")
	})
}

// requireBack checks a control plane's marker, objects, keys and values.
func (r *cozyRecovery) requireBack(marker string, planes ...controlPlane) {
	for _, plane := range planes {
		require.Equal(r.t, marker, plane.get(recoveryMarker), "the marker of %s", plane.name)
		r.verifyRecord(plane)

		app := plane.cozyApp("Kubernetes", strings.TrimPrefix(plane.name, "kubernetes-"))
		require.NoError(r.t, plane.Get(r.t.Context(), client.ObjectKeyFromObject(app), app))
		replicas, _, err := unstructured.NestedInt64(app.Object, "spec", "controlPlane", "replicas")
		require.NoError(r.t, err)
		require.EqualValues(r.t, 1, replicas, "the application must have its own values, and not the defaults")
	}
}

package selection

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
)

func (s stored) controlledBy(owner stored) stored {
	return s.ownedBy(owner).with(func(o metav1.Object) { o.GetOwnerReferences()[0].Controller = new(true) })
}

func TestRecordsOfWhatHasHappenedAreLeftUnwritten(t *testing.T) {
	set := at("replicasets", "shop/web", stored{object: &appsv1.ReplicaSet{}})
	pod := func(name string) stored {
		return at(pods, "shop/"+name, stored{object: &corev1.Pod{}}).controlledBy(set)
	}
	node := func(name, cidr string) stored {
		return at("minions", name, stored{object: &corev1.Node{Spec: corev1.NodeSpec{PodCIDRs: []string{cidr}}}})
	}
	db := statefulSet("shop/db", 2, "Retain")
	password := at("secrets", "shop/password", stored{object: &corev1.Secret{}}).controlledBy(db)
	job := at(jobs, "shop/migrate", stored{object: &batchv1.Job{}})
	done := job.with(func(o metav1.Object) {
		o.(*batchv1.Job).Status.Conditions = []batchv1.JobCondition{{Type: batchv1.JobComplete, Status: corev1.ConditionTrue}}
	})
	web, address := service("shop/web", "10.0.0.1", 0, 0), ipAddress("10.0.0.1", "", "shop")
	balancer := web.with(func(o metav1.Object) { o.SetFinalizers([]string{"service.kubernetes.io/load-balancer-cleanup"}) })
	for _, c := range []struct {
		name, selected string
		then, now      objects
		left, warning  string
	}{
		{"replaced Pods, adding", "- - add", objects{set, pod("dead")}, objects{set, pod("live")}, "pods/shop/dead", "left as they are"},
		{"replaced Pods", "shop", objects{set, pod("dead")}, objects{set, pod("live")}, "pods/shop/dead pods/shop/live", ""},
		{"Pods of a deleted owner", "- - add", objects{set, pod("dead")}, nil, "", ""},
		{"Pods of an owner that an interrupted write recreated", "- - add", objects{set, pod("dead")}, objects{set}, "", ""},
		{"a newer Pod of a restored StatefulSet", "shop", objects{db},
			objects{db, at(pods, "shop/db-2", stored{object: &corev1.Pod{}}).controlledBy(db)}, "", ""},
		{"a deleted Secret whose owner has changed", "- - add", objects{db, password}, objects{statefulSet("shop/db", 3, "Retain")}, "", ""},
		{"a Job that has finished", "shop", objects{job}, objects{done}, "jobs/shop/migrate", ""},
		{"an unfinished Job that is gone", "shop", objects{job}, nil, "", "will run again: jobs shop/migrate"},
		{"a Node whose range is taken", "- - add", objects{node("a", "10.1.0.0/24"), node("b", "10.2.0.0/24")},
			objects{node("c", "10.1.0.0/24")}, "minions/a", ""},
		{"the address of a recreated Service", "- - add", objects{web, address}, objects{service("shop/web", "10.0.0.2", 0, 0)},
			"ipaddresses/10.0.0.1", ""},
		{"the address of a deleted Service", "- - add", objects{web, address}, nil, "", ""},
		{"a newer load balancer", "shop", nil, objects{balancer}, "", "finalizers, so load balancers.*: services shop/web"},
	} {
		inBothEncodings(t, c.name, c.selected, c.then, c.now, func(t *testing.T, found Findings) {
			require.Nil(t, found.Refusal)
			require.Equal(t, c.left, strings.ReplaceAll(strings.Join(slices.Sorted(maps.Keys(found.Left)), " "), prefix, ""))
			require.Regexp(t, c.warning, strings.Join(found.Warnings, "\n"))
		})
	}
}

func TestACronJobKeepsItsLastRun(t *testing.T) {
	cronJob := func(schedule string, last int64) keys {
		return encode(t, false, objects{namespace("shop"), at("cronjobs", "shop/daily", stored{object: &batchv1.CronJob{
			Spec: batchv1.CronJobSpec{Schedule: schedule}, Status: batchv1.CronJobStatus{LastScheduleTime: new(metav1.Unix(last, 0))},
		}})})
	}
	const key = prefix + "cronjobs/shop/daily"
	then := cronJob("then", 1000)
	require.Equal(t, cronJob("then", 2000)[key], run(t, only("shop"), then, cronJob("now", 2000), maxMemory).Values[key])

	recreated, _, err := scheme.Codecs.UniversalDeserializer().Decode(run(t, only("shop"), then, nil, maxMemory).Values[key], nil, nil)
	require.NoError(t, err)
	require.Greater(t, recreated.(*batchv1.CronJob).Status.LastScheduleTime.Unix(), int64(2000))
}

func TestAllMethodsCheckDisksAndVersions(t *testing.T) {
	const atRisk = "^VolumeAtRisk: "
	data, bound, retained := claim("shop/data", "pv"), volume("pv", "data", "Delete", "Bound"), volume("pv", "data", "Retain", "Bound")
	set, crd, w := statefulSet("shop/db", 2, "Delete"), definition("a.io", "v1"), widget("a.io", "shop/w")
	scaler := func(most int32) stored {
		return at(autoscalers, "shop/db", stored{object: &autoscalingv2.HorizontalPodAutoscaler{Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
			ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{Kind: "StatefulSet", Name: "db"}, MaxReplicas: most,
		}}})
	}
	shifted := set.with(func(o metav1.Object) { o.(*appsv1.StatefulSet).Spec.Ordinals = &appsv1.StatefulSetOrdinals{Start: 2} })
	second := objects{claim("shop/www-db-1", "pv"), volume("pv", "www-db-1", "Delete", "Bound"), set, scaler(2)}
	doomed := objects{namespace("shop").terminating(), data.terminating(), bound}
	for _, c := range []struct {
		name, selected string
		then, now      objects
		want           string
	}{
		{"a retained disk would be deleted", "-", doomed, objects{data.terminating(), retained}, atRisk + ".*allowVolumeDeletion"},
		{"the disk is gone already", "-", doomed, nil, "^passed"},
		{"the disk is deleted anyway", "-", doomed, objects{data.terminating(), bound}, "^passed"},
		{"a newer volume keeps its disk", "-", nil, objects{data, bound}, "^passed"},
		{"a CRD takes a claim along", "-", objects{crd.terminating(), w, data.ownedBy(w), bound}, objects{crd, w, data.ownedBy(w), bound}, atRisk},
		{"the ordinals shift", "shop sts", objects{shifted}, second, atRisk},
		{"the autoscaler's maximum shrinks", "shop hpa", objects{scaler(1)}, second, atRisk},
		{"the autoscaler's maximum grows", "shop hpa", objects{scaler(3)}, second, "^passed"},
		{"a CRD lacks a stored version", "- crd", objects{definition("a.io", "v0")}, objects{crd, w}, "^StoredVersionMissing: .*v1.*shop/w"},
	} {
		inBothEncodings(t, c.name, c.selected, c.then, c.now, func(t *testing.T, found Findings) {
			require.Regexp(t, c.want, refusalOf(found))
		})
		if c.selected == "-" {
			then, now := encode(t, false, c.then), encode(t, false, c.now)
			found, err := InspectReplace(prefix, then.Range(nil, nil), now.Range(nil, nil))
			require.NoError(t, err)
			require.Regexp(t, c.want, refusalOf(found), c.name)
		}
	}
}

func TestVolumesAreSelectedByTheNamespaceOfTheirClaim(t *testing.T) {
	theirs := volume("theirs", "data", "Delete", "Bound").with(func(o metav1.Object) {
		o.(*corev1.PersistentVolume).Spec.ClaimRef.Namespace = "blog"
	})
	then := encode(t, false, objects{namespace("shop"), claim("shop/data", "pv"), volume("pv", "data", "Delete", "Bound"), theirs})
	require.Equal(t, "+namespaces/shop +persistentvolumeclaims/shop/data +persistentvolumes/pv", writtenBy(t, "shop pv,pvc add", then, nil))
	require.Equal(t, "passed", refusalOf(run(t, only("shop pv,pvc add"), then, nil, maxMemory)))
}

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

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

func TestRecordsOfWhatHasHappenedAreLeftUnwritten(t *testing.T) {
	set := At("replicasets", "shop/web", Stored{Object: &appsv1.ReplicaSet{}})
	pod := func(name string) Stored {
		return At(kube.Pods, "shop/"+name, Stored{Object: &corev1.Pod{}}).ControlledBy(set)
	}
	node := func(name, cidr string) Stored {
		return At("minions", name, Stored{Object: &corev1.Node{Spec: corev1.NodeSpec{PodCIDRs: []string{cidr}}}})
	}
	db := StatefulSet("shop/db", 2, "Retain")
	password := At("secrets", "shop/password", Stored{Object: &corev1.Secret{}}).ControlledBy(db)
	job := At(kube.Jobs, "shop/migrate", Stored{Object: &batchv1.Job{}})
	done := job.With(func(o metav1.Object) {
		o.(*batchv1.Job).Status.Conditions = []batchv1.JobCondition{{Type: batchv1.JobComplete, Status: corev1.ConditionTrue}}
	})
	web := Service("shop/web", "10.0.0.1", 0, 0)
	address := IPAddress("10.0.0.1", "", "shop")
	balancer := web.With(func(o metav1.Object) { o.SetFinalizers([]string{"service.kubernetes.io/load-balancer-cleanup"}) })
	for _, c := range []struct {
		name, selected string
		then, now      Objects
		left, warning  string
	}{
		{"replaced Pods, adding", "- - add", Objects{set, pod("dead")}, Objects{set, pod("live")}, "pods/shop/dead", "left as they are"},
		{"replaced Pods", "shop", Objects{set, pod("dead")}, Objects{set, pod("live")}, "pods/shop/dead pods/shop/live", ""},
		{"Pods of a deleted owner", "- - add", Objects{set, pod("dead")}, nil, "", ""},
		{"Pods of an owner that an interrupted write recreated", "- - add", Objects{set, pod("dead")}, Objects{set}, "", ""},
		{"a newer Pod of a restored StatefulSet", "shop", Objects{db},
			Objects{db, At(kube.Pods, "shop/db-2", Stored{Object: &corev1.Pod{}}).ControlledBy(db)}, "", ""},
		{"a deleted Secret whose owner has changed", "- - add", Objects{db, password}, Objects{StatefulSet("shop/db", 3, "Retain")}, "", ""},
		{"a Job that has finished", "shop", Objects{job}, Objects{done}, "jobs/shop/migrate", ""},
		{"an unfinished Job that is gone", "shop", Objects{job}, nil, "", "will run again: jobs shop/migrate"},
		{"a Node whose range is taken", "- - add", Objects{node("a", "10.1.0.0/24"), node("b", "10.2.0.0/24")},
			Objects{node("c", "10.1.0.0/24")}, "minions/a", ""},
		{"the address of a recreated Service", "- - add", Objects{web, address}, Objects{Service("shop/web", "10.0.0.2", 0, 0)},
			"ipaddresses/10.0.0.1", ""},
		{"the address of a deleted Service", "- - add", Objects{web, address}, nil, "", ""},
		{"a newer load balancer", "shop", nil, Objects{balancer}, "", "finalizers, so load balancers.*: services shop/web"},
	} {
		inBothEncodings(t, c.name, c.selected, c.then, c.now, func(t *testing.T, found Findings) {
			require.Nil(t, found.Refusal)
			require.Equal(t, c.left, strings.ReplaceAll(strings.Join(slices.Sorted(maps.Keys(found.Left)), " "), Prefix, ""))
			require.Regexp(t, c.warning, strings.Join(found.Warnings, "\n"))
		})
	}
}

func TestACronJobKeepsItsLastRun(t *testing.T) {
	cronJob := func(schedule string, last int64) Keys {
		return Encode(t, false, Objects{Namespace("shop"), At("cronjobs", "shop/daily", Stored{Object: &batchv1.CronJob{
			Spec: batchv1.CronJobSpec{Schedule: schedule}, Status: batchv1.CronJobStatus{LastScheduleTime: new(metav1.Unix(last, 0))},
		}})})
	}
	const key = Prefix + "cronjobs/shop/daily"
	then := cronJob("then", 1000)
	require.Equal(t, cronJob("then", 2000)[key], run(t, only("shop"), then, cronJob("now", 2000), maxMemory).Values[key])

	recreated, _, err := scheme.Codecs.UniversalDeserializer().Decode(run(t, only("shop"), then, nil, maxMemory).Values[key], nil, nil)
	require.NoError(t, err)
	require.Greater(t, recreated.(*batchv1.CronJob).Status.LastScheduleTime.Unix(), int64(2000))
}

func TestAllMethodsCheckDisksAndVersions(t *testing.T) {
	const atRisk = "^VolumeAtRisk: "
	data := Claim("shop/data", "pv")
	bound := Volume("pv", "data", "Delete", "Bound")
	retained := Volume("pv", "data", "Retain", "Bound")
	set := StatefulSet("shop/db", 2, "Delete")
	crd := Definition("a.io", "v1")
	w := Widget("a.io", "shop/w")
	scaler := func(most int32) Stored {
		return At(kube.Autoscalers, "shop/db", Stored{Object: &autoscalingv2.HorizontalPodAutoscaler{Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
			ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{Kind: "StatefulSet", Name: "db"}, MaxReplicas: most,
		}}})
	}
	shifted := set.With(func(o metav1.Object) { o.(*appsv1.StatefulSet).Spec.Ordinals = &appsv1.StatefulSetOrdinals{Start: 2} })
	second := Objects{Claim("shop/www-db-1", "pv"), Volume("pv", "www-db-1", "Delete", "Bound"), set, scaler(2)}
	doomed := Objects{Namespace("shop").Terminating(), data.Terminating(), bound}
	for _, c := range []struct {
		name, selected string
		then, now      Objects
		want           string
	}{
		{"a retained disk would be deleted", "-", doomed, Objects{data.Terminating(), retained}, atRisk + ".*allowVolumeDeletion"},
		{"the disk is gone already", "-", doomed, nil, "^passed"},
		{"the disk is deleted anyway", "-", doomed, Objects{data.Terminating(), bound}, "^passed"},
		{"a newer volume keeps its disk", "-", nil, Objects{data, bound}, "^passed"},
		{"a CRD takes a claim along", "-", Objects{crd.Terminating(), w, data.OwnedBy(w), bound}, Objects{crd, w, data.OwnedBy(w), bound}, atRisk},
		{"the ordinals shift", "shop sts", Objects{shifted}, second, atRisk},
		{"the autoscaler's maximum shrinks", "shop hpa", Objects{scaler(1)}, second, atRisk},
		{"the autoscaler's maximum grows", "shop hpa", Objects{scaler(3)}, second, "^passed"},
		{"a CRD lacks a stored version", "- crd", Objects{Definition("a.io", "v0")}, Objects{crd, w}, "^StoredVersionMissing: .*v1.*shop/w"},
	} {
		inBothEncodings(t, c.name, c.selected, c.then, c.now, func(t *testing.T, found Findings) {
			require.Regexp(t, c.want, refusalOf(found))
		})
		if c.selected == "-" {
			then := Encode(t, false, c.then)
			now := Encode(t, false, c.now)
			found, err := InspectReplace(Prefix, then.Range(nil, nil), now.Range(nil, nil), func(keyspace.Entry) {})
			require.NoError(t, err)
			require.Regexp(t, c.want, refusalOf(found), c.name)
		}
	}
}

func TestVolumesAreSelectedByTheNamespaceOfTheirClaim(t *testing.T) {
	theirs := Volume("theirs", "data", "Delete", "Bound").With(func(o metav1.Object) {
		o.(*corev1.PersistentVolume).Spec.ClaimRef.Namespace = "blog"
	})
	then := Encode(t, false, Objects{Namespace("shop"), Claim("shop/data", "pv"), Volume("pv", "data", "Delete", "Bound"), theirs})
	require.Equal(t, "+namespaces/shop +persistentvolumeclaims/shop/data +persistentvolumes/pv", writtenBy(t, "shop pv,pvc add", then, nil))
	require.Equal(t, "passed", refusalOf(run(t, only("shop pv,pvc add"), then, nil, maxMemory)))
}

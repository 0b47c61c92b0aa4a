package chart

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

func TestOtherSpellingsGiveTheSameRelease(t *testing.T) {
	for other, standard := range map[string]string{
		`{changes: MANUAL, replicas: "5", version: v3.6.18}`:              `{changes: Manual, replicas: 5, version: 3.6.18}`,
		`{changes: "off", replicas: " 1 ", allowDowntime: "True"}`:        `{changes: "Off", replicas: 1, allowDowntime: true}`,
		`{defragment: {schedule: "@daily", full: "70", free: 1 GiB}}`:     `{defragment: {schedule: "@daily", full: 70, free: 1Gi}}`,
		`{defragment: {schedule: "@daily", full: 70%}, size: 8gi}`:        `{defragment: {schedule: "@daily", full: 70}, size: 8Gi}`,
		`{dataStore: {enabled: "false"}, progressDeadlineSeconds: "090"}`: `{dataStore: {enabled: false}, progressDeadlineSeconds: 90}`,
		`{gitops: {enabled: "yes", deletionPolicy: delete}}`:              `{gitops: {enabled: true, deletionPolicy: Delete}}`,
		`{certificates: {privateKey: {algorithm: ecdsa, size: "256"}}}`:   `{certificates: {privateKey: {algorithm: ECDSA, size: 256}}}`,
		`{certificates: {leaf: {duration: 60d, renewBefore: 2 weeks}}}`:   `{certificates: {leaf: {duration: 1440h, renewBefore: 336h}}}`,
		`{certificates: {leaf: {duration: 5.5 Weeks 30 min}}}`:            `{certificates: {leaf: {duration: 924h30m}}}`,
		`{clusterDomain: Cozy.Local.}`:                                    `{clusterDomain: cozy.local}`,
	} {
		want, err := Render(Request{Values: standard})
		require.NoError(t, err, standard)
		got, err := Render(Request{Values: other})
		require.NoError(t, err, other)
		require.Equal(t, want.Manifest, got.Manifest, other)
		require.Equal(t, want.Info.Notes, got.Info.Notes, other)
	}

	want, err := Render(Request{Chart: ".", Values: `etcd: {changes: Manual, replicas: 1, allowDowntime: true}`})
	require.NoError(t, err)
	got, err := Render(Request{Chart: ".", Values: `etcd: {changes: MANUAL, replicas: "1", allowDowntime: "true"}`})
	require.NoError(t, err)
	require.Equal(t, want.Manifest, got.Manifest, "the trial chart")
}

func TestBothChartsReadDurationsAsTheControllerDoes(t *testing.T) {
	for _, text := range []string{"1y", "2 weeks", "1d, 2h", "An hour and 5 minutes", "+.5d", "7200s", "30m1h"} {
		want, ok := spelling.Duration(text)
		require.True(t, ok, text)
		objects, err := Objects(Request{Values: fmt.Sprintf("certificates: {leaf: {duration: %q, renewBefore: 10m}}", text)})
		require.NoError(t, err, text)
		lifetime, _, _ := unstructured.NestedString(find(t, objects, "Certificate", "etcd-server").Object, "spec", "duration")
		args := deployment(t, fmt.Sprintf("controller: {backupDeadline: %q}", text)).Spec.Template.Spec.Containers[0].Args
		_, deadline, _ := strings.Cut(strings.Join(args, " "), "--backup-deadline=")
		for _, rendered := range []string{lifetime, strings.Fields(deadline)[0]} {
			got, err := time.ParseDuration(rendered)
			require.NoError(t, err, text)
			require.Equal(t, want, got, text)
		}
	}
	for _, text := range []string{"1,5d", "a month", "90M, 1h"} {
		_, err := Render(Request{Values: fmt.Sprintf("certificates: {leaf: {duration: %q}}", text)})
		require.ErrorContains(t, err, "is not a duration", text)
	}
}

func TestControllerChartRefusesMonthsAndTheUnitM(t *testing.T) {
	for _, text := range []string{"3M", "2 months", "1H30M"} {
		_, err := controller(Request{Values: fmt.Sprintf("controller: {backupDeadline: %q}", text)})
		require.ErrorContains(t, err, fmt.Sprintf("controller.backupDeadline: %q is not a duration", text))
	}
}

func TestASizeInAnExtraFlagIsNotReadAsMinutes(t *testing.T) {
	args := deployment(t, "controller: {extraArgs: [--some-size=500M]}").Spec.Template.Spec.Containers[0].Args
	require.Contains(t, args, "--some-size=500M")
}

func TestErrorsSuggestWhatToWrite(t *testing.T) {
	for values, want := range map[string]string{
		`replicas: 2`:                            "replicas: 2 members tolerate no more failures than 1; write 1 or 3",
		`replicas: "4"`:                          "replicas: 4 members tolerate no more failures than 3; write 3 or 5",
		`replicas: 9`:                            "replicas: 9 is not supported; write 1, 3, 5 or 7",
		`replicas: three`:                        `replicas: "three" is not a whole number`,
		`defragment: {full: "180"}`:              "defragment.full: 180 is out of range; write a whole number from 1 to 100",
		`progressDeadlineSeconds: 30`:            "progressDeadlineSeconds: 30 is out of range; write a whole number from 60 to 86400",
		`size: 4GB`:                              "write for example 4G",
		`resources: {limits: {memory: 2Gi}}`:     "write resources: {cpu: 1000m, memory: 2Gi}",
		`resources: {requests: {cpu: 2}}`:        "write resources: {cpu: 2, memory: 512Mi}",
		`resources: {cpus: 1}`:                   "resources.cpus: this chart has no such value. Did you mean resources.cpu?",
		`certificates: {ca: {lifetime: 87600h}}`: "It has certificates.ca.duration, certificates.ca.renewBefore.",
		`resources.cpu: 1`:                       "resources.cpu: this chart has no such value",
		`nodeSelector: {pool: etcd}`:             `{nodeSelectorTerms: [{matchExpressions: [{key: pool, operator: In, values: ["etcd"]}]}]}`,
		`priorityClassName: high`: "priorityClassName: the etcd-operator has no such field; " +
			"set it with a mutating admission policy",
		`replicaCount: 5`: "write replicas: 5",
	} {
		_, err := Render(Request{Values: values})
		require.ErrorContains(t, err, want, values)
	}
	_, err := Render(Request{Chart: ".", Values: "etcd: {resources: {limits: {cpu: 2}}}"})
	require.ErrorContains(t, err, "write resources: {cpu: 2, memory: 512Mi}", "the trial chart")
}

func TestAllowDowntimeSetsTheAnnotation(t *testing.T) {
	const annotation = "cozy-etcd.io/allow-downtime"
	for kind, mode := range map[string]string{"EtcdCluster": "", "Etcd": "gitops: {enabled: true}\n"} {
		objects, err := Objects(Request{Values: mode + "replicas: 1"})
		require.NoError(t, err)
		require.NotContains(t, find(t, objects, kind, "etcd").GetAnnotations(), annotation)
		objects, err = Objects(Request{Values: mode + "replicas: 1\nallowDowntime: true"})
		require.NoError(t, err)
		require.Equal(t, "true", find(t, objects, kind, "etcd").GetAnnotations()[annotation], kind)
	}
}

func TestOnlyAnEarlierVersionThanTheDefaultHasTheKnownVulnerability(t *testing.T) {
	release, err := Render(Request{})
	require.NoError(t, err)
	require.NotContains(t, release.Info.Notes, "CVE-")
	release, err = Render(Request{Values: "version: 3.6.11"})
	require.NoError(t, err)
	require.Contains(t, release.Info.Notes, "etcd 3.6.11 has CVE-2026-73500")
}

func TestAllUnknownValuesAreRefusedAtOnce(t *testing.T) {
	_, err := Render(Request{Values: "{replicaCount: 5, resources: {cpus: 1}, schedulerName: a}"})
	require.Error(t, err)
	require.Regexp(t, `replicaCount: .*\nresources.cpus: .*\nschedulerName: `, err.Error())
}

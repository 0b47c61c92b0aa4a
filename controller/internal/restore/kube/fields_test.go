package kube

import (
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// checkFieldNumbers compares field numbers, by the names of their Go fields, with the protobuf tags of a struct.
func checkFieldNumbers(t *testing.T, message any, numbers map[string]int) {
	t.Helper()
	structType := reflect.TypeOf(message)
	for name, number := range numbers {
		structField, found := structType.FieldByName(name)
		require.True(t, found, "%s has no field %s", structType, name)

		// A tag looks like "bytes,3,opt,name=clusterIP".
		tag := strings.Split(structField.Tag.Get("protobuf"), ",")
		require.Greater(t, len(tag), 1, "%s.%s has no protobuf tag", structType, name)
		assert.Equal(t, tag[1], strconv.Itoa(number), "%s.%s", structType, name)
	}
}

func TestFieldNumbersAreThoseOfKubernetes(t *testing.T) {
	type numbers = map[string]int
	check := func(message any, want numbers) {
		t.Helper()
		checkFieldNumbers(t, message, want)
	}

	check(runtime.Unknown{}, numbers{"TypeMeta": envelopeTypeMeta, "Raw": envelopeRaw})
	check(runtime.TypeMeta{}, numbers{"APIVersion": typeMetaAPIVersion})

	for _, kind := range []any{
		corev1.Pod{}, corev1.Node{}, corev1.Service{}, corev1.PersistentVolume{}, corev1.PersistentVolumeClaim{},
		batchv1.Job{}, batchv1.CronJob{}, appsv1.StatefulSet{}, networkingv1.ServiceCIDR{},
		autoscalingv1.HorizontalPodAutoscaler{}, autoscalingv2.HorizontalPodAutoscaler{},
	} {
		check(kind, numbers{"ObjectMeta": objectMetadata, "Spec": objectSpec, "Status": objectStatus})
	}
	check(networkingv1.IPAddress{}, numbers{"ObjectMeta": objectMetadata, "Spec": objectSpec})

	check(metav1.ObjectMeta{}, numbers{
		"UID":               metadataUID,
		"DeletionTimestamp": metadataDeletionTimestamp,
		"Labels":            metadataLabels,
		"OwnerReferences":   metadataOwnerReferences,
		"Finalizers":        metadataFinalizers,
	})
	check(metav1.OwnerReference{}, numbers{
		"Kind":       ownerReferenceKind,
		"Name":       ownerReferenceName,
		"UID":        ownerReferenceUID,
		"APIVersion": ownerReferenceAPIVersion,
		"Controller": ownerReferenceController,
	})
	check(metav1.Timestamp{}, numbers{"Seconds": timestampSeconds})

	check(corev1.PodStatus{}, numbers{
		"Phase":                       podStatusPhase,
		"Conditions":                  podStatusConditions,
		"StartTime":                   podStatusStartTime,
		"QOSClass":                    podStatusQOSClass,
		"ResourceClaimStatuses":       podStatusResourceClaimStatuses,
		"ExtendedResourceClaimStatus": podStatusExtendedResourceClaimStatus,
	})
	check(corev1.PodCondition{}, numbers{"Type": podConditionType})
	check(corev1.NodeSpec{}, numbers{"PodCIDRs": nodeSpecPodCIDRs})

	check(batchv1.JobSpec{}, numbers{
		"ActiveDeadlineSeconds":   jobSpecActiveDeadlineSeconds,
		"TTLSecondsAfterFinished": jobSpecTTLSecondsAfterFinished,
	})
	check(batchv1.JobStatus{}, numbers{"Conditions": jobStatusConditions, "StartTime": jobStatusStartTime})
	check(batchv1.JobCondition{}, numbers{"Type": jobConditionType, "Status": jobConditionStatus})
	check(batchv1.CronJobStatus{}, numbers{"LastScheduleTime": cronJobStatusLastScheduleTime})

	check(corev1.PersistentVolumeSpec{}, numbers{
		"ClaimRef":                      volumeSpecClaimRef,
		"PersistentVolumeReclaimPolicy": volumeSpecReclaimPolicy,
	})
	check(corev1.PersistentVolumeStatus{}, numbers{"Phase": volumeStatusPhase})
	check(corev1.ObjectReference{}, numbers{"Namespace": claimRefNamespace, "Name": claimRefName, "UID": claimRefUID})
	check(corev1.PersistentVolumeClaimSpec{}, numbers{"VolumeName": claimSpecVolumeName})

	check(appsv1.StatefulSetSpec{}, numbers{
		"Replicas":                             statefulSetSpecReplicas,
		"PersistentVolumeClaimRetentionPolicy": statefulSetSpecClaimRetention,
		"Ordinals":                             statefulSetSpecOrdinals,
	})
	check(appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{}, numbers{"WhenScaled": claimRetentionWhenScaled})
	check(appsv1.StatefulSetOrdinals{}, numbers{"Start": ordinalsStart})

	autoscalerSpec := numbers{"ScaleTargetRef": autoscalerSpecScaleTargetRef, "MaxReplicas": autoscalerSpecMaxReplicas}
	check(autoscalingv1.HorizontalPodAutoscalerSpec{}, autoscalerSpec)
	check(autoscalingv2.HorizontalPodAutoscalerSpec{}, autoscalerSpec)
	scaleTarget := numbers{"Kind": scaleTargetKind, "Name": scaleTargetName}
	check(autoscalingv1.CrossVersionObjectReference{}, scaleTarget)
	check(autoscalingv2.CrossVersionObjectReference{}, scaleTarget)

	check(corev1.ServiceSpec{}, numbers{
		"Ports":               serviceSpecPorts,
		"Selector":            serviceSpecSelector,
		"ClusterIP":           serviceSpecClusterIP,
		"Type":                serviceSpecType,
		"HealthCheckNodePort": serviceSpecHealthCheckNodePort,
		"ClusterIPs":          serviceSpecClusterIPs,
	})
	check(corev1.ServicePort{}, numbers{"NodePort": servicePortNodePort})

	check(networkingv1.IPAddressSpec{}, numbers{"ParentRef": ipAddressSpecParentRef})
	check(networkingv1.ParentReference{}, numbers{
		"Group":     parentRefGroup,
		"Resource":  parentRefResource,
		"Namespace": parentRefNamespace,
		"Name":      parentRefName,
	})
	check(networkingv1.ServiceCIDRSpec{}, numbers{"CIDRs": serviceCIDRSpecCIDRs})
	check(corev1.RangeAllocation{}, numbers{"Range": rangeAllocationRange, "Data": rangeAllocationData})
}

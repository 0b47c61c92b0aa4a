package selection

import (
	"bytes"
	"encoding/json"
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

const prefix = "/kube/"

var deletedAt = metav1.NewTime(time.Date(2026, 12, 24, 14, 2, 30, 0, time.UTC))

// stored is an object with its key.
type stored struct {
	key    string
	object interface {
		metav1.Object
		runtime.Object
	}
	secret bool
}

type objects = []stored

// at sets the name and namespace from a path. The UID is the name.
func at(resourcePath, path string, s stored) stored {
	s.key = resourcePath + "/" + path
	if namespace, name, ok := strings.Cut(path, "/"); ok {
		s.object.SetNamespace(namespace)
		path = name
	}
	s.object.SetName(path)
	s.object.SetUID(types.UID(path))
	if kinds, _, err := scheme.Scheme.ObjectKinds(s.object); err == nil {
		s.object.GetObjectKind().SetGroupVersionKind(kinds[0])
	}
	return s
}

func namespace(name string) stored {
	return at("namespaces", name, stored{object: &corev1.Namespace{}})
}

func configMap(path, value string) stored {
	return at("configmaps", path, stored{object: &corev1.ConfigMap{Data: map[string]string{"v": value}}})
}

func claim(path, volume string) stored {
	return at(claims, path, stored{object: &corev1.PersistentVolumeClaim{Spec: corev1.PersistentVolumeClaimSpec{VolumeName: volume}}})
}

// volume is bound to a claim in namespace shop, unless that is empty.
func volume(name, claim string, policy corev1.PersistentVolumeReclaimPolicy, phase corev1.PersistentVolumePhase) stored {
	v := &corev1.PersistentVolume{}
	v.Spec.PersistentVolumeReclaimPolicy, v.Status.Phase = policy, phase
	if claim != "" {
		v.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: claim, UID: types.UID(claim)}
	}
	return at(volumes, name, stored{object: v})
}

func statefulSet(path string, replicas int32, whenScaled appsv1.PersistentVolumeClaimRetentionPolicyType) stored {
	return at(statefulSets, path, stored{object: &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{
		Replicas:                             &replicas,
		PersistentVolumeClaimRetentionPolicy: &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{WhenScaled: whenScaled},
	}}})
}

func service(path, ip string, nodePort, healthPort int32) stored {
	return at("services/specs", path, stored{object: &corev1.Service{Spec: corev1.ServiceSpec{
		ClusterIP: ip, ClusterIPs: []string{ip}, Ports: []corev1.ServicePort{{Port: 80, NodePort: nodePort}}, HealthCheckNodePort: healthPort,
	}}})
}

func ipAddress(ip, group, namespace string) stored {
	return at(ipAddresses, ip, stored{object: &networkingv1.IPAddress{Spec: networkingv1.IPAddressSpec{
		ParentRef: &networkingv1.ParentReference{Group: group, Resource: services, Namespace: namespace, Name: "web"},
	}}})
}

func widget(group, path string) stored {
	return at(group+"/widgets", path, stored{object: &unstructured.Unstructured{
		Object: map[string]any{"apiVersion": group + "/v1", "kind": "Widget"},
	}})
}

func definition(group, version string) stored {
	return at("apiextensions.k8s.io/customresourcedefinitions", "widgets."+group, stored{object: &unstructured.Unstructured{
		Object: map[string]any{"apiVersion": "apiextensions.k8s.io/v1beta1", "kind": "CustomResourceDefinition", "spec": map[string]any{
			"group": group, "versions": []any{map[string]any{"name": version}},
			"names": map[string]any{"plural": "widgets", "singular": "widget", "kind": "Widget", "shortNames": []any{"wd"}},
		}},
	}})
}

func (s stored) with(change func(metav1.Object)) stored {
	copied, _ := meta.Accessor(s.object.DeepCopyObject())
	change(copied)
	s.object = copied.(interface {
		metav1.Object
		runtime.Object
	})
	return s
}

func (s stored) recreated() stored { return s.with(func(o metav1.Object) { o.SetUID("new") }) }

func (s stored) terminating() stored {
	return s.with(func(o metav1.Object) { o.SetDeletionTimestamp(&deletedAt) })
}

func (s stored) ownedBy(owners ...stored) stored {
	return s.with(func(o metav1.Object) {
		for _, owner := range owners {
			o.SetOwnerReferences(append(o.GetOwnerReferences(), metav1.OwnerReference{
				Kind: owner.object.GetObjectKind().GroupVersionKind().Kind, Name: owner.object.GetName(), UID: owner.object.GetUID(),
			}))
		}
	})
}

func (s stored) encrypted() stored {
	s.secret = true
	return s
}

// keys is a snapshot or a live key space in memory.
type keys map[string][]byte

// encode stores objects as an API server does: built-in ones in protobuf unless asJSON is set.
func encode(t *testing.T, asJSON bool, all objects) keys {
	t.Helper()
	k := keys{}
	for _, s := range all {
		value := &bytes.Buffer{}
		if s.secret {
			value.WriteString("k8s:enc:aescbc:v1:key:")
		}
		if _, custom := s.object.(*unstructured.Unstructured); custom || asJSON {
			require.NoError(t, json.NewEncoder(value).Encode(s.object))
		} else {
			require.NoError(t, protobuf.NewSerializer(scheme.Scheme, scheme.Scheme).Encode(s.object, value))
		}
		k[prefix+s.key] = value.Bytes()
	}
	return k
}

func (k keys) Range(from, to []byte) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for _, key := range slices.Sorted(maps.Keys(k)) {
			inRange := key >= string(from) && (to == nil || key < string(to))
			if inRange && !yield(keyspace.Entry{Key: []byte(key), Value: func() ([]byte, error) { return k[key], nil }}, nil) {
				return
			}
		}
	}
}

// run resolves and inspects a selection.
func run(t *testing.T, s checkpoint.Selection, then, now keys, memory int) Findings {
	t.Helper()
	f, refusal, err := Resolve(s, then, prefix)
	require.NoError(t, err)
	if refusal != nil {
		return Findings{Refusal: refusal}
	}
	found, err := f.inspect(then.Range(nil, nil), now.Range(nil, nil), f.Writes, memory)
	require.NoError(t, err)
	return found
}

// only parses a selection such as "shop cm,pvc add". A dash leaves a list empty.
func only(words string) checkpoint.Selection {
	parts := append(strings.Fields(words), "-", "-")
	split := func(s string) []string {
		return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || s == "-" })
	}
	return checkpoint.Selection{OnlyNamespaces: split(parts[0]), OnlyResources: split(parts[1]), AddOnly: parts[2] == "add"}
}

// inBothEncodings inspects a selection. Both sides have namespace shop unless they list another state of it.
func inBothEncodings(t *testing.T, name, selected string, then, now objects, check func(*testing.T, Findings)) {
	t.Helper()
	for encoding, asJSON := range map[string]bool{"protobuf": false, "JSON": true} {
		t.Run(name+"/"+encoding, func(t *testing.T) {
			side := func(all objects) keys { return encode(t, asJSON, append(objects{namespace("shop")}, all...)) }
			check(t, run(t, only(selected), side(then), side(now), maxMemory))
		})
	}
}

// refusalOf returns "REASON: MESSAGE", or "passed".
func refusalOf(found Findings) string {
	if found.Refusal == nil {
		return "passed"
	}
	return found.Refusal.Reason + ": " + found.Refusal.Message
}

package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apiextensions "k8s.io/apiextensions-apiserver/pkg/client/clientset/clientset"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
)

// Plant writes objects directly to the cluster's etcd, keyed by their path below /registry. This preserves UIDs and
// timestamps, which the API server would replace. Each object gets its own revision: a watch that ends within a
// revision resumes after it, and misses the rest.
func (c *Cluster) Plant(ctx context.Context, objects map[string]json.RawMessage) error {
	keys, err := ownersFirst(objects)
	if err != nil {
		return err
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{c.etcd.Endpoints}, Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	for _, key := range keys {
		if _, err := client.Put(ctx, "/registry/"+key, string(objects[key])); err != nil {
			return fmt.Errorf("put %s into etcd: %w", key, err)
		}
	}
	return nil
}

// ownersFirst orders the keys so that the garbage collector never sees an object without its owner.
func ownersFirst(objects map[string]json.RawMessage) (ordered []string, _ error) {
	keys := map[types.UID]string{}
	pending := map[string][]metav1.OwnerReference{}
	for key, object := range objects {
		var o metav1.PartialObjectMetadata
		if err := json.Unmarshal(object, &o); err != nil {
			return nil, fmt.Errorf("read %s: %w", key, err)
		}
		keys[o.UID] = key
		pending[key] = o.OwnerReferences
	}

	var add func(key string)
	add = func(key string) {
		owners, ok := pending[key]
		if !ok {
			return
		}
		delete(pending, key)
		for _, owner := range owners {
			add(keys[owner.UID])
		}
		ordered = append(ordered, key)
	}
	for key := range objects {
		add(key)
	}
	return ordered, nil
}

// PlantCRDs is InstallCRDs for a new cluster, in about half the time. It writes the CRDs to etcd as established, so the
// API server does not validate them; controller/conformance does that. Custom resources are validated as usual.
func (c *Cluster) PlantCRDs(ctx context.Context, dirs ...string) error {
	client, err := apiextensions.NewForConfig(c.Config)
	if err != nil {
		return err
	}
	crds, err := readCRDs(dirs)
	if err != nil {
		return err
	}
	objects := map[string]json.RawMessage{}
	for _, crd := range crds {
		establish(crd)
		if objects["apiextensions.k8s.io/customresourcedefinitions/"+crd.Name], err = json.Marshal(crd); err != nil {
			return err
		}
	}
	if err := c.Plant(ctx, objects); err != nil {
		return err
	}
	return awaitDiscovery(ctx, client, crds)
}

// establish sets what the API server and its controllers would. If a field differs, they correct it.
func establish(crd *apiextensionsv1.CustomResourceDefinition) {
	// The API server delays each creation by two seconds while a CRD has just been established.
	since := metav1.NewTime(time.Now().Add(-time.Minute))
	apiextensionsv1.SetDefaults_CustomResourceDefinition(crd)
	crd.UID = uuid.NewUUID()
	crd.Generation = 1
	crd.CreationTimestamp = since
	crd.Status.AcceptedNames = crd.Spec.Names
	crd.Status.ObservedGeneration = 1
	crd.Status.Conditions = []apiextensionsv1.CustomResourceDefinitionCondition{
		{Type: apiextensionsv1.NamesAccepted, Reason: "NoConflicts", Message: "no conflicts found"},
		{
			Type:    apiextensionsv1.Established,
			Reason:  "InitialNamesAccepted",
			Message: "the initial names have been accepted",
		},
	}

	for i := range crd.Status.Conditions {
		c := &crd.Status.Conditions[i]
		c.Status = apiextensionsv1.ConditionTrue
		c.ObservedGeneration = 1
		c.LastTransitionTime = since
	}
}

// CRDDirs returns the directories of our own and of the mirrored CRDs.
func CRDDirs(root string) []string {
	return []string{
		filepath.Join(root, "charts", "etcd-controller", "files", "crds"),
		filepath.Join(root, "tests", "env", "crds"),
		filepath.Join(root, "tests", "env", "etcdoperator", "crds"),
		filepath.Join(root, "tests", "env", "argocd"),
	}
}

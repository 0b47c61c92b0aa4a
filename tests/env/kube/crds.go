package kube

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apiextensions "k8s.io/apiextensions-apiserver/pkg/client/clientset/clientset"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/apimachinery/pkg/watch"
	watchtools "k8s.io/client-go/tools/watch"
)

// InstallCRDs creates or replaces the CRDs in the YAML files of dirs and waits until they are served. Missing
// directories are skipped.
func (c *Cluster) InstallCRDs(ctx context.Context, dirs ...string) error {
	client, err := apiextensions.NewForConfig(c.Config)
	if err != nil {
		return err
	}
	crds, err := readCRDs(dirs)
	if err != nil {
		return err
	}

	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for _, crd := range crds {
		group.Go(func() error {
			if err := applyCRD(groupCtx, client, crd); err != nil {
				return fmt.Errorf("CRD %s: %w", crd.Name, err)
			}
			if err := awaitEstablished(groupCtx, client, crd.Name); err != nil {
				return fmt.Errorf("CRD %s was not established: %w", crd.Name, err)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return awaitDiscovery(ctx, client, crds)
}

// awaitDiscovery waits until clients can find the CRDs, which is a little after they are established.
func awaitDiscovery(
	ctx context.Context, client apiextensions.Interface, crds []*apiextensionsv1.CustomResourceDefinition,
) error {
	missing := -1
	allServed := func(context.Context) (bool, error) {
		_, lists, _ := client.Discovery().ServerGroupsAndResources() // a group that fails is missing from the result
		served := sets.New[string]()
		for _, list := range lists {
			for _, r := range list.APIResources {
				served.Insert(r.Name + "." + path.Dir(list.GroupVersion))
			}
		}
		missing = slices.IndexFunc(crds, func(crd *apiextensionsv1.CustomResourceDefinition) bool {
			return !served.Has(crd.Name)
		})
		return missing < 0, nil
	}
	err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, allServed)
	if missing >= 0 {
		return fmt.Errorf("CRD %s is not served: %w", crds[missing].Name, err)
	}
	return err
}

// parallel keeps the API server's establishing loop busy without flooding it.
const parallel = 8

func readCRDs(dirs []string) ([]*apiextensionsv1.CustomResourceDefinition, error) {
	var all []*apiextensionsv1.CustomResourceDefinition
	for _, dir := range dirs {
		files, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			crds, err := readFile(file)
			if err != nil {
				return nil, fmt.Errorf("read CRDs of %s: %w", file, err)
			}
			all = append(all, crds...)
		}
	}
	return all, nil
}

func readFile(file string) ([]*apiextensionsv1.CustomResourceDefinition, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var crds []*apiextensionsv1.CustomResourceDefinition
	dec := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(content), 4096)
	for {
		crd := &apiextensionsv1.CustomResourceDefinition{}
		if err := dec.Decode(crd); errors.Is(err, io.EOF) {
			return crds, nil
		} else if err != nil {
			return nil, err
		}
		// No test uses ACME, whose schemas are larger than all the others together.
		if crd.Kind == "CustomResourceDefinition" && crd.Spec.Group != "acme.cert-manager.io" {
			for _, version := range crd.Spec.Versions {
				if version.Schema != nil {
					delete(version.Schema.OpenAPIV3Schema.Properties["spec"].Properties, "acme")
					dropDescriptions(version.Schema.OpenAPIV3Schema)
				}
			}
			crds = append(crds, crd)
		}
	}
}

// dropDescriptions removes most of a schema's bytes. They affect no behaviour, and the API server decodes each CRD many
// times.
func dropDescriptions(s *apiextensionsv1.JSONSchemaProps) {
	if s == nil {
		return
	}
	s.Description = ""
	for name, property := range s.Properties {
		dropDescriptions(&property)
		s.Properties[name] = property
	}
	if s.Items != nil {
		dropDescriptions(s.Items.Schema)
	}
	if s.AdditionalProperties != nil {
		dropDescriptions(s.AdditionalProperties.Schema)
	}
}

func applyCRD(
	ctx context.Context, client apiextensions.Interface, crd *apiextensionsv1.CustomResourceDefinition,
) error {
	api := client.ApiextensionsV1().CustomResourceDefinitions()
	_, err := api.Create(ctx, crd, metav1.CreateOptions{})
	if !apierrors.IsAlreadyExists(err) {
		return err
	}
	live, err := api.Get(ctx, crd.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	next := crd.DeepCopy()
	next.ResourceVersion = live.ResourceVersion
	_, err = api.Update(ctx, next, metav1.UpdateOptions{})
	return err
}

// awaitEstablished watches the CRD, because reading a large one repeatedly would delay the API server.
func awaitEstablished(ctx context.Context, client apiextensions.Interface, name string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	w, err := client.ApiextensionsV1().CustomResourceDefinitions().Watch(ctx, metav1.ListOptions{
		FieldSelector: "metadata.name=" + name,
	})
	if err != nil {
		return err
	}
	_, err = watchtools.UntilWithoutRetry(ctx, w, func(e watch.Event) (bool, error) {
		crd, ok := e.Object.(*apiextensionsv1.CustomResourceDefinition)
		if !ok {
			return false, apierrors.FromObject(e.Object)
		}
		for _, cond := range crd.Status.Conditions {
			if cond.Type == apiextensionsv1.NamesAccepted && cond.Status == apiextensionsv1.ConditionFalse {
				return false, errors.New(cond.Message)
			}
			if cond.Type == apiextensionsv1.Established && cond.Status == apiextensionsv1.ConditionTrue {
				return true, nil
			}
		}
		return false, nil
	})
	return err
}

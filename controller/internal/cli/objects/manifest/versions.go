package manifest

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// Definition is the part of a stored CustomResourceDefinition that is needed to print its objects. It fits v1 and v1beta1.
type Definition struct {
	Conversion   struct{ Strategy string }
	Subresources subresources
	Versions     []definedVersion
}

type definedVersion struct {
	Name            string
	Served, Storage bool
	Subresources    subresources
}

type subresources struct{ Status *struct{} }

// DefinitionOf parses a stored CustomResourceDefinition. It returns nil if the value is encrypted or invalid.
func DefinitionOf(value []byte) *Definition {
	var crd struct{ Spec *Definition }
	if json.Unmarshal(value, &crd) != nil {
		return nil
	}
	return crd.Spec
}

// statusIsData reports whether clients write the status together with the rest of an object, because there is no status subresource.
func (d *Definition) statusIsData() bool {
	return d != nil && d.Subresources.Status == nil &&
		!slices.ContainsFunc(d.Versions, func(v definedVersion) bool { return v.Subresources.Status != nil })
}

// upgrade converts the two kinds that API servers may store in a version that they have not served since Kubernetes 1.22.
func (o *Object) upgrade() {
	switch o.GetAPIVersion() {
	case "apiregistration.k8s.io/v1beta1": // has the fields of v1
		o.SetAPIVersion("apiregistration.k8s.io/v1")
	case "apiextensions.k8s.io/v1beta1":
		o.SetAPIVersion("apiextensions.k8s.io/v1")
		upgradeDefinition(o.mapAt("spec"))
	}
}

// upgradeDefinition moves the fields of a CRD's spec from v1beta1 to v1. Unlike a conversion through Go types, it keeps unknown fields.
func upgradeDefinition(spec map[string]any) {
	shared := map[string]any{}
	for _, name := range []string{"subresources", "additionalPrinterColumns", "selectableFields"} {
		move(spec, name, shared, name)
	}
	move(spec, "validation", shared, "schema")
	for _, version := range mapsOf(spec["versions"]) {
		maps.Copy(version, shared)
		for _, column := range mapsOf(version["additionalPrinterColumns"]) {
			move(column, "JSONPath", column, "jsonPath")
		}
	}
	conversion, _ := spec["conversion"].(map[string]any)
	webhook := map[string]any{}
	move(conversion, "webhookClientConfig", webhook, "clientConfig")
	move(conversion, "conversionReviewVersions", webhook, "conversionReviewVersions")
	if len(webhook) > 0 {
		conversion["webhook"] = webhook
	}
	delete(spec, "version")
	if spec["preserveUnknownFields"] == false {
		delete(spec, "preserveUnknownFields")
	}
}

func move(from map[string]any, name string, to map[string]any, newName string) {
	if value, ok := from[name]; ok {
		delete(from, name)
		to[newName] = value
	}
}

// useServedVersion switches a custom resource to a served version if that needs no webhook, as the API server would. Otherwise it
// returns a warning.
func (o *Object) useServedVersion(d *Definition) []string {
	stored, served := o.GroupVersionKind(), ""
	for _, v := range d.Versions {
		if v.Served && v.Name == stored.Version {
			return nil
		}
		if v.Served && (served == "" || v.Storage) {
			served = v.Name
		}
	}
	if served == "" || d.Conversion.Strategy == "Webhook" {
		return []string{fmt.Sprintf("is stored as %s, which its CRD does not serve. Convert it before you apply it", o.GetAPIVersion())}
	}
	o.SetAPIVersion(schema.GroupVersion{Group: stored.Group, Version: served}.String())
	return nil
}

// checkBuiltInVersion warns about an alpha or beta version of a kind that has a stable one. The conversion is only in the API server.
func (o *Object) checkBuiltInVersion() []string {
	stored := o.GroupVersionKind()
	stable := stored.GroupKind().WithVersion("v1")
	if resources.Stable(stored.Version) || !scheme.Scheme.Recognizes(stable) {
		return nil
	}
	return []string{fmt.Sprintf("is stored as %s. If the cluster does not serve that version, convert it to %s",
		stored.GroupVersion(), stable.GroupVersion())}
}

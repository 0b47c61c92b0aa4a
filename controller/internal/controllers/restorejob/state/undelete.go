package state

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// decodeUndelete also changes two defaults. An undelete overwrites nothing, so it needs neither a pause nor a safety snapshot.
func decodeUndelete(o *decoded, value json.RawMessage) error {
	parts := strings.Split(scalar(value), "/")
	malformed := func(s string) bool {
		return s == "" || s == "." || s == ".." || len(s) > validation.DNS1123SubdomainMaxLength
	}
	if len(parts) < 2 || len(parts) > 3 || slices.ContainsFunc(parts, malformed) {
		return invalid(value, "TYPE/NAME or TYPE/NAMESPACE/NAME, such as namespace/shop or configmap/shop/settings")
	}
	o.Undelete = checkpoint.Object{Type: cmp.Or(resources.BuiltIn(parts[0]), strings.ToLower(parts[0])), Name: parts[len(parts)-1]}
	if len(parts) == 3 {
		o.Undelete.Namespace = parts[1]
	}
	o.AddOnly, o.KeepRunning, o.SkipSafetySnapshot = true, true, true
	return nil
}

// checkUndelete refuses the options that contradict an undelete.
func (o *decoded) checkUndelete() error {
	switch {
	case !o.Undeletes():
		return nil
	case !o.AddOnly || len(o.OnlyNamespaces)+len(o.OnlyResources) > 0:
		return errors.New("spec.options.undelete selects what is added: leave out spec.options.onlyNamespaces, " +
			"spec.options.onlyResources and spec.options.addOnly")
	case o.controlPlane == "" && len(splitPath(o.prefix)) == 0:
		return errors.New("spec.options.undelete applies only to a single control plane: name it in spec.options.controlPlane")
	}
	return nil
}

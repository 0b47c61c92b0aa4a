package joboptions

import (
	"encoding/json"
	"errors"

	"k8s.io/apimachinery/pkg/util/validation"
)

// decodeFromPrefix decodes the key prefix of a deleted control plane, the predecessor. The restore writes the
// predecessor's keys into another control plane, the successor.
func decodeFromPrefix(o *decodedOptions, value json.RawMessage) error {
	parts := splitPath(scalarText(value))
	if len(parts) != 1 || len(parts[0]) > validation.DNS1123SubdomainMaxLength {
		return invalidValue(value, "the key prefix of a deleted control plane, which was its spec.dataStoreSchema")
	}
	o.FromPrefix = "/" + parts[0] + "/"
	return nil
}

// checkOrigin checks the options that say whose data are restored: controlPlaneUID and fromPrefix.
func (o *decodedOptions) checkOrigin() error {
	if o.ControlPlaneUID != "" && o.controlPlane == "" {
		return errors.New("spec.options.controlPlaneUID needs spec.options.controlPlane")
	}

	if o.FromPrefix == "" {
		return nil
	}
	if o.controlPlane == "" {
		return errors.New("spec.options.fromPrefix needs the successor that gets the keys: " +
			"name it in spec.options.controlPlane")
	}
	hasSelection := o.Partial()
	if hasSelection || o.KeepRunning {
		return errors.New("spec.options.fromPrefix restores all of a predecessor into a stopped control plane: " +
			"leave out any selection, and spec.options.pauseControlPlane")
	}
	return nil
}

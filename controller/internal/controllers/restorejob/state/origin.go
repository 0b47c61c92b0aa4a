package state

import (
	"encoding/json"
	"errors"

	"k8s.io/apimachinery/pkg/util/validation"
)

func decodeFromPrefix(o *decoded, value json.RawMessage) error {
	parts := splitPath(scalar(value))
	if len(parts) != 1 || len(parts[0]) > validation.DNS1123SubdomainMaxLength {
		return invalid(value, "the key prefix of a deleted control plane, which was its spec.dataStoreSchema")
	}
	o.FromPrefix = "/" + parts[0] + "/"
	return nil
}

// checkOrigin checks the options that say whose data are restored.
func (o *decoded) checkOrigin() error {
	switch {
	case o.ControlPlaneUID != "" && o.controlPlane == "":
		return errors.New("spec.options.controlPlaneUID needs spec.options.controlPlane")
	case o.FromPrefix == "":
		return nil
	case o.controlPlane == "":
		return errors.New("spec.options.fromPrefix needs the successor that gets the keys: name it in spec.options.controlPlane")
	case o.Partial() || o.KeepRunning || o.ControlPlaneUID != "":
		return errors.New("spec.options.fromPrefix restores all of a predecessor into a stopped control plane: " +
			"leave out any selection, spec.options.pauseControlPlane and spec.options.controlPlaneUID")
	}
	return nil
}

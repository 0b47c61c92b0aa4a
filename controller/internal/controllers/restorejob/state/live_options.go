package state

import (
	"encoding/json"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// wordsOf reads the options that say how to restore, and what.
func wordsOf(fields map[string]json.RawMessage) (map[string]string, *observed.Problem) {
	words := map[string]string{}
	for _, name := range []string{optionMethod, optionControlPlane, optionPrefix} {
		raw, given := fields[name]
		if !given {
			continue
		}
		word := ""
		if err := json.Unmarshal(raw, &word); err != nil || strings.TrimSpace(word) == "" {
			return nil, optionProblem("spec.options.%s is %s: give a text, or leave it out", name, shorten(string(raw)))
		}
		words[name] = strings.TrimSpace(word)
	}
	return words, nil
}

// liveOptions reads what asks for a restore into the running etcd. Whoever names one control plane means that, as replacing the cluster would take all others along.
func liveOptions(o *checkpoint.Options, fields map[string]json.RawMessage, byDefault string) *observed.Problem {
	words, problem := wordsOf(fields)
	if problem != nil {
		return problem
	}
	method, plane, prefix, from := words[optionMethod], words[optionControlPlane], words[optionPrefix], "spec.options."+optionMethod
	if len(words) == 0 {
		method, from = byDefault, "spec.options has no "+optionMethod+", and that of the BackupClass"
	}
	live := strings.EqualFold(method, "Live")
	switch {
	case method != "" && !live && !strings.EqualFold(method, "Replace"):
		return optionProblem("%s is %q: give Replace or Live", from, shorten(method))
	case plane != "" && prefix != "":
		return optionProblem("spec.options has both %s and %s: give one of them", optionControlPlane, optionPrefix)
	case method != "" && !live && plane+prefix != "":
		return optionProblem("spec.options.%s is Replace, which restores all control planes on this etcd: leave it out to restore one of them alone, or leave out %s and %s",
			optionMethod, optionControlPlane, optionPrefix)
	case !live && plane+prefix == "":
		if _, given := fields[optionPause]; given {
			return optionProblem("spec.options.%s is about one control plane: name it in spec.options.%s, or leave it out", optionPause, optionControlPlane)
		}
		return nil
	}
	for _, name := range []string{optionAllowOtherMinor, optionKeepVolumes, OptionRestartConsumers, optionStorageClass, optionStorageSize, optionTLS, optionUnwritten} {
		if _, given := fields[name]; given {
			return optionProblem("spec.options.%s is about a cluster that is replaced, and this restore writes into the running etcd: leave it out, or set %s to Replace, without %s and %s",
				name, optionMethod, optionControlPlane, optionPrefix)
		}
	}
	if plane != "" {
		return named(o, plane)
	}
	o.Prefix = checkpoint.WholePrefix
	for _, part := range partsOf(prefix) {
		o.Prefix += part + "/" // with the last slash, else /a would take /ab along
	}
	if o.Whole() && o.Awake {
		return optionProblem("spec.options.%s is false, and all control planes are restored: name one in spec.options.%s, or leave it out", optionPause, optionControlPlane)
	}
	return nil
}

// named takes a control plane by its namespace and name, or by its name alone where no other on this etcd has that.
func named(o *checkpoint.Options, plane string) *observed.Problem {
	parts := partsOf(plane)
	if len(parts) < 1 || len(parts) > 2 {
		return optionProblem("spec.options.%s is %q: give namespace/name of a TenantControlPlane", optionControlPlane, shorten(plane))
	}
	o.ControlPlane = strings.Join(parts, "/")
	return nil
}

func partsOf(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '/' })
}

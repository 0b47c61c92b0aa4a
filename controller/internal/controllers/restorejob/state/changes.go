package state

import (
	"encoding/json"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// changesOf reads what the recreated cluster is to have in place of what it had. Whether the API server takes that is tried before anything is changed.
func changesOf(o *checkpoint.Options, fields map[string]json.RawMessage) *observed.Problem {
	if raw, given := fields[optionStorageClass]; given {
		if o.StorageClassName = scalar(raw); len(validation.IsDNS1123Subdomain(o.StorageClassName)) > 0 {
			return optionProblem("spec.options.%s is %s: give the name of a StorageClass, or leave it out", optionStorageClass, shorten(string(raw)))
		}
	}
	if raw, given := fields[optionStorageSize]; given {
		o.StorageSize = strings.ReplaceAll(scalar(raw), " ", "")
		if !validSize(o.StorageSize) {
			return optionProblem("spec.options.%s is %s: give a Kubernetes quantity such as 2Gi or 2G, without a B",
				optionStorageSize, shorten(string(raw)))
		}
	}
	raw, given := fields[optionTLS]
	if !given {
		return nil
	}
	var tls map[string]any
	if err := json.Unmarshal(raw, &tls); err != nil || len(tls) == 0 {
		return optionProblem("spec.options.%s is %s: give what spec.tls of the EtcdCluster is to be, or leave it out", optionTLS, shorten(string(raw)))
	}
	if err := json.Unmarshal(raw, &etcdv1alpha2.TLSSpec{}); err != nil {
		return optionProblem("spec.options.%s does not have the form of an EtcdCluster's spec.tls: %v", optionTLS, err)
	}
	o.TLS = string(raw)
	return nil
}

// plainSize rules out huge exponents, which take a quantity parser very long.
var plainSize = regexp.MustCompile(`^[0-9.]{1,20}([a-zA-Z]{0,2}|[eE][0-9]{1,2})$`)

func validSize(text string) bool {
	if !plainSize.MatchString(text) {
		return false
	}
	size, err := resource.ParseQuantity(text)
	return err == nil && size.CmpInt64(1<<20) >= 0
}

// scalar returns a JSON string, number or boolean as trimmed text, and "" for anything else.
func scalar(raw json.RawMessage) string {
	var value any
	if json.Unmarshal(raw, &value) != nil {
		return ""
	}
	switch value := value.(type) {
	case string:
		return strings.TrimSpace(value)
	case float64, bool:
		return string(raw)
	}
	return ""
}

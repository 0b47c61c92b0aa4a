package joboptions

import (
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxQuoted is how many bytes of an invalid value a message repeats.
const maxQuoted = 67

// invalidValue returns the error of a decodeFunc. want describes the valid values.
func invalidValue(value json.RawMessage, want string) error {
	return fmt.Errorf("is %s: must be %s", text.Truncate(string(value), maxQuoted), want)
}

// boolean returns the decoder of a boolean option. It refuses null and empty values instead of reading them as false.
// Otherwise a user who forgets the value of dryRun would start a real restore.
func boolean(set func(*decodedOptions, bool)) decodeFunc {
	return func(o *decodedOptions, value json.RawMessage) error {
		v, ok := spelling.Bool(scalarText(value))
		if !ok {
			return invalidValue(value, "true or false")
		}
		set(o, v)
		return nil
	}
}

// nonEmpty returns the decoder of a string option. It trims the string, and refuses it if nothing is left.
func nonEmpty(set func(*decodedOptions, string)) decodeFunc {
	const want = "a string, or be unset"
	return func(o *decodedOptions, value json.RawMessage) error {
		var v string
		if err := json.Unmarshal(value, &v); err != nil {
			return invalidValue(value, want)
		}
		v = strings.TrimSpace(v)
		if v == "" {
			return invalidValue(value, want)
		}
		set(o, v)
		return nil
	}
}

// These are the bounds of the option keepOldVolumes. A time below the minimum could expire during the restore.
const (
	minKeepVolumes = time.Hour
	maxKeepVolumes = 90 * 24 * time.Hour
)

func decodeKeepOldVolumes(o *decodedOptions, value json.RawMessage) error {
	keep, isDuration := spelling.Duration(scalarText(value))
	inRange := keep >= minKeepVolumes && keep <= maxKeepVolumes
	if !isDuration || !inRange {
		return invalidValue(value, `a duration from 1h to 90d, such as "72h" or "30d"`)
	}
	o.KeepVolumesSeconds = int64(keep / time.Second)
	return nil
}

// These are the bounds of the option restoreTimeoutSeconds. The maximum fits the operator's deadline field.
const (
	minTimeoutSeconds = 10
	maxTimeoutSeconds = 7 * 24 * 60 * 60
)

func decodeTimeout(o *decodedOptions, value json.RawMessage) error {
	seconds, isWhole := parseWholeSeconds(scalarText(value))
	inRange := seconds >= minTimeoutSeconds && seconds <= maxTimeoutSeconds
	if !isWhole || !inRange {
		want := fmt.Sprintf("a whole number of seconds from %d to %d", minTimeoutSeconds, maxTimeoutSeconds)
		return invalidValue(value, want)
	}
	o.TimeoutSeconds = seconds
	return nil
}

// parseWholeSeconds accepts a number of seconds, or a duration with a unit. It refuses a fraction of a second.
func parseWholeSeconds(given string) (int64, bool) {
	if seconds, err := strconv.ParseInt(given, 10, 64); err == nil {
		return seconds, true
	}
	duration, isDuration := spelling.Duration(given)
	if !isDuration || duration%time.Second != 0 {
		return 0, false
	}
	return int64(duration / time.Second), true
}

// decodeIncludeControlPlanes accepts a list of names, or one string of names separated by commas.
func decodeIncludeControlPlanes(o *decodedOptions, value json.RawMessage) error {
	const want = "a list of TenantControlPlanes as namespace/name"
	names, ok := stringList(value)
	if !ok {
		return invalidValue(value, want)
	}

	for _, name := range names {
		normalized := controlPlaneName(name)
		if normalized == "" {
			return invalidValue(value, want)
		}
		o.IncludeControlPlanes = append(o.IncludeControlPlanes, normalized)
	}
	return nil
}

// decodeEmptyControlPlanes demands the namespace, because the control planes of different tenants often have one name.
func decodeEmptyControlPlanes(o *decodedOptions, value json.RawMessage) error {
	const want = "a list of TenantControlPlanes as namespace/name"
	names, ok := stringList(value)
	if !ok {
		return invalidValue(value, want)
	}

	for _, name := range names {
		if len(splitPath(name)) != 2 {
			return invalidValue(value, want)
		}
		o.EmptyControlPlanes = append(o.EmptyControlPlanes, controlPlaneName(name))
	}
	return nil
}

func decodeStorageClass(o *decodedOptions, value json.RawMessage) error {
	o.StorageClassName = scalarText(value)
	if problems := validation.IsDNS1123Subdomain(o.StorageClassName); len(problems) > 0 {
		return invalidValue(value, "the name of a StorageClass, or be unset")
	}
	return nil
}

func decodeStorageSize(o *decodedOptions, value json.RawMessage) error {
	o.StorageSize = strings.ReplaceAll(scalarText(value), " ", "")
	if !isValidStorageSize(o.StorageSize) {
		return invalidValue(value, "a Kubernetes quantity such as 2Gi or 2G, without a B")
	}
	return nil
}

// minStorageBytes is the smallest value of the option storageSize, 1Mi.
const minStorageBytes = 1 << 20

// plainSize rules out huge exponents, because resource.ParseQuantity is very slow on them.
var plainSize = regexp.MustCompile(`^[0-9.]{1,20}([a-zA-Z]{0,2}|[eE][0-9]{1,2})$`)

func isValidStorageSize(given string) bool {
	if !plainSize.MatchString(given) {
		return false
	}
	size, err := resource.ParseQuantity(given)
	if err != nil {
		return false
	}

	tooSmall := size.CmpInt64(minStorageBytes) < 0
	// ParseQuantity caps a size with a binary suffix at MaxInt64, so that value means overflow too.
	overflows := size.CmpInt64(math.MaxInt64) >= 0
	return !tooSmall && !overflows
}

func decodeTLS(o *decodedOptions, value json.RawMessage) error {
	const want = "the new spec.tls of the EtcdCluster, or be unset"
	var fields map[string]any
	if err := json.Unmarshal(value, &fields); err != nil {
		return invalidValue(value, want)
	}
	if len(fields) == 0 {
		return invalidValue(value, want)
	}
	if err := json.Unmarshal(value, &etcdv1alpha2.TLSSpec{}); err != nil {
		return fmt.Errorf("does not have the form of an EtcdCluster's spec.tls: %w", err)
	}

	o.TLS = string(value)
	return nil
}

// scalarText returns a JSON string, number or boolean as trimmed text, and "" for anything else.
func scalarText(raw json.RawMessage) string {
	var value any
	if err := json.Unmarshal(raw, &value); err != nil {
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

// stringList returns the names in a list of strings, or in one string. Each string may have several names.
func stringList(value json.RawMessage) (names []string, ok bool) {
	var list []string
	if err := json.Unmarshal(value, &list); err == nil {
		return spelling.List(list...), true
	}

	var single string
	if err := json.Unmarshal(value, &single); err != nil {
		return nil, false
	}
	return spelling.List(single), true
}

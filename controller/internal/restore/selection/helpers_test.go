package selection

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

// run resolves and inspects a selection.
func run(t *testing.T, s checkpoint.Selection, then, now Keys, memory int) Findings {
	t.Helper()
	f, refusal, err := Resolve(s, then, Prefix)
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
	return checkpoint.Selection{
		OnlyNamespaces: split(parts[0]),
		OnlyResources:  split(parts[1]),
		AddOnly:        parts[2] == "add",
	}
}

// inBothEncodings inspects a selection. Both sides have namespace shop unless they list another state of it.
func inBothEncodings(t *testing.T, name, selected string, then, now Objects, check func(*testing.T, Findings)) {
	t.Helper()
	for encoding, asJSON := range map[string]bool{"protobuf": false, "JSON": true} {
		t.Run(name+"/"+encoding, func(t *testing.T) {
			side := func(all Objects) Keys { return Encode(t, asJSON, append(Objects{Namespace("shop")}, all...)) }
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

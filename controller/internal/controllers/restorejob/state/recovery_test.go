package state

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"
)

func TestRecoveryOptions(t *testing.T) {
	for in, want := range map[string]string{
		`{}`:                         "",
		`{"recoveryTime":" Latest"}`: "latest",
		`{"recoveryRevision":"12"}`:  "revision 12",
		`{"recoveryRevision":9007199254740993,"method":"Live"}`: "revision 9007199254740993",
		`{"recoveryTime":"2026-12-24t15:02:00.25+01:00"}`:       "2026-12-24T14:02:00.25Z",
	} {
		o, problem := ParseOptions(&runtime.RawExtension{Raw: []byte(in)}, "")
		require.Nil(t, problem, in)
		require.Equal(t, want, o.RecoveryTarget(), in)
		require.Equal(t, want != "", o.HasRecoveryTarget(), in)
	}
}

func TestAnUnclearRecoveryTargetIsRefused(t *testing.T) {
	for in, want := range map[string]string{
		`{"recoveryTime":"2026-12-24T14:02:00"}`:         "give an RFC 3339 time with its zone",
		`{"recoveryTime":"0001-01-01T00:00:00Z"}`:        "give an RFC 3339 time with its zone",
		`{"recoveryTime":"1970-01-01T00:00:00Z"}`:        "give an RFC 3339 time with its zone",
		`{"recoveryTime":""}`:                            `recoveryTime is ""`,
		`{"recoveryTime":null}`:                          "recoveryTime is null",
		`{"recoveryRevision":0}`:                         "a positive whole number",
		`{"recoveryRevision":1.5}`:                       "a positive whole number",
		`{"recoveryTime":"latest","recoveryRevision":1}`: "give one of them",
		`{"recoveryTime":"latest","unwritten":true}`:     "no later state to recover",
	} {
		_, problem := ParseOptions(&runtime.RawExtension{Raw: []byte(in)}, "")
		require.NotNil(t, problem, in)
		require.Contains(t, problem.Message, want, in)
	}
}

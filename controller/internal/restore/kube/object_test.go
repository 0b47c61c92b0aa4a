package kube

import (
	"bytes"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
)

func TestValuesWithEndlessListsAreNotDecoded(t *testing.T) {
	nested := func(number protowire.Number, inner []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), inner)
	}
	metadata := append(nested(5, []byte("uid")), bytes.Repeat(nested(13, nil), 700_000)...)
	for name, value := range map[string][]byte{
		"protobuf":  append([]byte("k8s\x00"), nested(2, nested(1, metadata))...),
		"JSON":      []byte(`{"metadata":{"uid":"uid","ownerReferences":[` + strings.Repeat("{},", 470_000) + `{}]}}`),
		"truncated": []byte("k8s\x00\x12\x7f"),
	} {
		var start, end runtime.MemStats
		runtime.ReadMemStats(&start)
		o := Decode("pods", value)
		runtime.ReadMemStats(&end)
		require.True(t, o.Opaque, name)
		require.Less(t, end.TotalAlloc-start.TotalAlloc, uint64(4<<20), name)
	}
}

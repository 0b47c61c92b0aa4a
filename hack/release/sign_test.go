package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func fakeCosign(t *testing.T, script string) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "cosign"), []byte("#!/bin/sh\n"+script), 0o700))
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
}

func TestARepeatedPushSignsEverythingByDigest(t *testing.T) {
	server := startRegistry(t)
	fakeCosign(t, "exit 1")
	r := quickRelease(t, newProject(t), "push", settings{"REGISTRY": server.host, "VERSION": "v1.2.3", "SIGN": "1"})
	require.ErrorContains(t, r.push(t.Context()), "is pushed but not signed")

	fakeCosign(t, `echo cosign "$@"`)
	var log strings.Builder
	r.log = &log
	require.NoError(t, r.push(t.Context()))

	for _, path := range []string{"etcd-controller", "charts/etcd-controller", "charts/etcd", "charts/cozy-etcd"} {
		repository := server.host + "/" + path
		ref, err := name.NewTag(repository + ":1.2.3")
		require.NoError(t, err)
		pushed, err := remote.Get(ref, r.remoteOptions(t.Context())...)
		require.NoError(t, err)
		assert.Contains(t, log.String(), "cosign sign --yes "+repository+"@"+pushed.Digest.String())

		otherContent := "sha256:" + checksum(nil)
		assert.ErrorContains(t, r.signPushed(t.Context(), ref, otherContent), "was replaced after the push")
	}
}

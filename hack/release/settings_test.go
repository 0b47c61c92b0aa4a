package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRegistrySpellings(t *testing.T) {
	for text, want := range map[string]registry{
		"ghcr.io/team":                {"ghcr.io", "/team", false},
		"oci://GHCR.io/Team/":         {"ghcr.io", "/team", false},
		"https://example.com/a/b-c//": {"example.com", "/a/b-c", false},
		"10.0.0.1:5000":               {"10.0.0.1:5000", "", false},
		"localhost.example.com":       {"localhost.example.com", "", false},
		"http://registry:5000/a":      {"registry:5000", "/a", true},
		"localhost":                   {"localhost", "", true},
		"127.0.0.2:5000/":             {"127.0.0.2:5000", "", true},
		"[::1]:5000":                  {"[::1]:5000", "", true},
		"https://localhost:5000":      {"localhost:5000", "", false},
	} {
		got, err := parseRegistry(text)
		require.NoError(t, err, text)
		assert.Equal(t, want, got, text)
	}
}

func TestBadSettingsAreRefused(t *testing.T) {
	for name, values := range map[string][]string{
		"REGISTRY":         {"", "team", "team/etcd", "ghcr.io/team:1.0", "ghcr.io/a b", "ftp://ghcr.io", "https://user:hunter2@ghcr.io"},
		"VERSION":          {"", "latest", "v1.2", "v1.2.03"},
		"SOURCE_URL":       {"git@github.com:a/b", "https://user:hunter2@github.com/a/b"},
		"IMAGE_PLATFORMS":  {"darwin/arm64", "amd64,s390x"},
		"PLUGIN_PLATFORMS": {"windows"},
		"OVERWRITE":        {"maybe"},
	} {
		for _, value := range values {
			s := settings{"REGISTRY": "localhost:5000"}
			s[name] = value
			_, err := newRelease(t.Context(), t.TempDir(), "push", s.get)
			require.ErrorContains(t, err, name, value)
			assert.NotContains(t, err.Error(), "hunter2")
		}
	}
}

func TestOrderOfPlatformsDoesNotMatter(t *testing.T) {
	for _, list := range []string{"", "arm64 amd64", "linux/amd64, Linux/ARM64,amd64"} {
		got, err := parsePlatforms("IMAGE_PLATFORMS", list, allImagePlatforms)
		require.NoError(t, err)
		assert.Equal(t, allImagePlatforms, got, list)
	}
}

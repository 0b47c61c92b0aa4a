package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const widgetCRD = `
spec:
  group: example.io
  scope: Namespaced
  names: {kind: Widget, shortNames: [wd]}
  versions:
    - name: v1
      schema:
        openAPIV3Schema:
          description: "A Widget\nhas parts."
          properties:
            kind: {type: string}
            spec:
              type: object
              required: [mode]
              properties:
                mode: {type: string, description: "<a>|b, or '<c>'.", enum: [Fast, ""], default: Fast}
                labels: {type: object, additionalProperties: {type: string}}
                owner: {type: object, properties: {name: {type: string, description: Name of the referent.}}}
                parts:
                  type: array
                  items:
                    type: object
                    properties:
                      count: {type: integer, minimum: 1, maximum: 10000000, default: 3}
                      size: {x-kubernetes-int-or-string: true}
            status:
              type: object
              properties:
                conditions: {type: array, items: {type: object, properties: {reason: {type: string}}}}
                largest:
                  type: object
                  description: Largest is the largest part.
                  properties:
                    count: {type: integer, minimum: 1, maximum: 10000000, default: 3}
                    size: {x-kubernetes-int-or-string: true}
                owner: {type: string, description: "Name of the referent.\nThis field is effectively required, but…"}
                since: {type: string, format: date-time}
`

const widgetPage = `- [Widget (example.io/v1)](#widget-exampleiov1)

## Widget (example.io/v1)

A Widget has parts.

Scope: Namespaced. Short names: 'wd'.

| Field | Type | Description |
|---|---|---|
| 'spec' | object |  |
| 'spec.labels' | map of string |  |
| 'spec.mode' | string | **Required.** &lt;a&gt;\|b, or '<c>'. One of 'Fast', '""'. Default: 'Fast'. |
| 'spec.owner' | reference |  |
| 'spec.parts' | list of object |  |
| 'spec.parts[].count' | integer | Minimum: 1. Maximum: 10000000. Default: '3'. |
| 'spec.parts[].size' | integer or string |  |
| 'status' | object |  |
| 'status.conditions' | list of object |  |
| 'status.largest' | object | The largest part. It has the fields of 'spec.parts[]' in [Widget](#widget-exampleiov1). |
| 'status.owner' | string | Name of the referent. |
| 'status.since' | timestamp |  |
`

// backticks replaces single quotes, because a raw string cannot contain a backtick.
func backticks(text string) string { return strings.ReplaceAll(text, "'", "`") }

func dirWith(t *testing.T, crd string) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "crd.yaml"), []byte(crd), 0o600))
	return dir
}

func TestGenerateListsFieldsWithTheirConstraints(t *testing.T) {
	page, err := generate(dirWith(t, backticks(widgetCRD)))
	require.NoError(t, err)
	require.Equal(t, header+backticks(widgetPage), page)
}

func TestGenerateRejectsUnusableInput(t *testing.T) {
	for want, dir := range map[string]string{
		"no CRDs":                  t.TempDir(),
		"crd.yaml: ":               dirWith(t, "spec: ["),
		"version v1 has no schema": dirWith(t, "spec: {versions: [{name: v1}]}"),
	} {
		_, err := generate(dir)
		require.ErrorContains(t, err, want)
	}
}

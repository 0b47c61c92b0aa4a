package chart

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"helm.sh/helm/v3/pkg/action"
	"helm.sh/helm/v3/pkg/chart"
	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
)

// packagedController returns the controller's chart as hack/release stamps it.
func packagedController(t *testing.T, digest string) *chart.Chart {
	t.Helper()
	loaded, err := loader.Load(filepath.Join(Root(), "charts", "etcd-controller"))
	require.NoError(t, err)
	loaded.Metadata.Annotations = map[string]string{"cozy-etcd.io/image-digest": digest}
	image := loaded.Values["image"].(map[string]any)
	image["digest"] = digest
	image["packagedDigest"] = digest
	return loaded
}

func TestReusedValuesNeverKeepThePreviousImage(t *testing.T) {
	previous := "sha256:" + strings.Repeat("a", 64)
	current := "sha256:" + strings.Repeat("b", 64)
	for name, c := range map[string]struct {
		// reused are the installed chart's defaults, which --reuse-values puts in the place of the new chart's.
		reused, values map[string]any
		// runs is the image's tag or digest. It is empty if the upgrade is refused.
		runs string
	}{
		"of the previous version":   {reused: map[string]any{"digest": previous, "packagedDigest": previous}},
		"of a much older version":   {reused: map[string]any{"digest": previous}},
		"of the same version":       {reused: map[string]any{"digest": current, "packagedDigest": current}, runs: "@" + current},
		"without a digest":          {reused: map[string]any{"digest": ""}, runs: ":0.1.0"},
		"none, with a pinned image": {values: map[string]any{"digest": previous}, runs: "@" + previous},
	} {
		t.Run(name, func(t *testing.T) {
			loaded := packagedController(t, current)
			if c.reused != nil {
				image := loaded.Values["image"].(map[string]any)
				delete(image, "packagedDigest")
				maps.Copy(image, c.reused)
			}
			values := map[string]any{"crds": map[string]any{"install": false, "ops": false}}
			if c.values != nil {
				values["image"] = c.values
			}
			install := action.NewInstall(&action.Configuration{Log: func(string, ...any) {}})
			install.ClientOnly = true
			install.DryRun = true
			install.ReleaseName = "etcd-controller"
			install.Namespace = "system"
			install.KubeVersion = &chartutil.KubeVersion{Version: "v1.33.0", Major: "1", Minor: "33"}

			rendered, err := install.Run(loaded, values)
			if c.runs == "" {
				require.ErrorContains(t, err, "replace --reuse-values with --reset-then-reuse-values")
				return
			}
			require.NoError(t, err)
			require.Contains(t, rendered.Manifest, `image: "ghcr.io/cozy-etcd/etcd-controller`+c.runs+`"`)
		})
	}
}

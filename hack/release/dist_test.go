package main

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"helm.sh/helm/v3/pkg/chart/loader"
	helmregistry "helm.sh/helm/v3/pkg/registry"
	"sigs.k8s.io/yaml"
)

func unzip(t *testing.T, data []byte) map[string]file {
	reader, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	require.NoError(t, err)
	files := map[string]file{}
	for _, f := range reader.File {
		content, err := fs.ReadFile(reader, f.Name)
		require.NoError(t, err)
		files[f.Name] = file{name: f.Name, mode: int64(f.Mode()), data: content}
	}
	return files
}

func TestDist(t *testing.T) {
	root := newProject(t)
	write(t, root, file{name: "dist/etcd-1.2.2.tgz"})
	s := settings{"SOURCE_URL": "https://github.com/someone/fork.git"}
	require.NoError(t, quickRelease(t, root, "dist", s).dist(t.Context()))
	sums := distFile(t, root, "checksums.txt")

	t.Run("checksums cover all files", func(t *testing.T) {
		entries, err := os.ReadDir(filepath.Join(root, "dist"))
		require.NoError(t, err)
		var want string
		for _, entry := range entries {
			if entry.Name() != "checksums.txt" {
				want += checksum(distFile(t, root, entry.Name())) + "  " + entry.Name() + "\n"
			}
		}
		assert.Equal(t, want, string(sums))
		assert.NotContains(t, want, "1.2.2")
	})

	t.Run("the krew manifest names an archive for each platform", func(t *testing.T) {
		var manifest struct {
			Metadata struct{ Name string }
			Spec     struct {
				Version   string
				Platforms []struct {
					URI, SHA256, Bin string
					Selector         struct{ MatchLabels struct{ OS, Arch string } }
				}
			}
		}
		require.NoError(t, yaml.Unmarshal(distFile(t, root, "cozy-etcd.yaml"), &manifest))
		assert.Equal(t, "cozy-etcd v1.2.3", manifest.Metadata.Name+" "+manifest.Spec.Version)
		var platforms []string
		for _, p := range manifest.Spec.Platforms {
			target := p.Selector.MatchLabels.OS + "/" + p.Selector.MatchLabels.Arch
			platforms = append(platforms, target)
			dir, name := path.Split(p.URI)
			assert.Equal(t, "https://github.com/someone/fork/releases/download/v1.2.3/", dir)
			data, open, bin := distFile(t, root, name), untar, "kubectl-cozy_etcd"
			if strings.HasPrefix(target, "windows") {
				open, bin = unzip, bin+".exe"
			}
			assert.Equal(t, checksum(data), p.SHA256)
			assert.Equal(t, bin, p.Bin)
			files := open(t, data)
			assert.EqualValues(t, 0o755, files[bin].mode)
			assert.True(t, bytes.HasSuffix(files[bin].data, []byte(target)), name)
			assert.Subset(t, slices.Collect(maps.Keys(files)), []string{"LICENSE", "licenses/" + library + "/LICENSE"})
		}
		assert.Equal(t, []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64", "windows/amd64"}, platforms)
	})

	t.Run("the Cozystack package pins the chart", func(t *testing.T) { checkCozystackPackage(t, root) })

	entry, index := openArchive(t, distFile(t, root, imageArchive))
	t.Run("the chart has the digest of the archive's image", func(t *testing.T) {
		c, err := loader.Load(filepath.Join(root, "dist", "etcd-controller-1.2.3.tgz"))
		require.NoError(t, err)
		assert.Contains(t, images(t, "etcd-controller", c), "ghcr.io/cozy-etcd/etcd-controller@"+entry.Digest.String())
		other := "sha256:" + strings.Repeat("a", 64)
		for set, want := range map[string]string{
			"image.tag=own":                       ":own",
			"image.tag=1.2.3":                     "@" + entry.Digest.String(),
			"image.tag=own,image.digest=" + other: "@" + other,
		} {
			assert.Contains(t, images(t, "etcd-controller", c, set), "ghcr.io/cozy-etcd/etcd-controller"+want, set)
		}
	})

	t.Run("the SBOM describes the image's binaries", func(t *testing.T) {
		var bom cdx.BOM
		require.NoError(t, json.Unmarshal(distFile(t, root, "etcd-controller_1.2.3_linux_arm64.cdx.json"), &bom))
		components := map[string]cdx.Component{bom.Metadata.Component.BOMRef: *bom.Metadata.Component}
		for _, c := range *bom.Components {
			require.NotContains(t, components, c.BOMRef)
			components[c.BOMRef] = c
		}
		_, files := contents(t, index, 1)
		assert.Equal(t, checksum(files[binDir+"/etcd-controller"].data), (*components["etcd-controller"].Hashes)[0].Value)
		assert.Equal(t, "pkg:golang/"+ourModule+"@v1.2.3", components["etcd-controller"].PackageURL)
		assert.Equal(t, "pkg:golang/"+etcdServer+"@v3.7.1", components["etcd-3.7.1"].PackageURL)
		linked := map[string][]string{}
		for _, d := range *bom.Dependencies {
			for _, ref := range *d.Dependencies {
				linked[d.Ref] = append(linked[d.Ref], components[ref].Name)
			}
		}
		assert.Equal(t, []string{"stdlib", library}, linked["etcd-controller"])
		assert.Len(t, linked[bom.Metadata.Component.BOMRef], 7)
	})

	t.Run("a second run gives the same files", func(t *testing.T) {
		require.NoError(t, quickRelease(t, root, "dist", s).dist(t.Context()))
		assert.Equal(t, string(sums), string(distFile(t, root, "checksums.txt")))
	})

	t.Run("variables narrow the platforms", func(t *testing.T) {
		s := settings{"IMAGE_PLATFORMS": "amd64", "PLUGIN_PLATFORMS": "windows/amd64"}
		require.NoError(t, quickRelease(t, root, "dist", s).dist(t.Context()))
		sums := string(distFile(t, root, "checksums.txt"))
		assert.Contains(t, sums, "kubectl-cozy_etcd_1.2.3_windows_amd64.cdx.json")
		assert.NotRegexp(t, `arm64|\.tar\.gz`, sums)
	})
}

func checkCozystackPackage(t *testing.T, root string) {
	documents := bytes.Split(distFile(t, root, "cozystack-package.yaml"), []byte("\n---\n"))
	var source struct { // the fields of both the OCIRepository and the PackageSource
		Spec struct {
			URL           string
			Ref           struct{ Tag string }
			LayerSelector struct{ MediaType string }
			Variants      []struct{ Components []struct{ Path string } }
		}
	}
	for _, document := range documents[:2] {
		require.NoError(t, yaml.Unmarshal(document, &source))
	}
	assert.Regexp(t, `^oci://[a-z.]+/cozy-etcd/charts/etcd-controller$`, source.Spec.URL)
	assert.Equal(t, "1.2.3", source.Spec.Ref.Tag)
	assert.Equal(t, helmregistry.ChartLayerMediaType, source.Spec.LayerSelector.MediaType)
	extracted := slices.Collect(maps.Keys(untar(t, distFile(t, root, "etcd-controller-1.2.3.tgz"))))
	assert.Contains(t, extracted, source.Spec.Variants[0].Components[0].Path+"/Chart.yaml")
}

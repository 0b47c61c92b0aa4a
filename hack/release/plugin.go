package main

import (
	"context"
	"net/url"
	"slices"

	"sigs.k8s.io/yaml"
)

const (
	pluginName = "cozy-etcd"
	// kubectl reads _ in the name of a plugin's file as -.
	pluginBinary = "kubectl-cozy_etcd"
)

// pluginFiles returns an archive and an SBOM for each platform, and the krew manifest.
func (r *release) pluginFiles(ctx context.Context) ([]file, error) {
	var files []file
	var downloads []any
	for _, target := range r.pluginPlatforms {
		p := program{pluginBinary, ".", "./controller/cmd/" + pluginBinary}
		if target.os == "windows" {
			p.name += ".exe"
		}
		b, err := r.build(ctx, p, target)
		if err != nil {
			return nil, err
		}
		archive, err := r.pluginArchive(b, target)
		if err != nil {
			return nil, err
		}
		bom, err := r.sbom(pluginBinary, target, []binary{b})
		if err != nil {
			return nil, err
		}
		files = append(files, archive, bom)
		downloads = append(downloads, map[string]any{
			"selector": map[string]any{"matchLabels": map[string]string{"os": target.os, "arch": target.arch}},
			"uri":      r.sourceURL + "/releases/download/" + url.QueryEscape("v"+r.version) + "/" + archive.name,
			"sha256":   checksum(archive.data),
			"bin":      b.name,
		})
	}
	manifest, err := r.krewManifest(downloads)
	return append(files, manifest), err
}

func (r *release) pluginArchive(b binary, target platform) (file, error) {
	license, err := readFiles(r.root, "LICENSE")
	if err != nil {
		return file{}, err
	}
	files := slices.Concat(license, under("licenses", b.licenses), []file{{name: b.name, mode: 0o755, data: b.data}})
	if target.os == "windows" {
		data, err := zipOf(files)
		return file{name: r.fileName(pluginBinary, target, ".zip"), data: data}, err
	}
	data, err := tarGzipOf(withDirectories(files))
	return file{name: r.fileName(pluginBinary, target, ".tar.gz"), data: data}, err
}

// krewManifest is named after the plugin, as a krew index requires.
func (r *release) krewManifest(downloads []any) (file, error) {
	data, err := yaml.Marshal(map[string]any{
		"apiVersion": "krew.googlecontainertools.github.com/v1alpha2",
		"kind":       "Plugin",
		"metadata":   map[string]string{"name": pluginName},
		"spec": map[string]any{
			"version":          "v" + r.version,
			"homepage":         r.sourceURL,
			"shortDescription": "Back up, restore and operate tenants' etcd",
			"description": "Shows the state of tenants' etcd clusters, takes and restores backups,\n" +
				"reads Kubernetes objects from a backup, and runs maintenance operations.\n",
			"caveats":   "For shell completion, run this with a directory in PATH:\n  kubectl " + pluginName + " completion --install DIR\n",
			"platforms": downloads,
		},
	})
	return file{name: pluginName + ".yaml", data: data}, err
}

package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"helm.sh/helm/v3/pkg/chart"
	"helm.sh/helm/v3/pkg/chart/loader"
	"sigs.k8s.io/yaml"
)

const (
	tenantChart     = "etcd"
	quickStartChart = "cozy-etcd"
	// digestAnnotation lets the templates tell the default of image.digest from a user's value.
	digestAnnotation = "cozy-etcd.io/image-digest"
)

var chartNames = []string{controllerName, tenantChart, quickStartChart}

// packageCharts returns the archive of each chart by name, with the release's version and image. Helm's own packager writes the current
// time into an archive, so two builds would differ.
func (r *release) packageCharts(digest v1.Hash) (map[string]file, error) {
	// The trial chart is the repository's root, where a developer may keep files such as a kubeconfig.
	quickStart, err := readFiles(r.root, "Chart.yaml", "values.yaml", "values.schema.json", "templates")
	if err != nil {
		return nil, err
	}
	sources := map[string][]file{}
	for _, name := range []string{controllerName, tenantChart} {
		loaded, err := loader.LoadDir(filepath.Join(r.root, "charts", name))
		if err != nil {
			return nil, fmt.Errorf("chart %s: %w", name, err)
		}
		for _, f := range loaded.Raw {
			sources[name] = append(sources[name], file{name: f.Name, data: f.Data})
		}
		if err := r.stamp(name, sources[name], digest); err != nil {
			return nil, err
		}
		quickStart = append(quickStart, under("charts/"+name, sources[name])...)
	}
	sources[quickStartChart] = quickStart
	if err := r.stamp(quickStartChart, quickStart, digest); err != nil {
		return nil, err
	}
	license, err := readFiles(r.root, "LICENSE")
	if err != nil {
		return nil, err
	}
	archives := map[string]file{}
	for name, files := range sources {
		data, err := tarGzipOf(under(name, slices.Concat(files, license)))
		if err != nil {
			return nil, err
		}
		archives[name] = file{name: name + "-" + r.tag() + ".tgz", data: data}
	}
	return archives, nil
}

// stamp edits the files of a chart in place.
func (r *release) stamp(name string, files []file, digest v1.Hash) (err error) {
	for i, f := range files {
		switch {
		case f.name == "Chart.yaml":
			files[i].data, err = r.stampMetadata(f.data, digest)
		case f.name == "values.yaml" && name == controllerName:
			files[i].data, err = setImage(f.data, r.registry.image(), digest.String())
		}
		if err != nil {
			return fmt.Errorf("chart %s: %s: %w", name, f.name, err)
		}
	}
	return nil
}

func (r *release) stampMetadata(data []byte, digest v1.Hash) ([]byte, error) {
	var m chart.Metadata
	if err := yaml.UnmarshalStrict(data, &m); err != nil {
		return nil, err
	}
	m.Version, m.Sources = r.version, []string{r.sourceURL}
	if m.Name != tenantChart { // whose application is etcd
		m.AppVersion = r.version
	}
	if m.Name == controllerName {
		if m.Annotations == nil {
			m.Annotations = map[string]string{}
		}
		m.Annotations[digestAnnotation] = digest.String()
	}
	for _, dependency := range m.Dependencies {
		dependency.Version = r.version
	}
	return yaml.Marshal(m)
}

var imageBlock = regexp.MustCompile(`(?m)^image:\r?\n(?:  .*\n)+`)

// setImage replaces single lines, so that helm show values keeps the comments.
func setImage(values []byte, repository, digest string) ([]byte, error) {
	block := imageBlock.Find(values)
	for _, entry := range [][2]string{{"repository", repository}, {"digest", digest}, {"packagedDigest", digest}} {
		key, value := entry[0], entry[1]
		line := regexp.MustCompile(`(?m)^  ` + key + `:.*$`)
		if !line.Match(block) {
			return nil, errors.New("no line for image." + key)
		}
		block = line.ReplaceAllLiteral(block, fmt.Appendf(nil, "  %s: %q", key, value))
	}
	return imageBlock.ReplaceAllLiteral(values, block), nil
}

// cozystackPackage returns the example's package for this release's chart.
func (r *release) cozystackPackage() (file, error) {
	example, err := readFiles(r.root, "examples/cozystack/package.yaml")
	if err != nil {
		return file{}, err
	}
	filled := strings.NewReplacer("REGISTRY/charts/"+controllerName, r.registry.chart(controllerName), "VERSION", r.tag(),
		"insecure: false", fmt.Sprintf("insecure: %t", r.registry.plainHTTP)).Replace(string(example[0].data))
	return file{name: "cozystack-package.yaml", data: []byte(filled)}, nil
}

package main

import (
	"bytes"
	"cmp"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// sbom returns a CycloneDX document with the modules that the linker recorded in each binary of a product.
func (r *release) sbom(product string, target platform, binaries []binary) (file, error) {
	top := cdx.Component{BOMRef: "product", Type: cdx.ComponentTypeApplication, Name: product, Version: "v" + r.version}
	if product == controllerName {
		top.Type = cdx.ComponentTypeContainer
	}
	var components []cdx.Component
	var graph []cdx.Dependency
	var programs []string
	libraries := map[string]cdx.Component{}
	for _, b := range binaries {
		main := b.info.Main
		if main.Version == "(devel)" {
			main.Version = top.Version
		}
		p := component(main)
		p.BOMRef, p.Type, p.Name = b.name, cdx.ComponentTypeApplication, b.name
		p.Hashes = &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: checksum(b.data)}}
		var linked []string
		// Vulnerability scanners know the standard library under this name.
		for _, module := range append([]*debug.Module{{Path: "stdlib", Version: strings.TrimPrefix(b.info.GoVersion, "go")}}, b.info.Deps...) {
			library := component(*cmp.Or(module.Replace, module))
			libraries[library.BOMRef] = library
			linked = append(linked, library.BOMRef)
		}
		components, programs = append(components, p), append(programs, p.BOMRef)
		graph = append(graph, cdx.Dependency{Ref: p.BOMRef, Dependencies: &linked})
	}
	for _, ref := range slices.Sorted(maps.Keys(libraries)) {
		components = append(components, libraries[ref])
	}
	graph = append(graph, cdx.Dependency{Ref: top.BOMRef, Dependencies: &programs})

	bom := cdx.NewBOM()
	bom.Metadata = &cdx.Metadata{Timestamp: r.created.Format(time.RFC3339), Component: &top}
	bom.Components, bom.Dependencies = &components, &graph
	var buffer bytes.Buffer
	err := cdx.NewBOMEncoder(&buffer, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cdx.SpecVersion1_6)
	return file{name: r.fileName(product, target, ".cdx.json"), data: buffer.Bytes()}, err
}

func component(module debug.Module) cdx.Component {
	purl := "pkg:golang/" + module.Path + "@" + strings.ReplaceAll(module.Version, "+", "%2B")
	return cdx.Component{BOMRef: purl, Type: cdx.ComponentTypeLibrary, Name: module.Path, Version: module.Version, PackageURL: purl}
}

package main

import (
	"bytes"
	"debug/buildinfo"
	"net/url"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// sbom lists the modules that are linked into a binary, in the CycloneDX format.
func (r release) sbom(program file) ([]byte, error) {
	info, err := buildinfo.Read(bytes.NewReader(program.data))
	if err != nil {
		return nil, err
	}
	component := func(kind cdx.ComponentType, path, version string) cdx.Component {
		purl := "pkg:golang/" + path + "@" + url.QueryEscape(version)
		return cdx.Component{BOMRef: purl, Type: kind, Name: path, Version: version, PackageURL: purl}
	}
	application := component(cdx.ComponentTypeApplication, info.Main.Path, "v"+r.version)
	libraries := []cdx.Component{component(cdx.ComponentTypeLibrary, "stdlib", info.GoVersion)}
	for _, m := range info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		libraries = append(libraries, component(cdx.ComponentTypeLibrary, m.Path, m.Version))
	}
	bom := cdx.NewBOM()
	bom.Metadata = &cdx.Metadata{Timestamp: r.time.Format(time.RFC3339), Component: &application}
	bom.Components = &libraries
	var b bytes.Buffer
	err = cdx.NewBOMEncoder(&b, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cdx.SpecVersion1_6)
	return b.Bytes(), err
}

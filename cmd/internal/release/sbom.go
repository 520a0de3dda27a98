package main

import (
	"encoding/json"
	"net/url"
	"runtime/debug"
	"strings"
)

// The bill of materials is CycloneDX 1.6 in JSON: https://cyclonedx.org/docs/1.6/json/.
type (
	bom struct {
		Schema       string        `json:"$schema"`
		Format       string        `json:"bomFormat"`
		SpecVersion  string        `json:"specVersion"`
		Version      int           `json:"version"`
		Metadata     bomMetadata   `json:"metadata"`
		Components   []component   `json:"components"`
		Dependencies []dependences `json:"dependencies"`
	}
	bomMetadata struct {
		Timestamp string    `json:"timestamp"`
		Component component `json:"component"`
	}
	component struct {
		Type       string     `json:"type"`
		Ref        string     `json:"bom-ref"`
		Name       string     `json:"name"`
		Version    string     `json:"version"`
		PURL       string     `json:"purl"`
		Licences   []licence  `json:"licenses,omitempty"`
		Properties []property `json:"properties,omitempty"`
	}
	licence struct {
		License struct {
			ID string `json:"id"`
		} `json:"license"`
	}
	property struct {
		Name  string `json:"name"`
		Value string `json:"value"`
	}
	dependences struct {
		Ref string   `json:"ref"`
		On  []string `json:"dependsOn"`
	}
)

// sbomOf returns the SBOM of a binary, from the build information that the linker embedded.
func sbomOf(b *debug.BuildInfo, version string) ([]byte, error) {
	at, err := buildTime(b)
	if err != nil {
		return nil, err
	}
	clew := newComponent("application", b.Main.Path, version)
	clew.Licences = make([]licence, 1)
	clew.Licences[0].License.ID = "Apache-2.0"
	for _, key := range []string{"GOOS", "GOARCH", "vcs.revision", "vcs.modified"} {
		if v := settingOf(b, key); v != "" {
			clew.Properties = append(clew.Properties, property{"clew:build:" + key, v})
		}
	}
	out := bom{
		Schema: "http://cyclonedx.org/schema/bom-1.6.schema.json", Format: "CycloneDX", SpecVersion: "1.6", Version: 1,
		Metadata:   bomMetadata{Timestamp: at.Format("2006-01-02T15:04:05Z"), Component: clew},
		Components: []component{newComponent("library", "std", strings.TrimPrefix(b.GoVersion, "go"))},
	}
	for _, m := range b.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		c := newComponent("library", m.Path, m.Version)
		if m.Sum != "" {
			c.Properties = []property{{"clew:go.sum", m.Sum}}
		}
		out.Components = append(out.Components, c)
	}
	all := dependences{Ref: clew.Ref, On: []string{}}
	for _, c := range out.Components {
		all.On = append(all.On, c.Ref)
	}
	out.Dependencies = []dependences{all}
	text, err := json.MarshalIndent(out, "", "  ")
	return append(text, '\n'), err
}

func newComponent(kind, module, version string) component {
	purl := "pkg:golang/" + module + "@" + url.QueryEscape(version)
	return component{Type: kind, Ref: purl, Name: module, Version: version, PURL: purl}
}

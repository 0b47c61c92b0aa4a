package main

import (
	"bytes"
	_ "embed" // affinityShape
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// types holds the schema keywords for each @type. YAML may parse a quantity as a number. Helm quotes the pattern in its errors, so patterns
// must be readable.
var types = map[string]map[string]any{
	"string":  {"type": []string{"string"}},
	"integer": {"type": []string{"integer"}},
	"boolean": {"type": []string{"boolean"}},
	"object":  {"type": []string{"object"}, "additionalProperties": false},
	"map":     {"type": []string{"object"}},
	"list":    {"type": []string{"array"}},
	"quantity": {"type": []string{"string", "number"}, "exclusiveMinimum": 0,
		"pattern": `^[+]?([0-9]+[.]?[0-9]*|[.][0-9]+)(Ki|Mi|Gi|Ti|Pi|Ei|k|M|G|T|P|E|m|u|n|[eE][+-]?[0-9]+)?$`},
	"affinity": affinity(),
	"duration": {"type": []string{"string"}}, // no pattern: a chart template validates it and suggests a replacement for days
}

//go:embed affinity.json
var affinityShape []byte

// affinity returns the keywords for a Pod affinity. Its references are absolute, so the parameter must be the top-level key "affinity".
func affinity() map[string]any {
	keywords := map[string]any{}
	if err := json.Unmarshal(affinityShape, &keywords); err != nil {
		panic(err)
	}
	keywords["type"] = []string{"object"}
	return keywords
}

func renderSchema(doc *document) ([]byte, error) {
	properties, required, err := renderProperties(doc.params, doc.checked)
	if err != nil {
		return nil, err
	}
	patterns := map[string]any{}
	for _, a := range doc.accepted {
		if prefix, ok := strings.CutSuffix(a.name, "*"); ok {
			patterns["^"+prefix] = map[string]any{"description": a.description}
		} else {
			properties[a.name] = map[string]any{"description": a.description}
		}
	}
	schema := map[string]any{
		"$schema":              "http://json-schema.org/draft-07/schema#",
		"title":                "Values",
		"type":                 "object",
		"properties":           properties,
		"patternProperties":    patterns,
		"additionalProperties": doc.checked,
		"required":             required,
	}
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	err = encoder.Encode(schema)
	return out.Bytes(), err
}

func renderProperties(params []*param, checked bool) (properties map[string]any, required []string, err error) {
	properties, required = map[string]any{}, []string{}
	for _, p := range params {
		property, err := p.property(checked)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", p.path, err)
		}
		properties[p.name] = property
		if p.required {
			required = append(required, p.name)
		}
	}
	return properties, required, nil
}

// property returns the JSON schema of a parameter. Optional ones may be null, which is how Helm users remove a default.
func (p *param) property(checked bool) (map[string]any, error) {
	property := maps.Clone(types[p.typeName])
	property["description"] = p.description
	if !p.required {
		property["type"] = append(append([]string{}, property["type"].([]string)...), "null")
	}
	if checked {
		property["type"] = withAll(property["type"].([]string))
		delete(property, "exclusiveMinimum")
		if p.typeName == "object" {
			property["additionalProperties"] = true
		}
	}
	if names := property["type"].([]string); len(names) == 1 {
		property["type"] = names[0]
	}
	maps.Copy(property, p.keywords)
	if checked {
		property, _ = withoutPatterns(property).(map[string]any)
	}
	if pattern, ok := property["pattern"].(string); ok && p.optional {
		property["pattern"] = "^$|" + pattern
	}
	if p.typeName == "object" {
		properties, required, err := renderProperties(p.children, checked)
		if err != nil {
			return nil, err
		}
		property["properties"], property["required"] = properties, required
		return property, nil
	}
	var value any
	if err := p.value.Decode(&value); err != nil {
		return nil, err
	}
	if value != nil {
		property["default"] = value
	}
	return property, nil
}

// withoutPatterns removes the pattern keywords at any depth.
func withoutPatterns(value any) any {
	switch v := value.(type) {
	case map[string]any:
		clean := map[string]any{}
		for key, inner := range v {
			if _, text := inner.(string); key != "pattern" || !text { // a property may have that name
				clean[key] = withoutPatterns(inner)
			}
		}
		return clean
	case []any:
		clean := make([]any, len(v))
		for i := range v {
			clean[i] = withoutPatterns(v[i])
		}
		return clean
	}
	return value
}

// withAll appends all missing JSON types except null. The type number includes integers.
func withAll(names []string) []string {
	all := slices.Clone(names)
	for _, name := range []string{"string", "number", "boolean", "array", "object"} {
		if !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}

// defaultText formats the default for the README table.
func (p *param) defaultText() string {
	var value any
	if err := p.value.Decode(&value); err != nil || p.typeName == "object" {
		return ""
	}
	text, err := json.Marshal(value)
	if err != nil {
		return ""
	}
	if s, ok := value.(string); ok && s != "" {
		text = []byte(s)
	}
	return "`" + strings.ReplaceAll(string(text), "|", `\|`) + "`"
}

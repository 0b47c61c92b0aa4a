package terminal

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"

	yamlv3 "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"
)

// JSON prints v to stdout. Control characters become JSON escapes, so the output is safe on a terminal and decodes to the same value.
func (t *Terminal) JSON(v any) error {
	s, err := encodeJSON(v)
	if err != nil {
		return err
	}
	return t.write(&t.out, s)
}

// YAML prints v to stdout as one document, by its JSON field names. Like JSON, it is safe on a terminal and loses nothing.
func (t *Terminal) YAML(v any) error {
	s, err := EncodeYAML(v)
	if err != nil {
		return fmt.Errorf("encode as YAML: %w", err)
	}
	return t.write(&t.out, s)
}

func encodeJSON(v any) (string, error) {
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "    ")
	if err := encoder.Encode(v); err != nil {
		return "", fmt.Errorf("encode as JSON: %w", err)
	}
	return escape(b.String(), unsafeInLines, func(r rune) (s string) {
		for _, unit := range utf16.Encode([]rune{r}) {
			s += fmt.Sprintf(`\u%04x`, unit)
		}
		return s
	}), nil
}

// EncodeYAML returns what YAML prints.
func EncodeYAML(v any) (string, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return "", err
	}
	var value any
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		return "", err
	}
	var b strings.Builder
	encoder := yamlv3.NewEncoder(&b)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if err := encoder.Encode(yamlNode(value)); err != nil {
		return "", err
	}
	if err := encoder.Close(); err != nil {
		return "", err
	}
	// The encoder considers bidi overrides printable. They occur only inside double quotes, where an escape has the same meaning.
	return escape(b.String(), unsafeInLines, func(r rune) string { return fmt.Sprintf(`\U%08X`, r) }), nil
}

func yamlNode(value any) *yamlv3.Node {
	switch value := value.(type) {
	case map[string]any:
		node := &yamlv3.Node{Kind: yamlv3.MappingNode}
		for _, key := range slices.Sorted(maps.Keys(value)) {
			node.Content = append(node.Content, yamlNode(key), yamlNode(value[key]))
		}
		return node
	case []any:
		node := &yamlv3.Node{Kind: yamlv3.SequenceNode}
		for _, item := range value {
			node.Content = append(node.Content, yamlNode(item))
		}
		return node
	case string:
		node := &yamlv3.Node{Kind: yamlv3.ScalarNode, Tag: "!!str", Value: value}
		if needsQuotes(value) {
			node.Style = yamlv3.DoubleQuotedStyle
		}
		return node
	case nil:
		return &yamlv3.Node{Kind: yamlv3.ScalarNode, Value: "null"}
	}
	return &yamlv3.Node{Kind: yamlv3.ScalarNode, Value: fmt.Sprint(value)}
}

// needsQuotes reports whether the encoder's own choice of style would be unsafe, or would change the value for kubectl. kubectl reads
// YAML 1.1, in which words such as "no" are not strings, and "<<" merges mappings.
func needsQuotes(s string) bool {
	const longestKeyword = 32
	switch {
	case strings.ContainsFunc(s, unsafeInLines), s == "<<":
		return true
	case strings.Contains(s, "\n"):
		return strings.ContainsAny(s[:1], " \t\n") // the encoder gets the indentation of such a block wrong
	case len(s) > longestKeyword:
		return false
	}
	var decoded any
	return yaml.Unmarshal([]byte(s), &decoded) != nil || decoded != s
}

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

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// JSON prints v to stdout. Control characters become JSON escapes, so the output is safe on a terminal and decodes to
// the same value.
func (t *Terminal) JSON(v any) error {
	s, err := encodeJSON(v)
	if err != nil {
		return err
	}
	return t.write(&t.out, s)
}

// YAML prints v to stdout as one document, by its JSON field names. As with JSON, the output is safe on a terminal and
// loses nothing.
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
	return text.EscapeFunc(b.String(), isUnsafeInLines, jsonEscape), nil
}

// jsonEscape returns the escape of a rune in JSON. A rune above U+FFFF takes two escapes.
func jsonEscape(r rune) string {
	var escaped strings.Builder
	for _, unit := range utf16.Encode([]rune{r}) {
		fmt.Fprintf(&escaped, `\u%04x`, unit)
	}
	return escaped.String()
}

// yamlEscape returns the escape of a rune in a double-quoted string of YAML.
func yamlEscape(r rune) string { return fmt.Sprintf(`\U%08X`, r) }

// EncodeYAML returns the text that Terminal.YAML prints.
func EncodeYAML(v any) (string, error) {
	value, err := toJSONValue(v)
	if err != nil {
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

	// The encoder does not escape the characters that override the direction of text. yamlNode has put them in double
	// quotes, where an escape has the same meaning.
	return text.EscapeFunc(b.String(), isUnsafeInLines, yamlEscape), nil
}

// toJSONValue converts a value to the maps, lists and scalars of its JSON form. Numbers keep all their digits.
func toJSONValue(v any) (any, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	var value any
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		return nil, err
	}
	return value, nil
}

// yamlNode converts a result of toJSONValue. It sorts the keys of maps, and decides which strings get quotes.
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

// needsQuotes reports whether the encoder's own choice of style would be unsafe, or would change the value for kubectl.
// kubectl reads YAML 1.1, in which words such as "no" are not strings, and "<<" merges mappings.
func needsQuotes(s string) bool {
	if strings.ContainsFunc(s, isUnsafeInLines) || s == "<<" {
		return true
	}
	// The encoder gets the indentation of a block wrong if the block starts with white space.
	if strings.Contains(s, "\n") {
		return strings.ContainsAny(s[:1], " \t\n")
	}
	// A longer string is taken not to be a keyword, which saves parsing it.
	const longestKeyword = 32
	if len(s) > longestKeyword {
		return false
	}

	// Ask kubectl's parser whether it reads the word as this same string.
	var decoded any
	if err := yaml.Unmarshal([]byte(s), &decoded); err != nil {
		return true
	}
	return decoded != s
}

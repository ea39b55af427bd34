package server

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"

	"go.yaml.in/yaml/v3"
)

// openAPI describes the plain routes. TestOpenAPI fails if it differs from the code.
//
//go:embed openapi.yaml
var openAPI []byte

// openAPIJSON returns openAPI as JSON. Most processes never need it.
var openAPIJSON = sync.OnceValues(func() ([]byte, error) {
	var file yaml.Node
	if err := yaml.Unmarshal(openAPI, &file); err != nil {
		return nil, fmt.Errorf("parse openapi.yaml: %w", err)
	}
	var text bytes.Buffer
	compact, err := json.Marshal(ordered{file.Content[0]})
	if err == nil {
		err = json.Indent(&text, append(compact, '\n'), "", "  ")
	}
	return text.Bytes(), err
})

func getOpenAPIJSON(w http.ResponseWriter, r *http.Request) error {
	text, err := openAPIJSON()
	if err == nil {
		setHeaders(w, map[string]string{"Content-Type": "application/json", "Cache-Control": "no-cache"})
		serveBytes(w, r, text)
	}
	return err
}

func getOpenAPIYAML(w http.ResponseWriter, r *http.Request) error {
	setHeaders(w, map[string]string{"Content-Type": "application/yaml", "Cache-Control": "no-cache"})
	serveBytes(w, r, openAPI)
	return nil
}

// ordered is a YAML value whose JSON keeps the order of members. Generated clients and documentation follow that order.
type ordered struct{ *yaml.Node }

// MarshalJSON implements json.Marshaler.
func (n ordered) MarshalJSON() ([]byte, error) {
	if n.Kind == yaml.AliasNode {
		n.Node = n.Alias
	}
	if n.Kind == yaml.ScalarNode {
		var value any
		if err := n.Decode(&value); err != nil {
			return nil, err
		}
		return json.Marshal(value)
	}
	brackets := "[]"
	separators := ",,"
	if n.Kind == yaml.MappingNode { // its content is names and values in turn
		brackets = "{}"
		separators = ",:"
	}
	text := []byte{brackets[0]}
	for i, child := range n.Content {
		if i > 0 {
			text = append(text, separators[i%2])
		}
		part, err := ordered{child}.MarshalJSON()
		if err != nil {
			return nil, err
		}
		text = append(text, part...)
	}
	return append(text, brackets[1]), nil
}

// Command yaml says what Go's YAML packages read: v2 as Helm and Kubernetes have it, v3, and v4 as Talos has it.
//
// Each line of the standard input is a text in hexadecimal. For each, one line a package is written: "refused", or the
// documents. v2 shows values with their types; the later ones show texts with their places, and aliases by what they name.
package main

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strings"

	v2 "go.yaml.in/yaml/v2"
	v3 "go.yaml.in/yaml/v3"
	v4 "go.yaml.in/yaml/v4"
)

// An alias within its own anchor would be followed for ever.
const deepest = 100

func main() {
	out := bufio.NewWriter(os.Stdout)
	lines := bufio.NewScanner(os.Stdin)

	for lines.Scan() {
		text, err := hex.DecodeString(lines.Text())
		if err != nil {
			log.Fatal(err)
		}

		fmt.Fprintln(out, documents(v2.NewDecoder(bytes.NewReader(text)).Decode, typed))
		fmt.Fprintln(out, documents(v3.NewDecoder(bytes.NewReader(text)).Decode, func(n v3.Node) string { return third(n.Content[0], 0) }))
		fmt.Fprintln(out, documents(v4.NewDecoder(bytes.NewReader(text)).Decode, func(n v4.Node) string { return fourth(n.Content[0], 0) }))
	}

	if err := errors.Join(lines.Err(), out.Flush()); err != nil {
		log.Fatal(err)
	}
}

func documents[T any](decode func(any) error, show func(T) string) (shown string) {
	defer func() {
		if recover() != nil {
			shown = "refused"
		}
	}()

	for {
		var document T

		switch err := decode(&document); {
		case errors.Is(err, io.EOF):
			return shown
		case err != nil:
			return "refused"
		}

		shown += show(document) + ";"
	}
}

func typed(value any) string {
	var parts []string

	switch value := value.(type) {
	case []any:
		for _, item := range value {
			parts = append(parts, typed(item))
		}

		return "[" + strings.Join(parts, " ") + "]"
	case map[any]any:
		for key, item := range value {
			parts = append(parts, typed(key)+"="+typed(item))
		}

		slices.Sort(parts)

		return "{" + strings.Join(parts, " ") + "}"
	case string:
		return fmt.Sprintf("'%x'", value)
	case float64:
		return fmt.Sprintf("%.6f", value)
	default:
		return fmt.Sprint(value)
	}
}

func third(node *v3.Node, depth int) string {
	if node.Alias != nil {
		node = node.Alias
	}

	return placed(node.Kind == v3.SequenceNode, node.Kind == v3.MappingNode, node.Value, within(node.Content, depth, third), node.Line, node.Column)
}

func fourth(node *v4.Node, depth int) string {
	if node.Alias != nil {
		node = node.Alias
	}

	return placed(node.Kind == v4.SequenceNode, node.Kind == v4.MappingNode, node.Value, within(node.Content, depth, fourth), node.Line, node.Column)
}

func within[T any](nodes []T, depth int, show func(T, int) string) string {
	if depth > deepest {
		panic("an alias contains itself")
	}

	var parts []string
	for _, node := range nodes {
		parts = append(parts, show(node, depth+1))
	}

	return strings.Join(parts, " ")
}

func placed(isSequence, isMapping bool, text, content string, line, column int) string {
	switch {
	case isSequence:
		return fmt.Sprintf("%d:%d[%s]", line, column, content)
	case isMapping:
		return fmt.Sprintf("%d:%d{%s}", line, column, content)
	case text == "":
		// What is left out has no place.
		return "''"
	default:
		return fmt.Sprintf("%d:%d'%x'", line, column, text)
	}
}

package semconv

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

const root = "../.."

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func parse(t *testing.T, name string) *ast.File {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), name, read(t, name), parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// literals returns the string literals below a node, without their quotes.
func literals(n ast.Node) (all []string) {
	ast.Inspect(n, func(n ast.Node) bool {
		if l, ok := n.(*ast.BasicLit); ok && l.Kind == token.STRING {
			all = append(all, l.Value[1:len(l.Value)-1])
		}
		_, isImport := n.(*ast.ImportSpec)
		return !isImport
	})
	return all
}

// declared returns the strings in the declaration of a table, one line for each of its entries.
func declared(t *testing.T, file, table string) (lines []string) {
	t.Helper()
	ast.Inspect(parse(t, file), func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || spec.Names[0].Name != table || len(spec.Values) == 0 {
			return true
		}
		entries := spec.Values
		if list, ok := entries[0].(*ast.CompositeLit); ok {
			entries = list.Elts
		}
		for _, e := range entries {
			lines = append(lines, strings.Join(literals(e), " "))
		}
		return false
	})
	return lines
}

// TestStoredNamesAreFrozen compares the tables that are part of the format with their record.
func TestStoredNamesAreFrozen(t *testing.T) {
	var got strings.Builder
	for _, c := range []struct{ file, table string }{
		{"storage/rollups/outcomes.go", "httpStatusFields"},
		{"storage/derived/poor_names.go", "attributeKeys"},
		{"storage/derived/environments.go", "environmentKeys"},
	} {
		fmt.Fprintf(&got, "%s\n\t%s\n", c.table, strings.Join(declared(t, c.file, c.table), "\n\t"))
	}
	got.WriteString("naming.Attributes\n") // some of their keys come from the dialects
	for _, a := range naming.Attributes {
		fmt.Fprintf(&got, "\t%s\n", strings.Join(a.Keys, " "))
	}
	if got.String() != read(t, "storage/semconv/testdata/stored.txt") {
		t.Errorf("stored data was computed with the names in testdata/stored.txt, so other names need a new version of the format:\n%s", &got)
	}
	stored := declared(t, "storage/rollups/outcomes.go", "httpStatusFields")
	if !slices.Equal(stored, HTTPStatus) {
		t.Errorf("rollups find failed calls by %q, and analyses by %q", stored, HTTPStatus)
	}
}

// conventional matches the attribute names of the semantic conventions, with or without a scope of TraceQL.
var conventional = regexp.MustCompile(`(?:^|[^\w./]|\b(?:span|resource|event)\.)((?:cloud|code|container|db|deployment|enduser|error|exception|gen_ai|graphql|host|http|k8s|llm|messaging|net|network|peer|rpc|server|service|session|url|user|user_agent)\.[a-z][\w.]*)`)

func TestNamesAreSpelledOnlyHere(t *testing.T) {
	for _, dir := range []string{"frontend/analysis", "internal/engine"} {
		err := fs.WalkDir(os.DirFS(root), dir, func(name string, _ fs.DirEntry, err error) error {
			isTest := strings.HasSuffix(name, "_test.go") || strings.HasSuffix(filepath.Dir(name), "test")
			if err != nil || isTest || !strings.HasSuffix(name, ".go") {
				return err
			}
			for _, text := range literals(parse(t, name)) {
				for _, m := range conventional.FindAllStringSubmatch(text, -1) {
					if m[1] != ServiceName && m[1] != ServiceNamespace {
						t.Errorf("%s spells %s: take it from package semconv", name, m[1])
					}
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestManualHasTheNamesOfModels(t *testing.T) {
	pages, err := fs.Glob(os.DirFS(root), "docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	code, rows := regexp.MustCompile("`[^`]+`"), map[string]bool{}
	for _, page := range pages {
		for line := range strings.Lines(read(t, page)) {
			if strings.HasPrefix(line, "|") {
				rows[strings.Join(code.FindAllString(line, -1), " ")] = true
			}
		}
	}
	for _, f := range []Fact{
		dialect.LLMOperation, dialect.LLMRequestModel, dialect.LLMResponseModel, dialect.LLMInputTokens, dialect.LLMOutputTokens, dialect.LLMCacheReadTokens,
		dialect.LLMCacheWriteTokens, dialect.LLMReasoningTokens, dialect.LLMReportedCost, dialect.LLMProvider, dialect.Conversation, dialect.User,
		dialect.ToolName, dialect.ToolCallID, dialect.ToolArguments, dialect.ToolResult, dialect.LLMInstructions, dialect.LLMInputMessages,
		dialect.LLMOutputMessages, dialect.LLMTotalTokens, dialect.LLMUncachedTokens, dialect.AgentName, dialect.LLMExchange, dialect.LLMAnswerText,
		dialect.LLMAnswerReasoning, dialect.LLMAnswerToolCalls,
	} {
		row := "`" + strings.Join(f, "` `") + "`"
		if !rows[row] {
			t.Errorf("no table of the manual has a row with exactly %s", row)
		}
	}
}

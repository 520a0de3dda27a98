package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

// A finding is a statement that breaks a rule.
type finding struct {
	file     string
	line     int
	rule     string
	function string // empty outside a function
	text     string // the statement's lines, without white space
}

// check returns the findings of a file in the order of the source. A generated file has none.
func check(name, source string) ([]finding, error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, parser.ParseComments|parser.SkipObjectResolution)
	if ast.IsGenerated(file) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	// Line numbers ignore //line directives, because they index the source.
	lineOf := func(pos token.Pos) int { return positions.PositionFor(pos, false).Line }
	lines := strings.Split(source, "\n")
	var findings []finding
	for _, decl := range file.Decls {
		function := ""
		if decl, ok := decl.(*ast.FuncDecl); ok {
			function = decl.Name.Name
		}
		inspect(decl, func(rule string, parts ...ast.Node) {
			findings = append(findings, finding{
				file:     name,
				line:     lineOf(parts[0].Pos()),
				rule:     rule,
				function: function,
				text:     textOf(parts, lines, lineOf),
			})
		})
	}
	return findings, nil
}

// inspect applies the rules to a declaration, and reports the nodes that break one.
func inspect(decl ast.Decl, report func(rule string, parts ...ast.Node)) {
	// The header of a for has room for only one statement at each end, so these cannot be split.
	inForHeader := map[ast.Stmt]bool{}
	for node := range ast.Preorder(decl) {
		switch node := node.(type) {
		case *ast.ForStmt:
			inForHeader[node.Init] = true
			inForHeader[node.Post] = true
		case *ast.AssignStmt:
			if !inForHeader[node] && assignsSeveral(node.Lhs, node.Rhs) {
				report(severalValues, node)
			}
		case *ast.ValueSpec:
			if len(node.Values) > 1 {
				report(severalValues, node)
			}
		case *ast.IfStmt:
			if hasEffect(node) {
				report(effectInIf, node.Init, node.Cond)
			}
		}
	}
}

// textOf returns the lines that the parts span, without white space. It leaves out the inner lines of
// function literals, so that a change there does not make the statement around them new.
func textOf(parts []ast.Node, lines []string, lineOf func(token.Pos) int) string {
	first := lineOf(parts[0].Pos())
	last := lineOf(parts[len(parts)-1].End())
	kept := slices.Clone(lines[first-1 : last])
	for _, part := range parts {
		for node := range ast.Preorder(part) {
			if literal, ok := node.(*ast.FuncLit); ok {
				for line := lineOf(literal.Body.Lbrace) + 1; line < lineOf(literal.Body.Rbrace); line++ {
					kept[line-first] = ""
				}
			}
		}
	}
	return strings.Join(strings.Fields(strings.Join(kept, " ")), "")
}

package main

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const module = "github.com/clewtrace/clew/"

// source type-checks packages of the module on demand. It takes what they import from the compiler's export data,
// which has no comments and no unexported types. So a type has two forms, and only its name identifies it.
type source struct {
	root     string
	listed   map[string]listedPackage
	files    *token.FileSet
	importer types.Importer
	checked  map[string]*checkedPackage
}

type listedPackage struct {
	export, dir string
	files       []string
}

type checkedPackage struct {
	*types.Package
	info  types.Info
	files []*ast.File
	// comments has the comments of types and fields, by the positions of their names.
	comments map[token.Pos]string
}

func newSource(root string) (*source, error) {
	const format = "{{.ImportPath}}\t{{.Export}}\t{{.Dir}}\t{{join .GoFiles \"\\t\"}}"
	list := exec.Command("go", "list", "-export", "-deps", "-f", format, "./frontend/clewapi", "./frontend/deletions", "./frontend/notify", "./frontend/ruler")
	list.Dir, list.Stderr = root, os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages of the API: %w", err)
	}
	s := &source{root: root, listed: map[string]listedPackage{}, files: token.NewFileSet(), checked: map[string]*checkedPackage{}}
	for line := range strings.Lines(string(out)) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		s.listed[f[0]] = listedPackage{f[1], f[2], f[3:]}
	}
	s.importer = importer.ForCompiler(s.files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(s.listed[path].export) })
	return s, nil
}

// load returns the package with an import path.
func (s *source) load(path string) (*checkedPackage, error) {
	if s.checked[path] != nil {
		return s.checked[path], nil
	}
	listed, ok := s.listed[path]
	if !ok {
		return nil, fmt.Errorf("%s is not among the packages that newSource lists", path)
	}
	p := &checkedPackage{comments: map[token.Pos]string{}}
	p.info = types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
	for _, name := range listed.files {
		file, err := parser.ParseFile(s.files, filepath.Join(listed.dir, name), nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		p.files = append(p.files, file)
		ast.Inspect(file, p.noteComments)
	}
	var err error
	p.Package, err = (&types.Config{Importer: s.importer}).Check(path, s.files, p.files, &p.info)
	s.checked[path] = p
	return p, err
}

func (p *checkedPackage) noteComments(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.GenDecl:
		if n.Tok == token.TYPE && len(n.Specs) == 1 {
			p.comments[n.Specs[0].Pos()] = n.Doc.Text()
		}
	case *ast.TypeSpec:
		p.comments[n.Pos()] += n.Doc.Text()
	case *ast.Field:
		for _, name := range n.Names {
			p.comments[name.Pos()] = n.Doc.Text() + n.Comment.Text()
		}
	}
	return true
}

// lookup returns a type as its package's source declares it.
func (s *source) lookup(path, name string) (*checkedPackage, *types.TypeName, error) {
	p, err := s.load(path)
	if err != nil {
		return nil, nil, err
	}
	declared, ok := p.Scope().Lookup(name).(*types.TypeName)
	if !ok {
		return nil, nil, fmt.Errorf("%s has no type %s", path, name)
	}
	return p, declared, nil
}

// named returns the type with a name as in apispec.Operation.
func (s *source) named(name string) (types.Type, error) {
	path, inPackage, qualified := strings.Cut(name, ".")
	if !qualified {
		path, inPackage = "frontend/clewapi", name
	}
	_, declared, err := s.lookup(module+path, inPackage)
	if err != nil {
		return nil, err
	}
	return declared.Type(), nil
}

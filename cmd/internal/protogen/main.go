// Command protogen generates the Go code for all .proto files under the current directory. It needs only
// Go: the compiler is a library, and the plugins are built from their modules.
package main

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"
)

// plugins turn descriptors into Go code. The first uses the same protobuf module version that Clew is
// built with.
var plugins = [][]string{
	{"run", "google.golang.org/protobuf/cmd/protoc-gen-go"},
	{"run", "google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2"},
}

func main() {
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "protogen:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	names, err := find(".")
	if err != nil {
		return err
	}
	for _, name := range names {
		files, err := compile(ctx, ".", name)
		if err != nil {
			return err
		}
		req, err := proto.Marshal(&pluginpb.CodeGeneratorRequest{FileToGenerate: []string{name}, Parameter: new("paths=source_relative"), ProtoFile: files})
		if err != nil {
			return err
		}
		for _, args := range plugins {
			if err := generate(ctx, args, req); err != nil {
				return fmt.Errorf("%s: go %s: %w", name, strings.Join(args, " "), err)
			}
		}
	}
	return nil
}

// find returns the .proto files under a directory.
func find(root string) (names []string, err error) {
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if d != nil && d.IsDir() && (d.Name() == "node_modules" || path != root && strings.HasPrefix(d.Name(), ".")) {
			return filepath.SkipDir
		}
		if filepath.Ext(path) == ".proto" {
			rel, _ := filepath.Rel(root, path)
			names = append(names, filepath.ToSlash(rel))
		}
		return err
	})
	return names, err
}

// compile parses a .proto file under root and the files that it imports. Imports come first in the result.
func compile(ctx context.Context, root, name string) ([]*descriptorpb.FileDescriptorProto, error) {
	c := protocompile.Compiler{Resolver: &protocompile.SourceResolver{ImportPaths: []string{root}}, SourceInfoMode: protocompile.SourceInfoStandard}
	files, err := c.Compile(ctx, name)
	if err != nil {
		return nil, err
	}
	var out []*descriptorpb.FileDescriptorProto
	seen := map[string]bool{}
	var add func(f protoreflect.FileDescriptor)
	add = func(f protoreflect.FileDescriptor) {
		if seen[f.Path()] {
			return
		}
		seen[f.Path()] = true
		for i := range f.Imports().Len() {
			add(f.Imports().Get(i).FileDescriptor)
		}
		out = append(out, protodesc.ToFileDescriptorProto(f))
	}
	add(files[0])
	return out, nil
}

func generate(ctx context.Context, args []string, req []byte) error {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(req), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return err
	}
	var resp pluginpb.CodeGeneratorResponse
	if err := proto.Unmarshal(out, &resp); err != nil {
		return err
	}
	if resp.Error != nil {
		return fmt.Errorf("%s", *resp.Error)
	}
	for _, f := range resp.File {
		if err := os.WriteFile(filepath.FromSlash(f.GetName()), []byte(f.GetContent()), 0o644); err != nil {
			return err
		}
	}
	return nil
}

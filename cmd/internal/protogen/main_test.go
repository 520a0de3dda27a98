package main

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/clewtrace/clew/internal/cluster/peergrpc/peerpb"
	_ "github.com/clewtrace/clew/internal/cluster/remote/remotepb"
)

// TestFresh compares the generated code with the files that it was made from.
func TestFresh(t *testing.T) {
	names, err := find("../../..")
	if err != nil || len(names) == 0 {
		t.Fatalf("%d files, %v", len(names), err)
	}
	for _, name := range names {
		files, err := compile(t.Context(), "../../..", name)
		if err != nil {
			t.Fatal(err)
		}
		want := files[len(files)-1]
		want.SourceCodeInfo = nil
		got, err := protoregistry.GlobalFiles.FindFileByPath(name)
		if err != nil {
			t.Errorf("%s: %v: import its package here", name, err)
			continue
		}
		if !proto.Equal(protodesc.ToFileDescriptorProto(got), want) {
			t.Errorf("%s has changed: run make proto", name)
		}
	}
}

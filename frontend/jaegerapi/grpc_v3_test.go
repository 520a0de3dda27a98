package jaegerapi

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	_ "google.golang.org/protobuf/types/known/durationpb"
	_ "google.golang.org/protobuf/types/known/structpb"
	_ "google.golang.org/protobuf/types/known/timestamppb"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/storage/trace"
)

var idlDirectory = sync.OnceValues(exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/jaegertracing/jaeger-idl").Output)

type protoName = protoreflect.Name

// schema is Jaeger's own schema of a service, as its module has it. Options are left out:
// they are about other things than the wire.
func schema(t *testing.T, service string) protoreflect.ServiceDescriptor {
	t.Helper()
	module, err := idlDirectory()
	if err != nil {
		t.Fatal(err)
	}
	var own protoregistry.Files
	for _, name := range []string{"expression/v1/vocabulary.proto", "expression/v1/expression.proto", "api_v3/query_service.proto", "api_v3/capabilities.proto",
		"storage/v2/trace_storage.proto", "storage/v2/dependency_storage.proto", "storage/v2/capabilities.proto"} {
		source, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(module)), "proto", name))
		if err != nil {
			t.Fatal(err)
		}
		problems := reporter.NewHandler(nil)
		tree, err := parser.Parse(name, bytes.NewReader(source), problems)
		if err != nil {
			t.Fatal(err)
		}
		parsed, err := parser.ResultFromAST(tree, false, problems)
		if err != nil {
			t.Fatal(err)
		}
		d := parsed.FileDescriptorProto()
		d.Options, d.Extension = nil, nil
		d.Dependency = slices.DeleteFunc(d.Dependency, func(s string) bool {
			return strings.HasPrefix(s, "gnostic/") || strings.HasPrefix(s, "google/api/") || s == "google/protobuf/descriptor.proto"
		})
		withoutOptions(d.MessageType)
		for _, e := range d.EnumType {
			e.Options = nil
			for _, v := range e.Value {
				v.Options = nil
			}
		}
		for _, s := range d.Service {
			for _, m := range s.Method {
				m.Options = nil
			}
		}
		file, err := protodesc.NewFile(d, resolver{&own})
		if err == nil {
			err = own.RegisterFile(file)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	found, err := own.FindDescriptorByName(protoreflect.FullName(service))
	if err != nil {
		t.Fatal(err)
	}
	return found.(protoreflect.ServiceDescriptor)
}

func withoutOptions(list []*descriptorpb.DescriptorProto) {
	for _, m := range list {
		if m.Options != nil {
			m.Options.UninterpretedOption = nil
		}
		for _, f := range m.Field {
			f.Options = nil
		}
		withoutOptions(m.NestedType)
	}
}

// resolver finds files that were read here, and those that Go code is there for.
type resolver struct{ own *protoregistry.Files }

func (r resolver) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	if f, err := r.own.FindFileByPath(path); err == nil {
		return f, nil
	}
	return protoregistry.GlobalFiles.FindFileByPath(path)
}

func (r resolver) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	if d, err := r.own.FindDescriptorByName(name); err == nil {
		return d, nil
	}
	return protoregistry.GlobalFiles.FindDescriptorByName(name)
}

// caller calls methods by their schema.
type caller struct {
	conn    *grpc.ClientConn
	service protoreflect.ServiceDescriptor
}

// ask sends a request, given as JSON, and returns all answers.
func (c *caller) ask(t *testing.T, method protoreflect.Name, request string) (answers []proto.Message, err error) {
	t.Helper()
	m := c.service.Methods().ByName(method)
	req := dynamicpb.NewMessage(m.Input())
	if err := protojson.Unmarshal([]byte(request), req); err != nil {
		t.Fatalf("%s: %v", request, err)
	}
	path := "/" + string(c.service.FullName()) + "/" + string(method)
	if !m.IsStreamingServer() {
		out := dynamicpb.NewMessage(m.Output())
		return []proto.Message{out}, c.conn.Invoke(t.Context(), path, req, out)
	}
	s, err := c.conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, path)
	if err != nil {
		return nil, err
	}
	if err := s.SendMsg(req); err != nil {
		return nil, err
	}
	if err := s.CloseSend(); err != nil {
		return nil, err
	}
	for {
		out := dynamicpb.NewMessage(m.Output())
		if err := s.RecvMsg(out); errors.Is(err, io.EOF) {
			return answers, nil
		} else if err != nil {
			return answers, err
		}
		answers = append(answers, out)
	}
}

// TestGRPCV3 asks by Jaeger's own schema. No answer may have a field that it does not know.
func TestGRPCV3(t *testing.T) {
	// Clients of protobuf refuse texts that are no UTF-8; OTLP is passed on as it came.
	held := &ft.Querier{Stored: []*trace.Trace{ft.Zipkin(), ft.Orphan()}}
	c := &caller{serveGRPC(t, both{held, newEvaluated(t)}, frontend.Options{}), schema(t, ServiceV3)}
	const times = `"startTimeMin":"2023-11-14T22:00:00Z","startTimeMax":"2023-11-14T23:00:00Z"`
	for _, q := range []struct {
		method        protoreflect.Name
		request, want string // as JSON
	}{
		{"GetServices", `{}`, `{"services":["backend","unknown-service","web"]}`},
		{"GetOperations", `{"service":"backend"}`, `{"operations":[{"name":"get","spanKind":"server"},{"name":"query"}]}`},
		{"GetOperations", `{"service":"backend","spanKind":"server"}`, `{"operations":[{"name":"get","spanKind":"server"}]}`},
		{"GetDependencies", `{"startTime":"2023-11-14T22:00:00Z","endTime":"2023-11-14T23:00:00Z"}`,
			`{"dependencies":[{"parent":"frontend","child":"cartservice","callCount":"1"},{"parent":"web","child":"backend","callCount":"1"}]}`},
		{"FindTraceSummaries", `{"query":{"serviceName":"backend",` + times + `}}`,
			`{"summaries":[{"traceId":"00000000000000005b4c3d2e1f001122","rootServiceName":"web","rootOperationName":"page","minStartTimeUnixNano":"1700000060000000000","maxEndTimeUnixNano":"1700000060040000000","spanCount":4,"services":[{"name":"backend","spanCount":2},{"name":"web","spanCount":2}]}]}`},
		{"FindTraceSummaries", `{"query":{"searchDepth":1,` + times + `}}`, `{"summaries":[{"traceId":"ff000000000000000000000000000001","minStartTimeUnixNano":"1700000120000000000","maxEndTimeUnixNano":"1700000120000000000","spanCount":1,"orphanSpanCount":1,"services":[{"name":"unknown-service","spanCount":1}]}]}`},
		{"FindTraceSummaries", `{"query":{"serviceName":"nobody",` + times + `}}`, `{}`},
		{"FindTraceSummaries", `{"query":{"filter":{"op":"eq","args":[{"field":{"name":"service","level":"resource"}},{"scalar":{"value":"nobody"}}]},` + times + `}}`, `{}`},
	} {
		got, err := c.ask(t, q.method, q.request)
		if err != nil || len(got) != 1 {
			t.Errorf("%s %s: %d answers, %v", q.method, q.request, len(got), err)
			continue
		}
		if unknown := got[0].ProtoReflect().GetUnknown(); len(unknown) > 0 {
			t.Errorf("%s: fields that are not in the schema: %x", q.method, unknown)
		}
		want := got[0].ProtoReflect().New().Interface()
		if err := protojson.Unmarshal([]byte(q.want), want); err != nil {
			t.Fatal(err)
		}
		if !proto.Equal(got[0], want) {
			t.Errorf("%s %s:\ngot  %v\nwant %v", q.method, q.request, got[0], want)
		}
	}

	for request, method := range map[string]protoreflect.Name{
		`{"traceId":"5b4c3d2e1f001122"}`:                                    "GetTrace",
		`{"traceId":"00000000000000005b4c3d2e1f001122","rawTraces":true}`:   "GetTrace",
		`{"query":{"serviceName":"backend","searchDepth":5,` + times + `}}`: "FindTraces",
		`{"query":{"filter":{"op":"eq","args":[{"field":{"name":"service","level":"resource"}},{"scalar":{"value":"backend"}}]},` + times + `}}`: "FindTraces",
	} {
		got, err := c.ask(t, method, request)
		if err != nil || len(got) != 1 {
			t.Errorf("%s: %d answers, %v", request, len(got), err)
			continue
		}
		b, err := proto.Marshal(got[0])
		if err != nil {
			t.Fatal(err)
		}
		var td tracepb.TracesData
		if err := proto.Unmarshal(b, &td); err != nil {
			t.Fatal(err)
		}
		whole, err := trace.Assemble(b)
		if err != nil || len(whole.Spans) != 4 || whole.ID != ft.ZipkinID || len(td.ResourceSpans) != 2 {
			t.Errorf("%s: %v, %v", request, &td, err)
		}
	}

	for _, q := range []struct {
		method  protoreflect.Name
		request string
		want    codes.Code
	}{
		{"GetTrace", `{"traceId":"1"}`, codes.NotFound},
		{"GetTrace", `{"traceId":"nonsense, and long"}`, codes.InvalidArgument},
		{"GetTrace", `{}`, codes.InvalidArgument},
		{"FindTraces", `{}`, codes.InvalidArgument},
		{"FindTraces", `{"query":{"serviceName":"backend"}}`, codes.InvalidArgument},
		{"FindTraces", `{"query":{"pagination":{"pageSize":5},` + times + `}}`, codes.InvalidArgument},
		{"FindTraces", `{"query":{"filter":{"op":"eq"},` + times + `}}`, codes.InvalidArgument},
		{"FindTraces", `{"query":{"serviceName":"backend","filter":{"op":"exists","args":[{"attr":{"key":"a"}}]},` + times + `}}`, codes.InvalidArgument},
		{"FindTraceSummaries", `{"query":{"pagination":{},` + times + `}}`, codes.InvalidArgument},
		{"FindTraceSummaries", `{"query":{"pagination":{"pageSize":5,"pageToken":"x"},` + times + `}}`, codes.InvalidArgument},
		{"GetDependencies", `{}`, codes.InvalidArgument},
		{"FindSpans", `{}`, codes.InvalidArgument},
	} {
		if _, err := c.ask(t, q.method, q.request); status.Code(err) != q.want {
			t.Errorf("%s %s: %v, want %s", q.method, q.request, err, q.want)
		}
	}
}

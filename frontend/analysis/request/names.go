package request

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
)

// maxStatus limits the characters of Summary.Status.
const maxStatus = 200

// storeKeys are the attributes of a call that no span answers.
var storeKeys = slices.Concat(semconv.DBSystem, semconv.MessagingSystem)

var bareName = regexp.MustCompile(`(?i)^(https?|(https? )?(get|head|post|put|patch|delete|options|connect|trace))?$`)

// isBare reports whether an operation says no more than the method of a request.
func isBare(operation string) bool { return bareName.MatchString(operation) }

// isCatchAll reports whether an operation has a route that stands for many endpoints, such as /api/*.
func isCatchAll(operation string) bool {
	s := ptrace.NewSpan()
	s.SetKind(ptrace.SpanKindServer)
	s.Attributes().PutStr(semconv.HTTPRoute, operation)
	return strings.Contains(operation, "/") && !derived.SpanFacts(s, pcommon.NewInstrumentationScope(), pcommon.NewResource()).Has(derived.Routed)
}

// namesEndpoint reports whether a span has a route or a procedure. A name such as "ingress" or "checkout" may be either a
// proxy's or an application's.
func (s *span) namesEndpoint() bool {
	hasRoute := strings.Contains(s.operation, "/") || s.attribute(semconv.HTTPRoute) != ""
	return hasRoute && !isCatchAll(s.operation)
}

// isNamedGateway reports whether a span or its service has a usual name of a proxy. Every user may see those names.
func (s *span) isNamedGateway() bool {
	label, _, _ := strings.Cut(strings.ToLower(s.service), ".")
	return dialect.NamesGateway(label) || dialect.NamesGateway(strings.ToLower(s.operation))
}

// reachesOwnApplication reports whether a proxy has handed a request to the application beside it, and to no other host.
func (s *span) reachesOwnApplication() bool {
	return dialect.IsOwnApplication(s.attribute(dialect.ProxyCallee))
}

func (s *span) first(keys semconv.Fact) string {
	for _, key := range keys {
		if text := s.attribute(key); text != "" {
			return text
		}
	}
	return ""
}

// path returns the path that was requested, or "".
func (s *span) path() string {
	target, _, _ := strings.Cut(s.first(semconv.Target), "?")
	if _, address, isURL := strings.Cut(target, "://"); isURL {
		_, path, _ := strings.Cut(address, "/")
		return "/" + path
	}
	return target
}

// mayServe reports whether a span without a path may have had one. The path of an RPC ends with its method.
func (s *span) mayServe(path string) bool {
	isRPC := s.first(semconv.RPCStatus) != ""
	method := path[strings.LastIndexByte(path, '/')+1:]
	return !isRPC || method != "" && strings.HasSuffix(s.operation, method)
}

// isSamePath allows for a prefix that a proxy has added or removed.
func isSamePath(a, b string) bool {
	if len(a) < len(b) {
		a, b = b, a
	}
	return b != "" && (a == b || b != "/" && strings.HasSuffix(a, b))
}

func (s *span) status() string {
	switch {
	case s.code.IsGRPC():
		return fmt.Sprintf("gRPC %d", s.code)
	case s.code != 0:
		return s.code.String()
	}
	// span:code leaves out the codes of success.
	for _, name := range slices.Concat(semconv.RPCStatus, semconv.HTTPStatus) {
		code := s.attribute(name)
		if _, err := strconv.Atoi(code); err == nil && strings.Contains(name, "grpc") {
			code = "gRPC " + code
		}
		if code != "" {
			return fmt.Sprintf("%.*s", maxStatus, code)
		}
	}
	return ""
}

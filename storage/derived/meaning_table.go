package derived

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// The tests of this file find what a span stands for, and how it has ended. They know only the conventions.

// The signs of meaningTests. They share only the kinds and isParentless with those of signTests.
const (
	httpCodeSigns signs = 1<<grpcCodeShift - 1
	grpcCodeShift       = 10
	grpcCodeSigns signs = 31 << grpcCodeShift
)

const (
	hasGRPCCode signs = isParentless << (1 + iota)
	hasErrorStatus
	hasMethod
	isGet
	hasLeft
	isClosed
	mayBeGivenUp // the code is one for a client that has left
	timedOut

	actsAsServer
	actsAsProducer
	actsAsConsumer
	isMount
	isWholeProbe
	isStep
	isOwn
	isLate
	worksBeside
	wrapsBackend
	isBackend

	hasRoute
	hasOwnRoute // it is no catch-all
	namedByRoute
	hasRPC
	toOwnHost
	isSocket
	sendsEvents

	meansOtherAsRoot = isWholeProbe | isStep | isClosed
)

var meaningTests = slices.Concat(endTests, []signTest{timeoutTest}, roleTests, []signTest{methodTest})

// outcomeTests are those of meaningTests that signs.ending depends on.
var outcomeTests = slices.Concat(endTests, []signTest{timeoutTest, methodTest})

// endTests find how a span of any kind has ended. Of the fields of each, the first that shows a sign counts.
var endTests = []signTest{
	{fields: builtIn(storage.OfStatus), on: anyKind, read: signsOfStatus},
	{fields: ofSpan("http.response.status_code", "http.status_code"), on: anyKind, unless: httpCodeSigns, read: signsOfHTTPCode},
	{fields: ofSpan("rpc.response.status_code", "rpc.grpc.status_code", "rpc.connect_rpc.error_code"), on: anyKind, unless: hasGRPCCode, read: signsOfGRPCCode},
	traitTest(dialect.Left, hasLeft),
	traitTest(dialect.Closed, isClosed),
}

var timeoutTest = signTest{
	fields: slices.Concat(ofSpan("error.type"), builtIn(storage.OfStatusMessage)),
	on:     hasLeft | isClosed | mayBeGivenUp, unless: isServer, read: inText(signsOfError), onDemand: true,
}

var methodTest = signTest{fields: ofSpan("http.request.method", "http.method"), on: isServer, unless: hasMethod, read: inText(signsOfAnyMethod)}

var roleTests = []signTest{
	// What it stands for.
	traitTest(dialect.Serves, actsAsServer),
	traitTest(dialect.Consumes, actsAsConsumer),
	traitTest(dialect.Mount, isMount),
	traitTest(dialect.Probe, isWholeProbe),
	traitTest(dialect.Step, isStep),
	traitTest(dialect.Own, isOwn),
	traitTest(dialect.Late, isLate),
	jobTraitTest(dialect.Produces, actsAsProducer),
	jobTraitTest(dialect.Beside, worksBeside),
	jobTraitTest(dialect.Wraps, wrapsBackend),
	jobTraitTest(dialect.Backend, isBackend),

	// How well it names a request.
	{fields: ofSpan("http.route"), on: isServer, read: inText(signsOfOwnRoute)},
	{fields: builtIn(storage.OfName), on: isServer, unless: hasRoute, read: inText(signsOfRouteInName)},
	{fields: ofSpan("rpc.system.name", "rpc.system"), on: eitherEnd, unless: hasRPC, read: present(hasRPC)},
	{fields: ofSpan("server.address", "net.peer.name"), on: hasRPC, unless: isServer, read: inText(signsOfAddress)},

	// Streams.
	{fields: ofSpan("url.scheme", "http.scheme"), on: eitherEnd, read: oneOf(isSocket, "ws wss")},
	{fields: ofSpan("http.response.header.content-type", "http.response.header.content_type"), on: isServer, read: inText(signsOfContentType), onDemand: true},
}

func traitTest(trait storage.Field, s signs) signTest {
	return signTest{fields: []storage.Field{trait}, on: anyKind, read: present(s), onDemand: true}
}

func jobTraitTest(trait storage.Field, s signs) signTest {
	t := traitTest(trait, s)
	t.on = isProducer | isConsumer
	return t
}

// roles returns the facts that say what a span stands for.
func (e evidence) roles() Facts {
	s := e.meaning
	isRoot := s.has(isParentless)
	isRPCServer := s.has(isServer) && s.has(hasRPC)
	isRouted := s.has(hasOwnRoute|namedByRoute) && !s.has(isMount)
	return Serves.when(s.has(actsAsServer)) |
		Produces.when(s.has(actsAsProducer)) |
		Consumes.when(s.has(actsAsConsumer)) |
		Beside.when(s.has(worksBeside)) |
		Wraps.when(s.has(wrapsBackend)) |
		Backend.when(s.has(isBackend)) |
		RemoteParent.when(s.has(actsAsServer) && e.work.has(signs(RemoteParent)) && !isRoot) |
		HealthPath.when(s.has(isWholeProbe) && isRoot) |
		Step.when(s.has(isStep) && isRoot) |
		Own.when(s.has(isOwn) && s.has(isInternal)) |
		Late.when(s.has(isLate) && s.has(isInternal)) |
		Routed.when(isRouted || isRPCServer) |
		Mount.when(s.has(isMount) && s.has(isServer)) |
		RPC.when(isRPCServer) |
		CarriesRPC.when(e.work.has(byGRPCClient) && s.isPlainHTTP()) |
		CallsOwnHost.when(s.has(toOwnHost) && s.has(isClient)) |
		Stream.when(s.isStream())
}

// ending returns the outcome and the code.
func (s signs) ending() Facts { return (Facts(s.code()) << codeShift).WithOutcome(s.outcome()) }

func (s signs) isPlainHTTP() bool { return s.has(isServer) && !s.has(hasRPC) }

func (s signs) httpCode() Code { return Code(s & httpCodeSigns) }

func (s signs) code() Code {
	if grpc := Code(s & grpcCodeSigns >> grpcCodeShift); grpc != 0 {
		return grpc
	}
	if s.httpCode().IsValid() {
		return s.httpCode()
	}
	return 0
}

// isStream holds only if the stream was opened. An answer to POST that is sent as events, such as a model's, ends by itself.
func (s signs) isStream() bool {
	isOpened := s.has(isSocket) || s.has(sendsEvents) && s.has(isGet)
	return s.httpCode() == switchesProtocol || isOpened && s.httpCode() < firstRedirect
}

// outcome follows the table in docs/requests.md.
func (s signs) outcome() Outcome {
	byCode := s.code().Outcome()
	isCancelled := s.has(hasLeft) || byCode == OutcomeCancelled
	if s.has(isClosed) && byCode == OutcomeOK && !s.isUnawaited() {
		isCancelled = true
	}
	switch {
	case isCancelled && s.has(timedOut):
		return OutcomeFailed
	case isCancelled:
		return OutcomeCancelled
	case byCode != OutcomeOK:
		return byCode
	case s.has(hasErrorStatus):
		return OutcomeFailed
	case s.has(hasMethod) && !s.has(httpCodeSigns|hasGRPCCode):
		return OutcomeUnknown
	}
	return OutcomeOK
}

// isUnawaited reports whether a span is a delivery or a run, which has no client that could leave.
func (s signs) isUnawaited() bool {
	return s.has(isConsumer) || s.has(isInternal) && s.has(isParentless)
}

func signsOfStatus(v storage.Value) signs { return hasErrorStatus.when(v.Num == storage.StatusError) }

// signsOfHTTPCode takes 0, which proxies send for a request without an answer, for no code.
func signsOfHTTPCode(v storage.Value) signs {
	const firstHTTPCode = 100
	n, ok := numberIn(v)
	if !ok || n < firstHTTPCode || n > int64(httpCodeSigns) {
		return 0
	}
	return signs(n) | mayBeGivenUp.when(Code(n) == clientHasLeft)
}

func signsOfGRPCCode(v storage.Value) signs {
	n, ok := numberIn(v)
	if !ok {
		var named Code
		named, ok = GRPCCodeNamed(textIn(v))
		n = int64(named)
	}
	if !ok || n < 0 || n > int64(lastGRPCCode) {
		return 0
	}
	return hasGRPCCode | signs(n)<<grpcCodeShift | mayBeGivenUp.when(Code(n) == grpcCancelled)
}

func signsOfError(text string) signs {
	text = strings.ToLower(text)
	isPart := func(word string) bool { return strings.Contains(text, word) }
	return timedOut.when(slices.ContainsFunc([]string{"timeout", "timed out", "deadline"}, isPart))
}

func signsOfOwnRoute(route string) signs {
	_, last := cutLast(strings.TrimSuffix(route, "/"), '/')
	return hasRoute | hasOwnRoute.when(!isAnyCatchAll(last))
}

// signsOfRouteInName takes a path for a route only if it has a placeholder.
func signsOfRouteInName(name string) signs {
	return namedByRoute.when(isTemplate(name) && signsOfOwnRoute(name).has(hasOwnRoute))
}

func signsOfAddress(address string) signs {
	host, _ := naming.SplitPort(address)
	return toOwnHost.when(host == "" || naming.IsLocal(host))
}

func signsOfContentType(name string) signs {
	return sendsEvents.when(beginsWith(name, "text/event-stream"))
}

func signsOfAnyMethod(method string) signs {
	return hasMethod | isGet.when(strings.EqualFold(method, "GET"))
}

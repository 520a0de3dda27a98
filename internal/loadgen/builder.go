package loadgen

import (
	"fmt"
	"time"
)

// Kinds of spans, as OTLP numbers them.
const (
	kindInternal = 1
	kindServer   = 2
	kindClient   = 3
	kindProducer = 4
	kindConsumer = 5
)

// operation is a place in the code of a service that makes spans.
type operation struct {
	index      int32
	service    int32
	scope      int32
	library    library
	kind       uint8
	sentKind   uint8 // kind, or 0 if its service sets no span kinds
	name       string
	head       []byte // the encoded name and kind
	attributes program
	work       uint64 // median self time in ns
	steps      []step
	target     *operation   // the next hop of a call: the server side, or a sidecar
	callee     *operation   // the server operation at which a call ends
	caller     int32        // the service that makes a call, also in the hops of its sidecar
	sameNode   bool         // the hop to target stays within the pod
	inbound    *operation   // the sidecar's operation in front of a server operation
	usualSpans float64      // the mean size of its subtree, without failures
	consumers  []*operation // for a producer: the operations that process the message
	links      bool         // has links to earlier producers
	rpc        [2]string    // service and method
	route      [2]string    // method and route of an HTTP server or client
	okStatus   []uint16     // HTTP statuses of successful calls, most likely first
	fails      chance
	faults     []*failure
	injected   []*injected // from Config.Faults
	dependency string      // the address of the database, cache or external service that it calls
	event      *eventSpec
	tolerant   bool // continues after a failed call
	// Whether its spans carry http.response.status_code (or http.status_code),
	// and user.id.
	hasHTTPStatus, hasUser bool
}

// step is a call that an operation makes while it runs.
type step struct {
	op       *operation
	p        chance
	lo, hi   uint32
	parallel bool
}

// eventSpec is a named event on some of an operation's spans.
type eventSpec struct {
	name       string
	p          chance
	attributes program
}

// once makes one call, and maybe makes one call with probability p. times makes lo to hi calls in
// sequence, and fanOut makes them in parallel.
func once(op *operation) step             { return step{op: op, p: chanceOf(1), lo: 1, hi: 1} }
func maybe(p float64, op *operation) step { return step{op: op, p: chanceOf(p), lo: 1, hi: 1} }
func times(lo, hi uint32, op *operation) step {
	return step{op: op, p: chanceOf(1), lo: lo, hi: hi}
}
func fanOut(lo, hi uint32, op *operation) step {
	return step{op: op, p: chanceOf(1), lo: lo, hi: hi, parallel: true}
}

// root is an operation that starts traces.
type root struct {
	op     *operation
	weight float64
	lead   uint64 // nearly all of its traces end within this many ns
}

// job is an operation that starts a trace on a schedule.
type job struct {
	root
	every, offset time.Duration
}

// topology is the whole simulated system. It is read-only once built.
type topology struct {
	services   []service
	operations []*operation
	fleet      Fleet
	roots      []root
	jobs       []job
	rootPick   []uint8 // index into roots, by weight
	rareKeys   []string
	keys       map[string]bool // of all span attributes
	consumers  []*operation    // all operations that consume a message within a trace
}

// builder makes a topology; its methods add operations.
type builder struct {
	topology
	clients map[[2]int32]*operation
}

func newBuilder(fleet Fleet, system string, services []service) *builder {
	b := &builder{clients: make(map[[2]int32]*operation)}
	b.fleet, b.keys = fleet, make(map[string]bool)
	for _, s := range services {
		s.system = system
		s.upstream = upstreamFault(&s)
		b.services = append(b.services, s)
	}
	return b
}

func (b *builder) service(name string) (int32, *service) {
	for i := range b.services {
		if b.services[i].name == name {
			return int32(i), &b.services[i]
		}
	}
	panic(fmt.Sprintf("no service %q", name))
}

// add creates an operation. It replaces each step that calls another service with a call to a client
// operation in this service.
func (b *builder) add(svc string, lib library, kind uint8, name string, work uint64, attributes []spec, steps ...step) *operation {
	si, s := b.service(svc)
	op := &operation{
		index: int32(len(b.operations)), service: si, scope: s.scopeOf(lib), library: lib, kind: kind, name: name,
		work: work * 1000, okStatus: []uint16{200},
	}
	if !s.kindless {
		op.sentKind = kind
	}
	op.head = append(appendText(nil, tagName, name), tagKind, op.sentKind)
	op.attributes = compile(tagAttribute, attributes)
	for _, a := range attributes {
		b.keys[a.name] = true
		op.hasHTTPStatus = op.hasHTTPStatus || a.kind == httpStatus || a.kind == httpStatusText
		op.hasUser = op.hasUser || a.kind == userID
	}
	b.operations = append(b.operations, op)
	for _, st := range steps {
		if st.op.kind == kindServer {
			st.op = b.clientOf(svc, st.op)
		}
		if st.op.service != si {
			panic(fmt.Sprintf("%s %q calls into %s without a client", svc, name, b.services[st.op.service].name))
		}
		op.steps = append(op.steps, st)
	}
	return op
}

// clientOf returns the client operation through which svc calls target.
func (b *builder) clientOf(svc string, target *operation) *operation {
	si, s := b.service(svc)
	key := [2]int32{si, target.index}
	if op := b.clients[key]; op != nil {
		return op
	}
	t := &b.services[target.service]
	var op *operation
	if s.gateway && target.inbound != nil {
		op = b.envoyClient(svc, target)
	} else if target.rpc[0] != "" {
		op = b.add(svc, libRPC, kindClient, target.name, 0, rpcClient(s, t, target.rpc[0], target.rpc[1]))
	} else {
		method, path := target.route[0], target.route[1]
		name := method
		if s.language == "python" {
			name = "HTTP " + method
		}
		op = b.add(svc, libHTTP, kindClient, name, 0, httpClient(s, method, t.host(), "8080", path))
		op.route = target.route
	}
	op.target, op.callee, op.caller = target, target, si
	if target.inbound != nil {
		b.throughMesh(op)
	}
	b.clients[key] = op
	return op
}

// http adds an HTTP server operation. own lists the application's own attributes.
func (b *builder) http(svc, method, route string, work uint64, own []spec, steps ...step) *operation {
	_, s := b.service(svc)
	_, pattern := pathOf(route)
	op := b.add(svc, libHTTP, kindServer, method+" "+pattern, work, append(httpServer(s, method, route), own...), steps...)
	op.route = [2]string{method, route}
	return b.failing(op, 0.006, s.upstream)
}

func (b *builder) rpc(svc, rpcService, method string, work uint64, own []spec, steps ...step) *operation {
	_, s := b.service(svc)
	op := b.add(svc, libRPC, kindServer, rpcService+"/"+method, work, append(rpcServer(s, rpcService, method), own...), steps...)
	op.rpc = [2]string{rpcService, method}
	return b.failing(op, 0.006, s.upstream)
}

func (b *builder) sql(svc, verb, table, statement string, work uint64) *operation {
	_, s := b.service(svc)
	op := b.add(svc, libSQL, kindClient, verb+" "+table, work, sqlQuery(s, verb, table, statement))
	op.dependency = sqlHost(s)
	return b.failing(op, 0.02, sqlFaults(s)...)
}

func (b *builder) redis(svc, command, statement string, work uint64) *operation {
	_, s := b.service(svc)
	op := b.add(svc, libRedis, kindClient, command, work, redisCommand(s, command, statement))
	op.dependency = redisHost(s)
	return b.failing(op, 0.009, thrown(s, "RedisTimeoutException", "command "+command+" timed out after {n:900} ms", 503, grpcUnavailable))
}

func (b *builder) internal(svc, function string, work uint64, own []spec, steps ...step) *operation {
	_, s := b.service(svc)
	return b.add(svc, libApp, kindInternal, function, work, append(internalCode(s, function), own...), steps...)
}

// external adds a call to a third-party API, which sends no spans.
func (b *builder) external(svc, method, host, path string, work uint64) *operation {
	_, s := b.service(svc)
	op := b.add(svc, libHTTP, kindClient, method, work, httpClient(s, method, host, "443", path))
	op.dependency, op.route = host, [2]string{method, path}
	return b.failing(op, 0.03, failedCalls[503], failedCalls[504], failedCalls[429])
}

func (b *builder) publish(svc, topic string, work uint64, consumers ...*operation) *operation {
	_, s := b.service(svc)
	op := b.add(svc, libKafka, kindProducer, topic+" publish", work, kafkaProducer(s, topic))
	op.consumers = consumers
	return op
}

func (b *builder) consume(svc, topic string, work uint64, own []spec, steps ...step) *operation {
	_, s := b.service(svc)
	return b.add(svc, libKafka, kindConsumer, topic+" process", work, append(kafkaConsumer(s, topic, svc+"-group"), own...), steps...)
}

// failing makes a share of an operation's spans fail with one of the faults.
func (b *builder) failing(op *operation, share float64, faults ...*failure) *operation {
	op.fails, op.faults = chanceOf(share), faults
	return op
}

func sqlFaults(s *service) []*failure {
	switch s.language {
	case "java":
		return []*failure{
			thrown(s, "java.sql.SQLTransientConnectionException", "HikariPool-1 - Connection is not available, request timed out after {n:30000}ms.", 500, grpcUnavailable),
			thrown(s, "org.postgresql.util.PSQLException", "ERROR: deadlock detected by process {n:90000}", 500, grpcInternal),
		}
	case "python":
		return []*failure{thrown(s, "psycopg2.OperationalError", "canceling statement due to statement timeout ({n:5000} ms)", 500, grpcInternal)}
	default:
		return []*failure{thrown(s, "QueryError", "context deadline exceeded after {n:3000} ms", 500, grpcDeadline)}
	}
}

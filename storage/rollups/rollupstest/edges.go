package rollupstest

import (
	"cmp"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/rollups"
)

const (
	server   = ptrace.SpanKindServer
	client   = ptrace.SpanKindClient
	producer = ptrace.SpanKindProducer
	consumer = ptrace.SpanKindConsumer
)

func (s *span) is(kinds ...ptrace.SpanKind) bool { return slices.Contains(kinds, s.Kind()) }

func (s *span) calls(o *span) bool {
	return s.service != o.service || s.is(client, producer) && o.is(server, consumer)
}

func (s *span) node() rollups.Node { return rollups.Node{Name: s.service} }

func (s *span) text(keys ...string) string {
	if s.hidden {
		return ""
	}
	return text(s.Attributes(), keys...)
}

func (s *span) peerService() string { return s.text("peer.service", "service.peer.name") }

func (s *span) system() string {
	return s.text("db.system.name", "db.system", "db.type", "messaging.system", "rpc.system")
}

func (s *span) address() string { return s.text("server.address", "net.peer.name", "peer.hostname") }

func (s *span) destination() string {
	return s.text("messaging.destination.name", "messaging.destination", "message_bus.destination")
}

// queue returns that of a span if it is of a kind.
func (s *span) queue(kind ptrace.SpanKind) string {
	if !s.is(kind) {
		return ""
	}
	return cmp.Or(s.destination(), s.peerService(), s.system(), s.address())
}

func queue(name string) rollups.Node { return rollups.Node{Name: name, Kind: rollups.Queue} }

// alone counts an edge of which one span tells, if both ends have a name.
func (t *sum) alone(from, to rollups.Node, by rollups.Connection, s *span) {
	if from.Name != "" && to.Name != "" {
		t.count(rollups.Key{Client: from, Server: to, Connection: by}, s, s, nil, s.failed())
	}
}

// between counts an edge of which two spans tell.
func (t *sum) between(from, to *span, by rollups.Connection) {
	k := rollups.Key{Client: from.node(), Server: to.node(), Connection: by}
	if from.is(client, producer) {
		t.count(k, to, from, nil, from.failed() || to.failed())
	} else {
		t.count(k, to, nil, from, to.failed())
	}
}

func (t *sum) edges(spans []*span) {
	type id struct {
		trace pcommon.TraceID
		span  pcommon.SpanID
	}
	byID, hasCalled, sent := map[id][]*span{}, map[*span]bool{}, map[*span][]string{}
	for _, s := range spans {
		byID[id{s.TraceID(), s.SpanID()}] = append(byID[id{s.TraceID(), s.SpanID()}], s)
		p := s.parent
		if p == nil || !p.calls(s) {
			continue
		}
		hasCalled[p] = true
		switch through := cmp.Or(p.queue(producer), s.queue(consumer)); {
		case !s.is(consumer):
			t.between(p, s, rollups.Direct)
		case through == "":
			t.between(p, s, rollups.MessagingSystem)
		default:
			t.alone(queue(through), s.node(), rollups.MessagingSystem, s)
			if !slices.Contains(sent[p], through) {
				sent[p] = append(sent[p], through)
				t.alone(p.node(), queue(through), rollups.MessagingSystem, p)
			}
		}
	}
	for _, s := range spans {
		t.peer(s, hasCalled[s])
		seen := map[id]bool{{s.TraceID(), s.ParentSpanID()}: true}
		for _, l := range s.Links().All() {
			if to := (id{l.TraceID(), l.SpanID()}); !seen[to] && !s.hidden {
				seen[to] = true
				t.link(s, byID[to])
			}
		}
	}
}

// peer counts a span whose other end has no span.
func (t *sum) peer(s *span, hasCalled bool) {
	called, named := s.parent != nil && s.parent.calls(s), s.peerService()
	switch {
	case s.is(server) && !called && s.ParentSpanID().IsEmpty() && named == "":
		t.alone(rollups.Node{Name: "user", Kind: rollups.User}, s.node(), rollups.VirtualNode, s)
	case s.is(server) && !called && s.ParentSpanID().IsEmpty():
		t.alone(rollups.Node{Name: named, Kind: rollups.External}, s.node(), rollups.VirtualNode, s)
	case s.is(consumer) && !called && (s.parent != nil || s.ParentSpanID().IsEmpty()):
		t.alone(queue(s.queue(consumer)), s.node(), rollups.MessagingSystem, s)
	case s.is(producer) && !hasCalled:
		t.alone(s.node(), queue(s.queue(producer)), rollups.MessagingSystem, s)
	case s.is(client) && !hasCalled:
		to, by := s.callee()
		t.alone(s.node(), to, by, s)
	}
}

// callee returns whom a client calls. It knows the systems that tests use.
func (s *span) callee() (rollups.Node, rollups.Connection) {
	named, database, system := s.peerService(), s.text("db.namespace", "db.name", "db.instance"), strings.ToLower(s.system())
	switch {
	case s.destination() != "" || system == "kafka" || system == "rabbitmq":
		return queue(s.queue(client)), rollups.MessagingSystem
	case system == "redis" || system == "memcached":
		return rollups.Node{Name: cmp.Or(named, s.address(), s.system()), Kind: rollups.Cache}, rollups.ToDatabase
	case database != "" || system != "" && system != "grpc" && system != "aws-api":
		return rollups.Node{Name: cmp.Or(named, s.address(), database, s.system()), Kind: rollups.Database}, rollups.ToDatabase
	}
	return rollups.Node{Name: cmp.Or(named, s.address()), Kind: rollups.External}, rollups.VirtualNode
}

// link counts a link of a span to the first of those with an ID that is within reach.
func (t *sum) link(s *span, found []*span) {
	found = slices.DeleteFunc(slices.Clone(found), func(o *span) bool {
		if o.StartTimestamp() > s.StartTimestamp() {
			return o.StartTimestamp()-s.StartTimestamp() > 60e9
		}
		return s.StartTimestamp()-o.StartTimestamp() > 3600e9
	})
	if len(found) == 0 {
		return
	}
	fine := map[bool]int{false: 1}
	from := slices.MinFunc(found, func(a, b *span) int {
		return cmp.Or(cmp.Compare(a.StartTimestamp(), b.StartTimestamp()), cmp.Compare(a.service, b.service), cmp.Compare(a.Kind(), b.Kind()), cmp.Compare(a.duration(), b.duration()),
			cmp.Compare(a.queue(producer), b.queue(producer)), cmp.Compare(fine[a.failed()], fine[b.failed()]))
	})
	switch through := from.queue(producer); {
	case !from.calls(s):
	case through == "" && (from.is(producer) || s.is(consumer)):
		t.between(from, s, rollups.MessagingSystem)
	case through == "":
		t.between(from, s, rollups.Direct)
	case through != s.queue(consumer):
		t.alone(queue(through), s.node(), rollups.MessagingSystem, s)
	}
}

package rollups

import (
	"cmp"
	"encoding/binary"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
)

// Key identifies a series. Operations use the first group of fields, edges the second, and both the third.
type Key struct {
	Service      string
	Namespace    string // the resource's service.namespace
	Name         string // the span name, exactly as it was sent
	Operation    string // see package derived, and OtherOperations
	Kind, Status int32  // as OTLP numbers them; an unknown status counts as unset
	State        State
	// Attributes encodes the values of Request.Attributes; see AttributeValues.
	Attributes string

	// Server is also set for an operation with a Stage: it is the peer that the span names, if any.
	Client, Server Node
	Connection     Connection

	// Environment is that of the span's resource, and may be empty. An edge has that of its caller, or that of
	// the called span if the caller is no Service. See also derived.OtherEnvironments and UnknownEnvironment.
	Environment string `cbor:",omitempty"`
	// Stage says how an operation prepares a call.
	Stage derived.Stage `cbor:",omitempty"`
	// Facts are those of an operation's spans. An edge has only derived.ProbeFacts, if either end is a probe,
	// derived.Blocking, if either end waits for work or is a stream, derived.Proxy, if a proxy calls its own service,
	// derived.Refused or derived.Cancelled, if that is the outcome of its calls, derived.Dropped, and derived.InexactFacts.
	Facts derived.Facts `cbor:",omitempty"`
	// Revision is the version that a mesh gives the workload of a proxy. Only operations have it.
	Revision string `cbor:",omitempty"`
	// Role is set only by package traffic. It is neither stored nor sent.
	Role derived.Role `cbor:"-"`
}

// texts returns the strings that every packed key has, in their order.
func (k *Key) texts() [keyTexts]*string {
	return [...]*string{&k.Service, &k.Namespace, &k.Name, &k.Operation, &k.Attributes,
		&k.Client.Name, &k.Client.Namespace, &k.Server.Name, &k.Server.Namespace, (*string)(&k.Connection)}
}

// clone gives the key its own copies of its strings, and returns their size. A page of a block would otherwise stay
// in memory.
func (k *Key) clone() (bytes int64) {
	for _, s := range k.texts() {
		*s = strings.Clone(*s)
	}
	k.Environment = strings.Clone(k.Environment)
	k.Revision = strings.Clone(k.Revision)
	return k.textBytes()
}

func (k *Key) textBytes() int64 {
	n := len(k.Environment) + len(k.Revision)
	for _, s := range k.texts() {
		n += len(*s)
	}
	return int64(n)
}

// numbers returns the numbers that every packed key has, in their order.
func (k *Key) numbers() [keyNumbers]int64 {
	return [...]int64{int64(k.Kind), int64(k.Status), int64(k.State), int64(k.Client.Kind), int64(k.Server.Kind)}
}

// IsIncoming reports whether spans of a kind are calls that a service receives: SERVER or CONSUMER.
func IsIncoming(kind int32) bool {
	const server, consumer = 2, 5
	return kind == server || kind == consumer
}

// State is a set of the properties of a span that few requests distinguish.
type State uint8

// The properties. The numbers are part of the block format.
const (
	OnMinute      State = 1 << 0 // the span starts exactly on a minute boundary
	NoServiceName State = 1 << 1 // the resource has no service.name
	// Unusual means that the Key lacks the true status or service.name: OTLP does not define the status, or
	// the name is empty or not a string.
	Unusual State = 1 << 2
	OnHour  State = 1 << 3 // the span starts exactly on an hour boundary, and so OnMinute too
	// NoParent means that the span has no parent ID. ByNoParent asks for it, and ByState for all others.
	NoParent State = 1 << 4
)

// startState returns the properties of a span that depend on its start.
func startState(start uint64) State {
	switch {
	case start%nanosPerMinute != 0:
		return 0
	case start%(60*nanosPerMinute) != 0:
		return OnMinute
	}
	return OnMinute | OnHour
}

// Node is a node of the service graph.
type Node struct {
	Name      string
	Kind      NodeKind
	Namespace string // the service.namespace of a Service
}

// NodeKind is the type of a node. Only a Service sends spans. The other kinds are inferred from the spans
// of services.
type NodeKind uint8

// The kinds of nodes. Processes exchange these numbers, so they must not change.
const (
	Service  NodeKind = 0
	Database NodeKind = 1
	Cache    NodeKind = 2
	Queue    NodeKind = 3
	External NodeKind = 4 // a service that sends no spans
	User     NodeKind = 5 // an unnamed caller from outside
)

var nodeKinds = [...]string{"service", "database", "cache", "queue", "external", "user"}

func (k NodeKind) String() string {
	if int(k) >= len(nodeKinds) { // a kind from a later release
		k = External
	}
	return nodeKinds[k]
}

// Connection is the type of an edge. Its values are those of Tempo's label connection_type.
type Connection string

// The connections.
const (
	Direct          Connection = ""
	MessagingSystem Connection = "messaging_system"
	ToDatabase      Connection = "database"
	VirtualNode     Connection = "virtual_node"
)

// Fields is a set of fields of Key. Attributes is not among them: series are always separated by the
// attributes that a Request names.
type Fields uint16

// The fields. Processes exchange these numbers, so they must not change.
const (
	ByService    Fields = 1 << 0
	ByName       Fields = 1 << 1
	ByKind       Fields = 1 << 2
	ByStatus     Fields = 1 << 3
	ByClient     Fields = 1 << 4
	ByServer     Fields = 1 << 5
	ByConnection Fields = 1 << 6
	ByOperation  Fields = 1 << 7
	ByNamespace  Fields = 1 << 8 // of the service, and of the nodes that are asked for
	ByState      Fields = 1 << 9
	// ByEnvironment gives the rare environments of a block that has more than MaxEnvironments the name
	// derived.OtherEnvironments. The counts of the others are then lower bounds. Only removed edges are folded.
	ByEnvironment Fields = 1 << 10
	ByStage       Fields = 1 << 11 // ByServer applies to operations only together with it
	ByNoParent    Fields = 1 << 12
	// ByFacts is for Facts and Revision. See also MaxRevisions.
	ByFacts Fields = 1 << 13

	// ByAll is the fields of Tempo's labels.
	ByAll        Fields = 1<<7 - 1
	byEverything Fields = 1<<14 - 1
	// ByFormat5 is the fields that blocks lack before format 5.
	ByFormat5 = ByEnvironment | ByStage | ByNoParent
)

// Only returns the key with the fields outside by cleared.
func (k Key) Only(by Fields) Key {
	out := Key{Attributes: k.Attributes, Role: k.Role}
	if by&ByService != 0 {
		out.Service = k.Service
	}
	if by&ByName != 0 {
		out.Name = k.Name
	}
	if by&ByKind != 0 {
		out.Kind = k.Kind
	}
	if by&ByStatus != 0 {
		out.Status = k.Status
	}
	if by&ByClient != 0 {
		out.Client = k.Client
	}
	if by&ByServer != 0 && (k.Stage == derived.NoStage || by&ByStage != 0) {
		out.Server = k.Server
	}
	if by&ByConnection != 0 {
		out.Connection = k.Connection
	}
	if by&ByOperation != 0 {
		out.Operation = k.Operation
	}
	out.State = k.State & by.states()
	if by&ByEnvironment != 0 {
		out.Environment = k.Environment
	}
	if by&ByStage != 0 {
		out.Stage = k.Stage
	}
	if by&ByFacts != 0 {
		out.Facts = k.Facts
		out.Revision = k.Revision
	}
	if by&ByNamespace != 0 {
		out.Namespace = k.Namespace
	} else {
		out.Client.Namespace, out.Server.Namespace = "", ""
	}
	return out
}

// states returns the properties that the fields distinguish.
func (f Fields) states() (s State) {
	if f&ByState != 0 {
		s = ^NoParent
	}
	if f&ByNoParent != 0 {
		s |= NoParent
	}
	return s
}

// Compare orders keys, field by field.
func (k *Key) Compare(o *Key) int {
	if k.Service != o.Service { // most keys differ here, and cmp.Or evaluates all its arguments
		return strings.Compare(k.Service, o.Service)
	}
	early := cmp.Or(strings.Compare(k.Namespace, o.Namespace), strings.Compare(k.Name, o.Name), strings.Compare(k.Operation, o.Operation),
		cmp.Compare(k.Kind, o.Kind), cmp.Compare(k.Status, o.Status), cmp.Compare(k.State, o.State), strings.Compare(k.Attributes, o.Attributes))
	if early != 0 {
		return early
	}
	return cmp.Or(k.Client.Compare(o.Client), k.Server.Compare(o.Server), cmp.Compare(k.Connection, o.Connection),
		cmp.Compare(k.Environment, o.Environment), cmp.Compare(k.Stage, o.Stage), cmp.Compare(k.Facts, o.Facts), cmp.Compare(k.Revision, o.Revision),
		cmp.Compare(k.Role, o.Role))
}

// Compare orders nodes by name, kind and namespace.
func (n Node) Compare(o Node) int {
	return cmp.Or(cmp.Compare(n.Name, o.Name), cmp.Compare(n.Kind, o.Kind), cmp.Compare(n.Namespace, o.Namespace))
}

// JoinAttributes encodes the values of Request.Attributes as Key.Attributes.
func JoinAttributes(values ...string) string {
	var b []byte
	for _, v := range values {
		b = append(binary.AppendUvarint(b, uint64(len(v))), v...)
	}
	return string(b)
}

// AttributeValues returns the values of Request.Attributes as strings, in the request's order. A missing
// attribute has an empty value.
func (k *Key) AttributeValues() (values []string) {
	for rest := k.Attributes; rest != ""; {
		n, size := binary.Uvarint([]byte(rest[:min(len(rest), binary.MaxVarintLen64)]))
		if size <= 0 || n > uint64(len(rest)-size) {
			break
		}
		values, rest = append(values, rest[size:size+int(n)]), rest[size+int(n):]
	}
	return values
}

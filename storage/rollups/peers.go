package rollups

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// peerNames returns a span's names for its peer, by their index in storage.PeerNames.
type peerNames func(name int) string

// first returns the first of the given names that is not empty.
func (names peerNames) first(of ...int) string {
	for _, name := range of {
		if s := names(name); s != "" {
			return s
		}
	}
	return ""
}

// userNode is the caller of services that have no other caller. The name is Tempo's.
var userNode = Node{Name: "user", Kind: User}

// peerEdge returns the edge for a span whose peer has no span. ok is false if the span does not name a
// peer.
func peerEdge(service string, kind int32, names peerNames) (k Key, ok bool) {
	own := Node{Name: service}
	switch kind {
	case kindServer: // a server span's addresses are its own, not its peer's
		k = Key{Client: Node{Name: names(storage.PeerService), Kind: External}, Server: own, Connection: VirtualNode}
		if k.Client.Name == "" {
			k.Client = userNode
		}
	case kindConsumer:
		k = Key{Client: queueOf(names), Server: own, Connection: MessagingSystem}
	case kindProducer:
		k = Key{Client: own, Server: queueOf(names), Connection: MessagingSystem}
	default:
		k.Client = own
		k.Server, k.Connection = calledBy(names)
	}
	return k, k.Client.Name != "" && k.Server.Name != ""
}

// queueOf returns the queue of a producer or consumer. Its name may be empty.
func queueOf(names peerNames) Node {
	return Node{Name: names.first(storage.QueueNames...), Kind: Queue}
}

// calledBy returns the node that a client span calls. Its name may be empty.
func calledBy(names peerNames) (Node, Connection) {
	system := strings.ToLower(names(storage.PeerSystem))
	switch {
	case names(storage.PeerDestination) != "" || slices.Contains(messagingSystems, system):
		return queueOf(names), MessagingSystem
	case slices.Contains(cacheSystems, system): // their database names are only numbers
		return Node{Name: names.first(storage.PeerService, storage.PeerAddress, storage.PeerSystem), Kind: Cache}, ToDatabase
	// As in Tempo, the address takes precedence, because databases are often named after their services.
	case names(storage.PeerDatabase) != "" || system != "" && !strings.Contains(system, "rpc") && !slices.Contains(rpcSystems, system):
		return Node{Name: names.first(storage.PeerService, storage.PeerAddress, storage.PeerDatabase, storage.PeerSystem), Kind: Database}, ToDatabase
	}
	return Node{Name: names.first(storage.PeerService, storage.PeerAddress), Kind: External}, VirtualNode
}

// Blocks record a span's system, but not which attribute named it. These lists therefore have the
// messaging, cache and RPC systems of OpenTelemetry's conventions. Any other system is taken to be a
// database, because there are many more of those.
var (
	messagingSystems = []string{"activemq", "aws.sns", "aws_sqs", "eventgrid", "eventhubs", "gcp_pubsub", "jms", "kafka", "nats", "pulsar", "rabbitmq", "rocketmq", "servicebus"}
	cacheSystems     = []string{"coherence", "geode", "hazelcast", "memcached", "redis", "valkey"}
	rpcSystems       = []string{"apache_dubbo", "apache_thrift", "aws-api", "dotnet_wcf", "dubbo", "java_rmi", "thrift", "twirp"}
)

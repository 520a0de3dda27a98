package minutes

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// peerNames returns what a span calls whom it speaks with, by place in storage.PeerNames.
type peerNames func(name int) string

// first returns the first of some names that there is.
func (names peerNames) first(of ...int) string {
	for _, name := range of {
		if s := names(name); s != "" {
			return s
		}
	}
	return ""
}

// userNode calls the services that have no other caller, under the name that Tempo has for it.
var userNode = Node{"user", User}

// peerEdge returns the edge of a span whose other end has no span; ok is false if it names none.
func peerEdge(service string, kind int32, names peerNames) (k Key, ok bool) {
	own := Node{Name: service}
	switch kind {
	case kindServer: // its addresses are its own
		k = Key{Client: Node{names(storage.PeerService), External}, Server: own, Connection: VirtualNode}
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
	return Node{names.first(storage.QueueNames...), Queue}
}

// calledBy returns whom a client calls. Its name may be empty.
func calledBy(names peerNames) (Node, Connection) {
	system := strings.ToLower(names(storage.PeerSystem))
	switch {
	case names(storage.PeerDestination) != "" || slices.Contains(messagingSystems, system):
		return queueOf(names), MessagingSystem
	case slices.Contains(cacheSystems, system): // their databases are numbers
		return Node{names.first(storage.PeerService, storage.PeerAddress, storage.PeerSystem), Cache}, ToDatabase
	// The address comes first, as in Tempo: databases are often named as their services are.
	case names(storage.PeerDatabase) != "" || system != "" && !strings.Contains(system, "rpc") && !slices.Contains(rpcSystems, system):
		return Node{names.first(storage.PeerService, storage.PeerAddress, storage.PeerDatabase, storage.PeerSystem), Database}, ToDatabase
	}
	return Node{names.first(storage.PeerService, storage.PeerAddress), External}, VirtualNode
}

// Blocks note a span's system, not which attribute named it. So the values that OpenTelemetry's
// conventions have for messaging and RPC are listed, and others are taken for databases, of which
// there are many more.
var (
	messagingSystems = []string{"activemq", "aws.sns", "aws_sqs", "eventgrid", "eventhubs", "gcp_pubsub", "jms", "kafka", "nats", "pulsar", "rabbitmq", "rocketmq", "servicebus"}
	cacheSystems     = []string{"coherence", "geode", "hazelcast", "memcached", "redis", "valkey"}
	rpcSystems       = []string{"apache_dubbo", "apache_thrift", "aws-api", "dotnet_wcf", "dubbo", "java_rmi", "thrift", "twirp"}
)

package indexer

import (
	"reflect"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage"
)

// TestPeerAttributes has the index name peers as those do who count spans.
func TestPeerAttributes(t *testing.T) {
	var got, want [len(storage.PeerAttributes)][]string
	for _, a := range peerAttributes {
		got[a.name] = append(got[a.name], a.key)
	}
	for name, keys := range storage.PeerAttributes {
		want[name] = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return key == storage.UnindexedPeer })
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the index has %q, storage.PeerAttributes %q", got, want)
	}
}

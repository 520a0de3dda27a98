package indexer

import (
	"reflect"
	"testing"

	"github.com/clewtrace/clew/storage"
)

// TestPeerAttributes checks that the index names peers in the same way as the code that counts spans.
func TestPeerAttributes(t *testing.T) {
	var got [len(storage.PeerAttributes)][]string
	for _, a := range peerAttributes {
		if a.name == newerService {
			a.name = storage.PeerService
		}
		got[a.name] = append(got[a.name], a.key)
	}
	want := storage.PeerAttributes
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the index has %q, storage.PeerAttributes %q", got, want)
	}
}

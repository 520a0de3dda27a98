package authn

import (
	"container/list"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"sync"
)

// part is a piece of a session that may not fit into its cookie: either the groups or the tokens.
type part struct {
	Groups  []string `json:"g,omitempty"`
	Refresh string   `json:"r,omitempty"`
	Token   string   `json:"t,omitempty"`
}

// Shelf keeps the parts of sessions in memory, by the hash of their content. When it is full, it drops the least
// recently used. The zero Shelf is empty. It is safe for concurrent use.
type Shelf struct {
	mu     sync.Mutex
	byHash map[string]*list.Element
	used   list.List // of *shelfItem, the most recent first
	bytes  int
}

type shelfItem struct {
	part  *part
	hash  string
	bytes int
}

// maxShelfBytes is enough for 4,000 users with 200 groups each.
const maxShelfBytes = 32 << 20

// put keeps a part, which must not be changed any more, and returns its hash.
func (s *Shelf) put(p *part) string {
	data, _ := json.Marshal(p) // strings always encode
	hash := shortHash(data)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.byHash[hash]; e != nil {
		s.used.MoveToFront(e)
		return hash
	}
	if s.byHash == nil {
		s.byHash = map[string]*list.Element{}
	}
	s.byHash[hash] = s.used.PushFront(&shelfItem{p, hash, len(data)})
	s.bytes += len(data)
	for s.bytes > maxShelfBytes {
		oldest := s.used.Remove(s.used.Back()).(*shelfItem)
		delete(s.byHash, oldest.hash)
		s.bytes -= oldest.bytes
	}
	return hash
}

// get returns the part of a hash, or nil.
func (s *Shelf) get(hash string) *part {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.byHash[hash]
	if e == nil {
		return nil
	}
	s.used.MoveToFront(e)
	return e.Value.(*shelfItem).part
}

func shortHash(data []byte) string {
	sum := sha256.Sum256(data)
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// hashOf returns a hash of some texts that differs if their boundaries do.
func hashOf(texts ...string) string {
	data, _ := json.Marshal(texts) // strings always encode
	return shortHash(data)
}

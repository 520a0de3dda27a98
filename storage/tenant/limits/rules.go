package limits

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/setting"
)

// Scope is what an attribute belongs to.
type Scope uint8

// Scopes.
const (
	Span Scope = iota
	Resource
	Event
	Link
	Instrumentation
	scopes
)

// scopeNames are those of TraceQL.
var scopeNames = [scopes]string{"span", "resource", "event", "link", "instrumentation"}

// Action is what the distributor does with an attribute.
type Action uint8

// Actions.
const (
	Keep Action = iota
	Drop
	Hash
)

// Rules are a tenant's limits on individual spans and attributes.
type Rules struct {
	// MaxBytes is the maximum length of a string or bytes value. 0 means unlimited.
	MaxBytes int
	// MaxAge and MaxAhead bound the times of spans; 0: they do not.
	MaxAge, MaxAhead time.Duration

	drop, hash [scopes]patterns
	keep       [scopes][]patterns // an attribute must pass each allowlist
	key        []byte
}

type patterns []pattern

// pattern is a key or a key prefix.
type pattern struct {
	text   string
	prefix bool
}

// patternOf reads a key, or a prefix with a trailing *.
func patternOf(text string) (p pattern) {
	p.text, p.prefix = strings.CutSuffix(text, "*")
	return p
}

func (list patterns) match(key []byte) bool {
	for i := range list {
		p := &list[i]
		if len(key) >= len(p.text) && string(key[:len(p.text)]) == p.text && (p.prefix || len(key) == len(p.text)) {
			return true
		}
	}
	return false
}

// matchFold is match without regard to case. A secret is one in any spelling, and senders differ in that of headers.
func (list patterns) matchFold(key []byte) bool {
	for i := range list {
		p := &list[i]
		if len(key) >= len(p.text) && (p.prefix || len(key) == len(p.text)) && strings.EqualFold(string(key[:len(p.text)]), p.text) {
			return true
		}
	}
	return false
}

var errHashKey = errors.New("needs a secret: set limits.hash_key to a long random string, the same for all distributors")

// newRules compiles the rules in l, with the allowlists of all layers. It returns nil if there are none. A Violation
// names the invalid key.
func newRules(l *Ingest, allowlists []allowlist, key setting.Secret) (*Rules, *setting.Violation) {
	if bad := l.checkNames(); bad != nil {
		return nil, bad
	}
	if len(l.HashAttributes) > 0 && key == "" {
		return nil, &setting.Violation{Key: "ingest.hash_attributes", Problem: errHashKey.Error()}
	}
	if l.MaxAttributeBytes == 0 && l.MaxSpanAge == 0 && l.MaxSpanAhead == 0 && !l.hasLists() {
		return nil, nil
	}
	r := &Rules{MaxBytes: int(l.MaxAttributeBytes), MaxAge: l.MaxSpanAge, MaxAhead: l.MaxSpanAhead,
		drop: byScope(l.DropAttributes), hash: byScope(l.HashAttributes), key: []byte(key)}
	for _, a := range allowlists {
		for s, kept := range a.keep {
			if len(kept) > 0 {
				r.keep[s] = append(r.keep[s], slices.Concat(kept, a.hash[s]))
			}
		}
	}
	return r, nil
}

// byScope returns the patterns of the valid entries in a list.
func byScope(entries []string) (out [scopes]patterns) {
	for _, entry := range entries {
		n, err := parseName(entry)
		for s, scope := range scopeNames {
			if err == nil && (n.scope == "" || n.scope == scope) {
				out[s] = append(out[s], n.pattern)
			}
		}
	}
	return out
}

// Of returns the action for an attribute. Drop takes precedence over all other rules.
func (r *Rules) Of(s Scope, key []byte) Action {
	for _, allowed := range r.keep[s] {
		if !allowed.match(key) && (s != Resource || string(key) != "service.name") {
			return Drop
		}
	}
	return r.named(s, key)
}

// named is Of without the allowlists.
func (r *Rules) named(s Scope, key []byte) Action {
	switch {
	case r.drop[s].matchFold(key):
		return Drop
	case r.hash[s].matchFold(key):
		return Hash
	}
	return Keep
}

// maxOuterBytes is how much of the keys around a member of a map a name can have.
const maxOuterBytes = 256

// OfMember returns the action for a member of a map in an attribute's value. path has the keys from the attribute's to
// the member's, joined by dots, and the member's begins at own. A name matches that key, alone or with some of those
// before it. Allowlists concern only whole attributes.
func (r *Rules) OfMember(s Scope, path []byte, own int) (action Action) {
	for start := own; start >= max(0, own-maxOuterBytes) && action != Drop; start-- {
		if start == 0 || path[start-1] == '.' {
			action = cmp.Or(r.named(s, path[start:]), action)
		}
	}
	return action
}

// NamesMembers reports whether OfMember can return another action than Keep.
func (r *Rules) NamesMembers(s Scope) bool { return len(r.drop[s])+len(r.hash[s]) > 0 }

// Names reports whether there are rules for attributes of a scope by their names; for spans,
// those of their events and links are included.
func (r *Rules) Names(s Scope) bool {
	if s == Span && (r.Names(Event) || r.Names(Link)) {
		return true
	}
	return len(r.drop[s])+len(r.hash[s])+len(r.keep[s]) > 0
}

// HashSize is the length of a hash.
const HashSize = 32

// Hash appends the hexadecimal HMAC of a value. The secret key prevents guessing values by brute force.
func (r *Rules) Hash(dst, value []byte) []byte {
	h := hmac.New(sha256.New, r.key)
	h.Write(value)
	return hex.AppendEncode(dst, h.Sum(nil)[:HashSize/2])
}

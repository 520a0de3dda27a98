// Package redaction removes attributes from stored spans, for `clew delete --attribute`. (Package redact
// hides other namespaces from a user, and changes nothing that is stored.)
//
// A Rule names an attribute and selects spans. It has the same effect in each form that spans have:
//
//	OTLP bytes          List.Strip   lookups, the archive
//	batches of columns  Rule.RowsOf  all other queries, until the block is rewritten: see redact.Attributes
//	pages of a merge    Rule.Rows    package merge, which rewrites the block
//	identities          Identities   the search for duplicates
//
// Spans are compared without the attribute. A duplicate that arrives after its original was rewritten is
// therefore still a duplicate.
package redaction

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/clewtrace/clew/storage"
)

// Attribute is an attribute key in one scope, or in all scopes.
type Attribute struct {
	// Scope is OfSpan, OfResource, OfScope, OfEvent, OfLink or AnyScope.
	Scope storage.FieldOf
	Key   string
}

// AnyScope stands for all scopes.
const AnyScope storage.FieldOf = 0

// MaxKeyBytes limits the key of an attribute, which the manifest stores.
const MaxKeyBytes = 1024

// scopes has the prefixes that TraceQL uses.
var scopes = []struct {
	of           storage.FieldOf
	prefix, noun string
}{
	{storage.OfSpan, "span.", "spans"},
	{storage.OfResource, "resource.", "resources"},
	{storage.OfEvent, "event.", "events"},
	{storage.OfLink, "link.", "links"},
	{storage.OfScope, "instrumentation.", "instrumentation scopes"},
	{AnyScope, ".", "spans, resources, events, links and instrumentation scopes"},
}

// ParseAttribute reads an attribute as TraceQL writes it: span.KEY, resource.KEY, event.KEY, link.KEY,
// instrumentation.KEY, or .KEY for all scopes. The dot may be left out if the key begins with no scope. The
// key may be in double quotes.
func ParseAttribute(text string) (a Attribute, err error) {
	a.Key = strings.TrimSpace(text)
	for _, s := range scopes {
		if key, ok := strings.CutPrefix(a.Key, s.prefix); ok {
			a = Attribute{s.of, key}
			break
		}
	}
	if strings.HasPrefix(a.Key, `"`) {
		if a.Key, err = strconv.Unquote(a.Key); err != nil {
			err = errors.New(`the quotes are not closed, or an escape is invalid: write span."my key"`)
		}
	} else if strings.ContainsAny(a.Key, needQuotes) {
		err = errors.New(`name one key, without a value or wildcards; if these characters are part of the key, quote it: span."my key"`)
	} else if scope, _, ok := strings.Cut(a.Key, ":"); ok && a.Scope == AnyScope && isIntrinsicScope(scope) {
		err = errors.New("this is a built-in field, and only attributes can be redacted: delete the traces instead")
	}
	if err == nil {
		err = a.check()
	}
	if err != nil {
		shown, _, _ := strings.Cut(text, "=") // a value may be the secret, and errors are logged
		return Attribute{}, fmt.Errorf("attribute %.100q: %w", shown, err)
	}
	return a, nil
}

// needQuotes has the characters that suggest a list, a pattern or a condition. Taking such a text for a key
// would report success and remove nothing.
const needQuotes = " \t\r\n,;*={}\"'"

func isIntrinsicScope(s string) bool {
	return s == "span" || s == "trace" || s == "event" || s == "link" || s == "instrumentation"
}

func (a Attribute) check() error {
	switch {
	case a.Key == "":
		return errors.New("the key is empty: write KEY, or span.KEY, resource.KEY, event.KEY or link.KEY")
	case len(a.Key) > MaxKeyBytes:
		return fmt.Errorf("the key has more than %d bytes", MaxKeyBytes)
	case a.Is(storage.Field{Of: storage.OfResource, Key: "service.name"}):
		return errors.New("the service name of a resource cannot be redacted, because spans are indexed by it: delete the traces instead")
	}
	return nil
}

// String returns the canonical text, which ParseAttribute reads. Tombstones and receipts store it.
func (a Attribute) String() string {
	key := a.Key
	if strings.ContainsAny(key, needQuotes+":") || !utf8.ValidString(key) || strings.ContainsFunc(key, func(r rune) bool { return !strconv.IsPrint(r) }) {
		key = strconv.Quote(key)
	}
	prefix, _ := a.names()
	return prefix + key
}

// Describe returns a text such as `the attribute "name" of events`, which shows how the scope was understood.
func (a Attribute) Describe() string {
	_, noun := a.names()
	return fmt.Sprintf("the attribute %q of %s", a.Key, noun)
}

func (a Attribute) names() (prefix, noun string) {
	for _, s := range scopes {
		if s.of == a.Scope {
			return s.prefix, s.noun
		}
	}
	return "", ""
}

// In reports whether the attribute is removed from a scope.
func (a Attribute) In(of storage.FieldOf) bool {
	switch of {
	case storage.OfSpan, storage.OfResource, storage.OfScope, storage.OfEvent, storage.OfLink:
		return a.Scope == AnyScope || a.Scope == of
	}
	return false
}

// Is reports whether a field is the attribute.
func (a Attribute) Is(f storage.Field) bool { return a.Key == f.Key && a.In(f.Of) }

package limits

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/attrname"
)

// This file reads the lists of attributes, and adds up those of the layers: no layer stores what an earlier one hides.

// list is one of the lists of attributes.
type list struct {
	key     string
	entries []string
}

func (i *Ingest) lists() []list {
	return []list{
		{"ingest.drop_attributes", i.DropAttributes}, {"ingest.hash_attributes", i.HashAttributes}, {"ingest.keep_attributes", i.KeepAttributes},
	}
}

func (i *Ingest) hasLists() bool {
	return len(i.DropAttributes)+len(i.HashAttributes)+len(i.KeepAttributes) > 0
}

// checkNames refuses the first entry that would not do what it says.
func (i *Ingest) checkNames() *setting.Violation {
	for _, l := range i.lists() {
		for _, entry := range l.entries {
			if _, err := parseName(entry); err != nil {
				return &setting.Violation{Key: l.key, Problem: err.Error()}
			}
		}
	}
	return nil
}

const nameAdvice = `want span.KEY, resource.KEY, event.KEY, link.KEY or instrumentation.KEY, or .KEY for all of them, ` +
	`one in each item; a trailing * matches the rest of the key`

// scopedPattern is an entry of a list.
type scopedPattern struct {
	scope string // empty for all
	pattern
}

func parseName(entry string) (scopedPattern, error) {
	scope, key, err := attrname.Parse(entry)
	p := patternOf(key)
	if err == nil && strings.Contains(p.text, "*") {
		err = errors.New("has a * before its end")
	}
	if err != nil {
		shown, _, _ := strings.Cut(entry, "=") // a value may be the secret
		return scopedPattern{}, fmt.Errorf("%.80q: %w; %s", shown, err, nameAdvice)
	}
	return scopedPattern{scope, p}, nil
}

// quoteRefusedNames gives stored entries that are no valid names the meaning that they were stored with, in which all
// after the first dot is the key. It describes each of them.
func (i *Ingest) quoteRefusedNames() (misread []error) {
	for _, l := range i.lists() {
		for n, entry := range l.entries {
			_, err := parseName(entry)
			if err == nil {
				continue
			}
			scope, key, _ := strings.Cut(entry, ".")
			quoted := attrname.Format(scope, key)
			if _, stillRefused := parseName(quoted); stillRefused == nil {
				l.entries[n] = quoted
				misread = append(misread, fmt.Errorf("%s: %w", l.key, err))
			}
		}
	}
	return misread
}

// dropHashed drops what cannot be hashed, for a process that finds stored overrides and lacks the secret.
func (l *Limits) dropHashed() {
	if len(l.Ingest.HashAttributes) == 0 {
		return
	}
	l.Ingest.DropAttributes = union(l.Ingest.DropAttributes, l.Ingest.HashAttributes)
	l.Ingest.HashAttributes = nil
	l.misread = append(l.misread, fmt.Errorf("ingest.hash_attributes: %w. Until then, a server drops these attributes", errHashKey))
}

// addLists adds the lists of the earlier layers to those that a layer has just set.
func (l *Limits) addLists(earlier *Ingest) {
	own := &l.Ingest
	own.DropAttributes = union(earlier.DropAttributes, own.DropAttributes)
	own.HashAttributes = union(earlier.HashAttributes, own.HashAttributes)
	if len(own.KeepAttributes) == 0 {
		own.KeepAttributes = earlier.KeepAttributes
		return
	}
	l.allowlists = append(l.allowlists, allowlist{byScope(own.KeepAttributes), byScope(own.HashAttributes), asksForRecords(own.KeepAttributes)})
}

// allowlist is the keep_attributes of one layer. What that layer or an earlier one hashes passes too.
type allowlist struct {
	keep, hash     [scopes]patterns
	asksForRecords bool
}

func union(earlier, added []string) []string {
	all := slices.Clip(earlier)
	for _, entry := range added {
		if !slices.Contains(earlier, entry) {
			all = append(all, entry)
		}
	}
	return all
}

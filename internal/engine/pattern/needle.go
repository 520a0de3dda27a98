package pattern

import (
	"regexp/syntax"
	"strings"
)

// gram is the number of adjacent bytes that a Needle tests at a time.
const gram = 3

// Needle finds the places where a Pattern may match in the bytes of many strings, such as a dictionary. It looks for
// a few runs of one length, one of which every match contains. Any such run covers one of the grams that begin at every
// stride-th byte, so the other bytes are read only around a gram that occurs in a run.
//
// It implements storage.Needle, and is safe for concurrent use.
type Needle struct {
	// masks has, for each byte, a bit for each position of each run that accepts it.
	masks [256]uint64
	// grams are masks for the bytes of a gram, shifted so that the bits of adjacent positions coincide.
	grams       [gram][256]uint64
	first, last uint64 // the bits of the first and the last position of each run
	length      int    // of each run
	stride      int
	// odd marks the bytes of characters that take one position but several bytes, as the Kelvin sign does in (?i)k.
	// They count as a possible match.
	odd [256]bool
	// short is set if there is only one string, and it is too short to skip bytes.
	short string
}

// shortLength is the length up to which strings.Index is faster than testing grams.
const shortLength = 3

// NeedleOf returns a Needle for a string, or nil if nearly any text would pass.
func NeedleOf(text string) *Needle {
	return newNeedle(requiredRuns(&syntax.Regexp{Op: syntax.OpLiteral, Rune: []rune(text)}))
}

func newNeedle(required runs) *Needle {
	if required.rarity() < minRarity {
		return nil
	}
	n := &Needle{length: required.length()}
	for k, r := range required {
		n.first |= 1 << (k * n.length)
		for i, p := range r[len(r)-n.length:] {
			n.accept(p, k*n.length+i)
		}
	}
	n.last = n.first << (n.length - 1)
	if len(required) == 1 && n.length <= shortLength {
		n.short = required[0].text()
	}
	tested := min(gram, n.length, max(2, n.length/2)) // a longer gram passes less often, but leaves a shorter stride
	n.stride = n.length - tested + 1
	for i := range n.grams {
		for b, mask := range &n.masks {
			n.grams[i][b] = mask << (gram - 1 - i)
			if i >= tested || n.odd[b] {
				n.grams[i][b] = ^uint64(0)
			}
		}
	}
	return n
}

func (n *Needle) accept(p *position, bit int) {
	for _, b := range p.bytes {
		n.masks[b] |= 1 << bit
	}
	for _, b := range p.odd {
		n.odd[b] = true
	}
}

// Index implements storage.Needle.
func (n *Needle) Index(text string) int {
	if n.short != "" {
		return strings.Index(text, n.short)
	}
	if len(text) < n.length {
		return -1
	}
	for at := n.stride - 1; at < len(text); at += n.stride {
		at = n.nextGram(text, at)
		if found := n.around(text, at); found >= 0 {
			return found
		}
	}
	return -1
}

// nextGram skips the grams that are in no run. It stops at one that the end of the text cuts, too.
func (n *Needle) nextGram(text string, at int) int {
	stride := n.stride
	for ; at < len(text)-gram; at += stride {
		g := text[at : at+gram]
		if n.grams[0][g[0]]&n.grams[1][g[1]]&n.grams[2][g[2]] != 0 {
			break
		}
	}
	return at
}

// around returns the last byte of a run that begins within the stride up to at, or an odd byte that such a run may
// have. It returns -1 if there is neither.
func (n *Needle) around(text string, at int) int {
	var begun uint64 // the positions up to which a run matches
	for i := at - n.stride + 1; i < len(text); i++ {
		begun <<= 1
		if i <= at {
			begun |= n.first
		} else if begun == 0 {
			break
		}
		begun &= n.masks[text[i]]
		if begun&n.last != 0 || n.odd[text[i]] {
			return i
		}
	}
	return -1
}

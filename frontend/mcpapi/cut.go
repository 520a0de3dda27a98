package mcpapi

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// minMembers is more than the fields of any object of the API, so only maps such as attributes lose members.
	minMembers = 64
	// maxLosses limits the lists that an answer names as shortened, and maxLossName the characters of each name.
	maxLosses   = 10
	maxLossName = 40
)

// cut says how much of an answer to write.
type cut struct {
	entries int      // of each list
	text    int      // characters of each string
	details []string // members to leave out
	whole   []string // lists to which entries does not apply
}

// cutter writes JSON within a cut, and counts what it leaves out.
type cutter struct {
	cut
	out     []byte
	most    int // bytes after which writing is futile
	lists   map[string]tally
	dropped map[string]bool
	texts   int
}

// tally counts the entries of all lists of one name.
type tally struct{ lost, all int }

// apply returns the JSON of v, and phrases for what it lacks. JSON of more than most bytes may be broken off.
func (c cut) apply(v *value, most int) (text string, losses []string) {
	w := &cutter{cut: c, most: most, lists: map[string]tally{}, dropped: map[string]bool{}}
	w.write(v)
	names := slices.Sorted(maps.Keys(w.lists))
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(w.lists[b].lost, w.lists[a].lost) })
	for i, name := range names {
		n := w.lists[name]
		if n.lost == 0 {
			break
		}
		if i == maxLosses {
			losses = append(losses, "entries of other lists")
			break
		}
		losses = append(losses, fmt.Sprintf("%d of %d %s", n.lost, n.all, head(cmp.Or(name, "entries"), maxLossName)))
	}
	if len(w.dropped) > 0 {
		losses = append(losses, "the fields "+strings.Join(slices.Sorted(maps.Keys(w.dropped)), ", "))
	}
	if w.texts > 0 {
		losses = append(losses, fmt.Sprintf("the ends of the texts that have more than %d characters", c.text))
	}
	return string(w.out), losses
}

func (w *cutter) write(v *value) {
	text, isText := v.token.(string)
	digits, isNumber := v.token.(json.Number)
	switch {
	case isText:
		w.writeText(text)
	case isNumber:
		w.out = append(w.out, digits...)
	case v.token == openObject:
		w.writeItems(v, max(w.entries, minMembers), "{}")
	case v.token == openList && slices.Contains(w.whole, v.name):
		w.writeItems(v, len(v.items), "[]")
	case v.token == openList:
		w.writeItems(v, w.entries, "[]")
	default:
		w.out = append(w.out, encode(v.token)...)
	}
}

func (w *cutter) writeText(text string) {
	kept := head(text, w.text)
	if len(kept) < len(text) {
		w.texts++
		kept += "…"
	}
	w.out, _ = jsontext.AppendQuote(w.out, kept) // decoded text is valid UTF-8
}

func (w *cutter) writeItems(v *value, most int, brackets string) {
	kept := v.items[:min(len(v.items), most)]
	before := w.lists[v.name]
	w.lists[v.name] = tally{before.lost + len(v.items) - len(kept), before.all + len(v.items)}
	w.out = append(w.out, brackets[0])
	comma := ""
	for _, item := range kept {
		if len(w.out) > w.most {
			return
		}
		if slices.Contains(w.details, item.name) {
			w.dropped[item.name] = true
			continue
		}
		w.out = append(w.out, comma...)
		comma = ","
		if v.token == openObject {
			w.writeText(item.name)
			w.out = append(w.out, ':')
		}
		w.write(item)
	}
	w.out = append(w.out, brackets[1])
}

// head returns the first n characters of a text.
func head(text string, n int) string {
	if len(text) <= n {
		return text
	}
	for i := range text {
		if n <= 0 {
			return text[:i]
		}
		n--
	}
	return text
}

func length(text string) int { return utf8.RuneCountInString(text) }

// cutText shortens any text to most characters.
func cutText(text string, most int) string {
	if length(text) <= most {
		return text
	}
	note := fmt.Sprintf("…\nThe rest of %d characters is left out. To get it, raise max_chars.", length(text))
	return head(text, most-length(note)) + note
}

package columns

import (
	"encoding/json"
	"math"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// ListText formats a list as JSON, as clients see it. ok is false if the list contains a map, whose
// keys storage.Value lacks, or a number that JSON cannot represent.
func ListText(v *storage.Value) (text string, ok bool) {
	plain, ok := plainOf(v)
	if !ok {
		return "", false
	}
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(plain)
	return strings.TrimSuffix(b.String(), "\n"), err == nil
}

// plainOf converts a value for encoding/json.
func plainOf(v *storage.Value) (plain any, ok bool) {
	switch v.Type {
	case storage.Text:
		return v.Text, true
	case storage.Bool:
		return v.Num != 0, true
	case storage.Int:
		return int64(v.Num), true
	case storage.Double:
		return math.Float64frombits(v.Num), true
	case storage.Bytes:
		return []byte(v.Text), true
	case storage.List:
		list := make([]any, len(v.List))
		for i := range v.List {
			if list[i], ok = plainOf(&v.List[i]); !ok {
				return nil, false
			}
		}
		return list, true
	}
	return nil, v.Type == storage.None
}

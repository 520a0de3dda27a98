package otlpwire

import (
	"strconv"

	"github.com/clewtrace/clew/storage/trace"
)

// Usage calls yield for each ResourceSpans in a request that Split accepted. It passes the value of the
// resource attribute key as text (empty if missing), the size in bytes and the number of spans.
func Usage(req []byte, key string, yield func(value string, bytes, spans int)) {
	for i := 0; i < len(req); {
		rs, next, err := message(req, i, 1, "")
		if err != nil {
			return
		}
		if rs != nil {
			value := ""
			trace.EachAttribute(rs, 1, 1, func(k, v []byte) bool {
				if string(k) == key {
					value = textOf(v)
				}
				return string(k) != key
			})
			yield(value, next-i, countSpans(rs))
		}
		i = next
	}
}

func countSpans(rs []byte) (n int) {
	for j := 0; j < len(rs); {
		ss, next, err := message(rs, j, 2, "")
		if err != nil {
			return n
		}
		for k := 0; k < len(ss); {
			span, behind, err := message(ss, k, 2, "")
			if err != nil {
				return n
			}
			if span != nil {
				n++
			}
			k = behind
		}
		j = next
	}
	return n
}

// textOf formats a string, boolean or integer AnyValue. It returns "" for other types.
func textOf(v []byte) string {
	if len(v) == 0 {
		return ""
	}
	switch f, next := trace.NextField(v, 0); {
	case next < 0:
	case f.Num == 1 && f.Wire == 2:
		return string(f.Data)
	case f.Num == 2 && f.Wire == 0:
		return strconv.FormatBool(f.Val != 0)
	case f.Num == 3 && f.Wire == 0:
		return strconv.FormatInt(int64(f.Val), 10)
	}
	return ""
}

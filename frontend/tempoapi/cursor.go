package tempoapi

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"net/url"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// cursor is the position after a page of results, with a hash of the query. It is encoded as its numeric
// fields in order. K is traceql.Key or traceql.SeriesKey.
type cursor[K any] struct {
	QueryHash  uint64 // covers everything except the time range
	Start, End uint64
	Key        K
}

// encodeCursor returns the parameter next for the following page, or "" if there is none.
func encodeCursor[K any](k *K, asked, start, end uint64) string {
	if k == nil {
		return ""
	}
	b, err := binary.Append(nil, binary.BigEndian, cursor[K]{asked, start, end, *k})
	if err != nil {
		panic(err) // K has a field without a fixed size
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// decodeCursor parses the parameter next, and returns nil if it is absent. It also restores the time range
// of the first page, because "the last hour" changes with every request.
func decodeCursor[K any](v url.Values, asked uint64, start, end *uint64) (*K, error) {
	s := v.Get("next")
	if s == "" {
		return nil, nil
	}
	var c cursor[K]
	b, err := base64.RawURLEncoding.DecodeString(s)
	if err != nil || len(b) != binary.Size(c) {
		return nil, frontend.BadParam("next", "%.100q: want the value of next from the previous response", s)
	}
	if _, err := binary.Decode(b, binary.BigEndian, &c); err != nil {
		return nil, frontend.BadParam("next", "%.100q: %s", s, err)
	}
	if c.QueryHash != asked {
		return nil, frontend.BadParam("next", "%.100q: belongs to another query, or to another tenant", s)
	}
	*start, *end = c.Start, c.End
	return &c.Key, nil
}

// queryHash hashes everything that must stay the same between pages. step is 0 except for range queries.
func queryHash(who tenant.ID, q *traceql.Query, instant bool, step uint64) uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%s %t %d %s", who, instant, step, q)
	return h.Sum64()
}

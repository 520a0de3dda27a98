package querygrpc_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// readers is a querier that reports which user is asking.
type readers struct{ querygrpc.Querier }

func (readers) Services(ctx context.Context, _ tenant.ID) ([]string, storage.Completeness, error) {
	if r := redact.FromContext(ctx); r != nil {
		return []string{"limited to " + r.String()}, storage.Completeness{}, nil
	}
	return []string{"all"}, storage.Completeness{}, nil
}

// careless sends the queries of namespace-restricted users to the unrestricted service.
type careless struct{ *grpc.ClientConn }

func (c careless) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return c.ClientConn.NewStream(ctx, d, strings.Replace(method, "LimitedQuerier", "Querier", 1), opts...)
}

// TestLimitedReader checks that a query either arrives with its namespace restrictions or is not answered.
func TestLimitedReader(t *testing.T) {
	conn, _ := querygrpctest.Serve(t, readers{})
	for _, c := range []struct {
		conn   grpc.ClientConnInterface
		reader *redact.Reader
		want   string // empty: no answer
	}{
		{conn, nil, "all"}, {conn, redact.Parse("b,a"), "limited to a,b"}, {conn, redact.Parse(""), "limited to "},
		{careless{conn}, redact.Parse("a"), ""},
	} {
		ctx := t.Context()
		if c.reader != nil {
			ctx = redact.NewContext(ctx, c.reader)
		}
		got, _, err := querygrpc.NewClient("q", c.conn, 1<<20).Services(ctx, "t")
		var gone *querygrpc.Unavailable
		if c.want == "" && !errors.As(err, &gone) || c.want != "" && (err != nil || got[0] != c.want) {
			t.Errorf("%T, %v: %q, %v, want %q", c.conn, c.reader, got, err, c.want)
		}
	}
}

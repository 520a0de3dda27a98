package redact

import (
	"context"
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"github.com/clewtrace/clew/storage"
)

// remoteBatch is a batch in another process. That process redacts the batch before it evaluates anything.
type remoteBatch struct {
	*batch
	remote storage.Evaluator
}

// What is the request type of a redacted evaluation. See limited.
const What = "redacted"

// limited wraps a request of package engine with the reader's namespaces. A process that does not support
// redaction sees an unknown What and declines to evaluate the request. The caller then fetches the columns
// instead.
type limited struct {
	What       string
	Namespaces string
	Ask        []byte
}

// Evaluate implements storage.Evaluator.
func (f *remoteBatch) Evaluate(ctx context.Context, ask []byte, with ...storage.Batch) ([]byte, error) {
	b, err := cbor.Marshal(limited{What, f.reader.String(), ask})
	if err != nil {
		return nil, err
	}
	others := make([]storage.Batch, len(with))
	for i, o := range with {
		others[i] = o.(*remoteBatch).remote
	}
	return f.remote.Evaluate(ctx, b, others...)
}

// Open unwraps a request of type What. It returns the batches, redacted for the requesting user, and the
// inner request.
func Open(batches []storage.Batch, request []byte) ([]storage.Batch, []byte, error) {
	var l limited
	if err := cbor.Unmarshal(request, &l); err != nil {
		return nil, nil, fmt.Errorf("request of a namespace-restricted user: %w", err)
	}
	return Parse(l.Namespaces).Batches(batches), l.Ask, nil
}

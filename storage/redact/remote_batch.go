package redact

import (
	"context"
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"github.com/clewtrace/clew/storage"
)

// remoteBatch is a batch in another process, which redacts it there before it evaluates anything.
type remoteBatch struct {
	*batch
	remote storage.Evaluator
}

// What a request to another process says that it is, see limited.
const What = "redacted"

// limited is a request around one that engine understands. A process that does not
// know it has an unknown What: it evaluates nothing, and columns come instead.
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

// Open returns what a request that is What asks about some batches, and these as the one
// who asks sees them.
func Open(batches []storage.Batch, request []byte) ([]storage.Batch, []byte, error) {
	var l limited
	if err := cbor.Unmarshal(request, &l); err != nil {
		return nil, nil, fmt.Errorf("request of a limited reader: %w", err)
	}
	return Parse(l.Namespaces).Batches(batches), l.Ask, nil
}

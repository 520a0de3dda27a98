package distributor

import (
	"io"

	"github.com/clewtrace/clew/internal/cluster/rpc"
)

// bufferPool pools the buffers for gRPC frames, whole requests and compressed payloads.
type bufferPool struct{ *rpc.Buffers }

// readAll reads r into a pooled buffer, until EOF or until it has limit+1 bytes. hint is the expected
// length. After an error it returns no buffer.
func (p *bufferPool) readAll(r io.Reader, hint, limit int) (*[]byte, error) {
	b := p.Get(max(min(hint, limit)+1, rpc.MinBuffer)) // one extra byte to detect EOF
	n := 0
	for {
		full := (*b)[:min(cap(*b), limit+1)]
		if n == len(full) {
			if n > limit {
				*b = full
				return b, nil
			}
			larger := p.Get(2 * n)
			copy(*larger, full)
			p.Put(b)
			b = larger
			continue
		}
		k, err := r.Read(full[n:])
		n += k
		if err == io.EOF {
			*b = full[:n]
			return b, nil
		}
		if err != nil {
			p.Put(b)
			return nil, err
		}
	}
}

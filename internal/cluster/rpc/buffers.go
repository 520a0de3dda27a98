package rpc

import (
	"math/bits"
	"sync"

	"google.golang.org/grpc/mem"
)

// Buffer sizes are powers of two, starting at MinBuffer.
const (
	minBufferBits = 11 // gRPC does not return buffers of 1 KiB or less to the pool
	MinBuffer     = 1 << minBufferBits
)

// Buffers is a pool of buffers for gRPC frames, whole messages and the parts of messages. Buffers are not
// cleared, so a caller must write a buffer before reading it.
//
// A returned buffer is dropped after two garbage collections without use, so the pool holds no more than
// was recently in use at one time. Buffers above the size limit are not pooled.
type Buffers struct {
	classes []sync.Pool // of *[]byte with a capacity of MinBuffer<<index
}

var _ mem.BufferPool = (*Buffers)(nil)

// NewBuffers returns a pool for buffers of up to limit bytes, rounded up to a power of two.
func NewBuffers(limit int) *Buffers {
	return &Buffers{classes: make([]sync.Pool, class(limit)+1)}
}

// class returns the smallest size class that holds n bytes.
func class(n int) int {
	if n <= MinBuffer {
		return 0
	}
	return bits.Len(uint(n-1)) - minBufferBits
}

// Get implements mem.BufferPool.
func (p *Buffers) Get(n int) *[]byte {
	c := class(n)
	if c >= len(p.classes) {
		b := make([]byte, n)
		return &b
	}
	if b, ok := p.classes[c].Get().(*[]byte); ok {
		*b = (*b)[:n]
		return b
	}
	b := make([]byte, n, MinBuffer<<c)
	return &b
}

// Put implements mem.BufferPool. The buffer must not be used afterwards.
func (p *Buffers) Put(b *[]byte) {
	n := cap(*b)
	if n < MinBuffer || n&(n-1) != 0 {
		return
	}
	if c := class(n); c < len(p.classes) {
		p.classes[c].Put(b)
	}
}

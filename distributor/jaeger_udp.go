package distributor

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"

	"github.com/clewtrace/clew/distributor/formats"
	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

const (
	// maxPacket exceeds the largest possible UDP payload.
	maxPacket = 64 << 10
	// maxWaiting limits the total bytes of packets that wait to be pushed.
	maxWaiting = 16 << 20
	// packetPushers is the number of concurrent pushes. Each push batches the waiting packets, up to
	// maxBatch bytes of OTLP.
	packetPushers = 4
	maxBatch      = 1 << 20
	// socketBuffer is the requested size of the kernel's receive buffer.
	socketBuffer = 4 << 20
)

// UDPReceiver receives packets from Jaeger clients. UDP has no responses, so packets that cannot be stored
// are dropped and counted.
type UDPReceiver struct {
	d         *Distributor
	conn      *net.UDPConn
	receiver  string
	translate formats.Translator
	tenant    tenant.ID

	mu      sync.Mutex // guards waiting, bytes, closed
	arrived sync.Cond
	waiting [][]byte
	bytes   int
	closed  bool
}

// NewJaegerCompactUDP returns a receiver for Jaeger's compact protocol. All spans go to one tenant,
// because packets name no tenant.
func (d *Distributor) NewJaegerCompactUDP(conn *net.UDPConn, to tenant.ID) *UDPReceiver {
	return d.newUDPReceiver(conn, "jaeger_compact", formats.JaegerCompact, to)
}

// NewJaegerBinaryUDP is like NewJaegerCompactUDP, for Jaeger's binary protocol.
func (d *Distributor) NewJaegerBinaryUDP(conn *net.UDPConn, to tenant.ID) *UDPReceiver {
	return d.newUDPReceiver(conn, "jaeger_binary", formats.JaegerBinary, to)
}

func (d *Distributor) newUDPReceiver(conn *net.UDPConn, receiver string, t formats.Translator, to tenant.ID) *UDPReceiver {
	p := &UDPReceiver{d: d, conn: conn, receiver: receiver, translate: t, tenant: to}
	p.arrived.L = &p.mu
	return p
}

// Serve receives packets until the socket is closed, and returns when all of them have been pushed.
func (p *UDPReceiver) Serve() error {
	var pushers sync.WaitGroup
	for range packetPushers {
		pushers.Go(func() {
			for batch := p.next(); batch != nil; batch = p.next() {
				p.pushBatch(batch)
			}
		})
	}
	_ = p.conn.SetReadBuffer(socketBuffer) // the system may grant less
	buf := make([]byte, maxPacket)
	var err error
	for {
		var n int
		if n, err = p.conn.Read(buf); err != nil {
			break
		}
		p.enqueue(buf[:n])
	}
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.arrived.Broadcast()
	pushers.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

func (p *UDPReceiver) enqueue(packet []byte) {
	p.mu.Lock()
	full := p.bytes+len(packet) > maxWaiting
	if !full {
		p.waiting = append(p.waiting, append([]byte(nil), packet...))
		p.bytes += len(packet)
	}
	p.mu.Unlock()
	if full {
		p.drop(reasons.PacketQueueFull, 1, "packets arrive faster than they can be stored")
		return
	}
	p.arrived.Signal()
}

// next waits for packets and returns a batch. It returns nil when no more packets will arrive.
func (p *UDPReceiver) next() [][]byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.waiting) == 0 {
		if p.closed {
			return nil
		}
		p.arrived.Wait()
	}
	n, size := 0, 0
	for n < len(p.waiting) && (n == 0 || size+len(p.waiting[n]) <= maxBatch/4) { // OTLP is larger
		size += len(p.waiting[n])
		n++
	}
	batch := slices.Clone(p.waiting[:n])
	clear(p.waiting[:n])
	p.waiting = p.waiting[n:]
	p.bytes -= size
	return batch
}

func (p *UDPReceiver) pushBatch(batch [][]byte) {
	left := len(batch)
	defer func() {
		if v := recover(); v != nil {
			p.d.logPanic(p.receiver, v)
			p.drop(reasons.PacketBug, left, "see the log above")
		}
	}()
	var req []byte // concatenated protobuf requests form one request with all their spans
	var unread lenient.Report
	for _, packet := range batch {
		otlp, err := p.translate(packet, &unread)
		if err != nil {
			left--
			p.drop(reasons.PacketMalformed, 1, err.Error())
			continue
		}
		req = append(req, otlp...)
	}
	if left == 0 {
		return
	}
	if _, err := p.d.Push(context.Background(), p.tenant, req); err != nil {
		p.drop(reasons.PacketRefused, left, err.Error())
		return
	}
	p.d.countUnread(p.tenant, &unread)
	p.d.countDropped(p.tenant, droppedIn(&unread))
	p.d.m.requests.WithLabelValues(p.receiver, "OK").Add(float64(left))
}

func (p *UDPReceiver) drop(reason string, n int, detail string) {
	p.d.m.packets.WithLabelValues(p.receiver, reason).Add(float64(n))
	p.d.logLimited(p.receiver+" "+reason, "packets lost", "receiver", p.receiver, "reason", reason, "packets", n, "detail", detail)
}

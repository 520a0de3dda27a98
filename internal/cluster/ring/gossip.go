package ring

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// retransmits, multiplied by the logarithm of the member count, is how many times each member sends a
	// message.
	retransmits = 4
	// maxPacket is the message size that is sure to fit in a gossip packet, together with the cluster name
	// and the encryption overhead. Larger messages are sent over TCP.
	maxPacket    = 1000
	leaveTimeout = time.Second
)

// gossipConfig sets memberlist up so that a dead member is found in about 2 s.
func (r *Ring) gossipConfig() (*memberlist.Config, error) {
	bind, err := resolve("listen_host", r.opts.ListenHost)
	if err != nil {
		return nil, err
	}
	c := memberlist.DefaultLANConfig()
	c.Name = r.member
	c.Label = r.opts.Cluster
	c.BindAddr, c.BindPort, c.AdvertisePort = bind.String(), r.cfg.Port, r.cfg.Port
	if r.cfg.AdvertiseHost != "" {
		ip, err := resolve("ring.advertise_host", r.cfg.AdvertiseHost)
		if err != nil {
			return nil, err
		}
		c.AdvertiseAddr = ip.String()
	} else if bind.IsUnspecified() && bind.To4() == nil {
		return nil, fmt.Errorf("ring.advertise_host: set the host at which other members reach this one, because listen_host %s is not a usable address", r.opts.ListenHost)
	} else if bind.IsUnspecified() {
		c.AdvertiseAddr = reachableAddress(r.cfg.Join)
	}
	c.ProbeInterval, c.ProbeTimeout = 500*time.Millisecond, 200*time.Millisecond
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = 2, 2
	c.TCPTimeout = 5 * time.Second
	c.PushPullInterval = r.timing.syncEvery
	// Compression allocates 64 KiB for every packet, including pings. Collecting that garbage would be
	// most of an idle process's work. Members can still read compressed packets from others.
	c.EnableCompression = false
	for i, k := range r.cfg.Keys {
		key, err := decodeKey(k)
		if err != nil {
			return nil, fmt.Errorf("ring.keys: %w", err)
		}
		if i == 0 {
			if c.Keyring, err = memberlist.NewKeyring(nil, key); err != nil {
				return nil, fmt.Errorf("ring.keys: %w", err)
			}
		} else if err := c.Keyring.AddKey(key); err != nil {
			return nil, fmt.Errorf("ring.keys: %w", err)
		}
	}
	c.Delegate, c.Events = delegate{r}, events{r}
	c.Logger = log.New(logWriter{r.log}, "", 0)
	return c, nil
}

// resolve returns the address of a host.
func resolve(key, host string) (net.IP, error) {
	ip, err := net.ResolveIPAddr("ip", host)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	if ip.IP == nil {
		return nil, fmt.Errorf("%s is empty", key)
	}
	return ip.IP, nil
}

// portError explains what to do about a port that cannot be opened. It matches the error text, because
// memberlist returns nothing more specific.
func portError(err error, host string, port int) error {
	if strings.Contains(err.Error(), "address already in use") {
		return fmt.Errorf("ring: port %d on %s is in use by another program: stop that one, or choose another port with --set ring.port=PORT", port, host)
	}
	return fmt.Errorf("ring: listen on port %d of %s (key ring.port): %w", port, host, err)
}

// logWriter forwards memberlist's log output at debug level. The ring itself logs what operators need to
// know.
type logWriter struct{ log *slog.Logger }

// Write implements io.Writer.
func (w logWriter) Write(line []byte) (int, error) {
	if w.log.Enabled(context.Background(), slog.LevelDebug) {
		w.log.Debug(strings.TrimSpace(string(line)))
	}
	return len(line), nil
}

// delegate exchanges messages with memberlist. Its methods must not block.
type delegate struct{ r *Ring }

// NodeMeta implements memberlist.Delegate. It returns nothing, because records are too large for node
// metadata.
func (delegate) NodeMeta(int) []byte { return nil }

// NotifyMsg implements memberlist.Delegate.
func (d delegate) NotifyMsg(b []byte) { d.r.receive(b, false) }

// GetBroadcasts implements memberlist.Delegate.
func (d delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.r.queue.GetBroadcasts(overhead, limit)
}

// LocalState implements memberlist.Delegate. It returns all records for a full sync with one member.
func (d delegate) LocalState(bool) []byte {
	d.r.mu.Lock()
	defer d.r.mu.Unlock()
	m := &message{sender: d.r.member}
	for _, i := range d.r.known {
		m.records = append(m.records, i)
	}
	return m.encode()
}

// MergeRemoteState implements memberlist.Delegate.
func (d delegate) MergeRemoteState(b []byte, _ bool) { d.r.receive(b, true) }

// events receives liveness changes. memberlist holds a lock during these calls, so they must not call
// memberlist.
type events struct{ r *Ring }

// NotifyJoin implements memberlist.EventDelegate.
func (e events) NotifyJoin(n *memberlist.Node) { e.r.memberChanged(n.Name, true) }

// NotifyLeave implements memberlist.EventDelegate.
func (e events) NotifyLeave(n *memberlist.Node) { e.r.memberChanged(n.Name, false) }

// NotifyUpdate implements memberlist.EventDelegate.
func (events) NotifyUpdate(*memberlist.Node) {}

// broadcast is a message in the gossip queue. A newer message with the same name replaces it.
type broadcast struct {
	name string
	b    []byte
}

func (b *broadcast) Invalidates(memberlist.Broadcast) bool { return false }
func (b *broadcast) Message() []byte                       { return b.b }
func (b *broadcast) Finished()                             {}

// Name implements memberlist.NamedBroadcast.
func (b *broadcast) Name() string { return b.name }

// gossipRecord broadcasts a record. If the record is too large for a packet, its author sends it to each
// member over TCP. A member that misses it gets it at the next full sync.
func (r *Ring) gossipRecord(i *Instance) {
	b := (&message{sender: r.member, records: []*Instance{i}}).encode()
	if len(b) <= maxPacket {
		r.queue.QueueBroadcast(&broadcast{"record " + i.Name, b})
	} else if i.member == r.member {
		r.sends.Go(func() { r.send(context.Background(), b) })
	}
}

// gossipHeartbeat broadcasts a heartbeat.
func (r *Ring) gossipHeartbeat(p heartbeat) {
	r.queue.QueueBroadcast(&broadcast{"heartbeat " + p.name, (&message{sender: r.member, heartbeats: []heartbeat{p}}).encode()})
}

// send sends a message to every member over TCP. It returns when every send has succeeded or failed, or
// when ctx ends.
func (r *Ring) send(ctx context.Context, b []byte) {
	done := make(chan struct{})
	members := r.gossip.Members()
	for _, n := range members {
		r.sends.Go(func() {
			if n.Name != r.member {
				if err := r.gossip.SendReliable(n, b); err != nil {
					r.log.Debug("cannot send an entry to a ring member", "address", n.Address(), "err", err)
				}
			}
			select {
			case done <- struct{}{}:
			case <-ctx.Done():
			}
		})
	}
	for range members {
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
}

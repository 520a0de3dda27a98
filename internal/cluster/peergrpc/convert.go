package peergrpc

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
	"uuid"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/peergrpc/peerpb"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// errMessage reports an invalid message.
var errMessage = errors.New("message of another process")

func badMessage(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errMessage, fmt.Sprintf(format, args...))
}

func fromIdentity(id portion.Identity) *peerpb.Identity {
	return &peerpb.Identity{Name: id.Name, Incarnation: id.Incarnation[:]}
}

func toIdentity(m *peerpb.Identity) (id portion.Identity, err error) {
	id.Name = m.GetName()
	id.Incarnation, err = toUUID("incarnation", m.GetIncarnation())
	return id, err
}

func toUUID(what string, b []byte) (id uuid.UUID, err error) {
	if len(b) != len(id) {
		return id, badMessage("%s of %d bytes, want %d", what, len(b), len(id))
	}
	return uuid.UUID(b), nil
}

func fromIdentities(ids []portion.Identity) []*peerpb.Identity {
	out := make([]*peerpb.Identity, len(ids))
	for i := range ids {
		out[i] = fromIdentity(ids[i])
	}
	return out
}

func toIdentities(list []*peerpb.Identity) ([]portion.Identity, error) {
	if len(list) == 0 {
		return nil, nil
	}
	out := make([]portion.Identity, len(list))
	for i := range list {
		var err error
		if out[i], err = toIdentity(list[i]); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func fromStream(s *portion.Stream) *peerpb.Stream {
	return &peerpb.Stream{Tenant: string(s.Tenant), Boot: s.Boot[:], Builder: fromIdentity(s.Builder)}
}

func toStream(m *peerpb.Stream) (s portion.Stream, err error) {
	if s.Tenant, err = tenant.ParseStored(m.GetTenant()); err != nil {
		return s, fmt.Errorf("%w: %w", errMessage, err)
	}
	if s.Boot, err = toUUID("boot", m.GetBoot()); err != nil {
		return s, err
	}
	s.Builder, err = toIdentity(m.GetBuilder())
	return s, err
}

// toPortion converts a portion, except for its payload.
func toPortion(m *peerpb.Portion) (*portion.Portion, error) {
	s, err := toStream(m.GetStream())
	if err != nil {
		return nil, err
	}
	if m.Spans > math.MaxInt32 || m.RawSize > math.MaxInt32 {
		return nil, badMessage("portion of %d spans and %d bytes", m.Spans, m.RawSize)
	}
	owners, err := toIdentities(m.Owners)
	return &portion.Portion{Stream: s, Seq: m.Seq, Owners: owners, Spans: int(m.Spans), RawSize: int(m.RawSize), ReceivedUnixNano: m.ReceivedUnixNano}, err
}

func fromIntervals(in block.Intervals) []uint64 {
	out := make([]uint64, 0, 2*len(in))
	for _, v := range in {
		out = append(out, v.From, v.To)
	}
	return out
}

func toIntervals(in []uint64) (block.Intervals, error) {
	if len(in)%2 != 0 {
		return nil, badMessage("%d ends of intervals", len(in))
	}
	var out block.Intervals
	for i := 0; i < len(in); i += 2 {
		if in[i] > in[i+1] || i > 0 && in[i] <= in[i-1] {
			return nil, badMessage("intervals are not sorted and apart")
		}
		out.Add(in[i], in[i+1])
	}
	return out, nil
}

func fromSets(sets []portion.Set) *peerpb.SetsRequest {
	out := &peerpb.SetsRequest{Sets: make([]*peerpb.Set, len(sets))}
	for i := range sets {
		out.Sets[i] = &peerpb.Set{Stream: fromStream(&sets[i].Stream), Seqs: fromIntervals(sets[i].Seqs)}
	}
	return out
}

func toSets(m *peerpb.SetsRequest) ([]portion.Set, error) {
	out := make([]portion.Set, len(m.GetSets()))
	for i, s := range m.GetSets() {
		var err error
		if out[i].Stream, err = toStream(s.GetStream()); err != nil {
			return nil, err
		}
		if out[i].Seqs, err = toIntervals(s.GetSeqs()); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func fromHeld(held []peer.Held) *peerpb.HoldsResponse {
	out := &peerpb.HoldsResponse{Held: make([]*peerpb.Held, len(held))}
	for i := range held {
		h := &held[i]
		out.Held[i] = &peerpb.Held{Building: fromIntervals(h.Building), Logged: fromIntervals(h.Logged), Covered: fromIntervals(h.Covered), Version: h.Version}
	}
	return out
}

func toHeld(m *peerpb.HoldsResponse, asked int) ([]peer.Held, error) {
	if len(m.GetHeld()) != asked {
		return nil, badMessage("%d answers for %d sets of portions", len(m.GetHeld()), asked)
	}
	out := make([]peer.Held, asked)
	for i, h := range m.GetHeld() {
		var errs [3]error
		out[i].Building, errs[0] = toIntervals(h.GetBuilding())
		out[i].Logged, errs[1] = toIntervals(h.GetLogged())
		out[i].Covered, errs[2] = toIntervals(h.GetCovered())
		if err := errors.Join(errs[:]...); err != nil {
			return nil, err
		}
		out[i].Version = h.GetVersion()
	}
	return out, nil
}

// validUTF8 makes arbitrary text valid for a protobuf string.
func validUTF8(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// fromOutcome converts the result of Push or Promote to a message.
func fromOutcome(number uint64, r portion.Receipt, err error) *peerpb.PushAnswer {
	a := &peerpb.PushAnswer{Number: number}
	var refusal *portion.Refusal
	switch {
	case errors.As(err, &refusal):
		a.Refusal = &peerpb.Refusal{Reason: refusal.Reason, Detail: validUTF8(refusal.Detail), RetryAfterNanos: uint64(max(refusal.RetryAfter, 0))}
	case errors.Is(err, peer.ErrUnknown):
		a.Unknown = true
	case err != nil:
		a.Error = validUTF8(err.Error())
	default:
		a.Builds = r.Builds
		for reason, n := range r.Rejected {
			if a.Rejected == nil {
				a.Rejected = map[string]uint64{}
			}
			a.Rejected[reason] = uint64(n)
		}
	}
	return a
}

func toOutcome(a *peerpb.PushAnswer) (r portion.Receipt, err error) {
	switch {
	case a.GetRefusal() != nil:
		return r, &portion.Refusal{Reason: a.Refusal.Reason, Detail: a.Refusal.Detail, RetryAfter: time.Duration(min(a.Refusal.RetryAfterNanos, uint64(time.Hour)))}
	case a.GetUnknown():
		return r, peer.ErrUnknown
	case a.GetError() != "":
		return r, errors.New(a.Error)
	}
	r.Builds = a.GetBuilds()
	for reason, n := range a.GetRejected() {
		if r.Rejected == nil {
			r.Rejected = map[string]int{}
		}
		r.Rejected[reason] = int(min(n, math.MaxInt32))
	}
	return r, nil
}

// Package purge asks every process of a cluster to remove its copies of deleted data. A call
// is idempotent and does not wait for the work, so the compactor repeats it until all processes confirm.
package purge

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// service and method name the call. Both messages are JSON in a google.protobuf.BytesValue. An
	// incompatible change needs a new name.
	service, method = "clew.purge.v1.Purge", "Purge"
	callTimeout     = 30 * time.Second
	// maxDeparted limits how many ingesters Departed names.
	maxDeparted = 10
	// diskRoles are the roles that keep spans on their own disk.
	diskRoles = ring.Ingester | ring.Querier
	// memoryRoles are the roles that keep labels from spans in memory.
	memoryRoles = ring.Distributor | ring.Frontend
)

type request struct {
	Process string             `json:"process"` // the name under which the ring lists the address
	Step    deletion.Step      `json:"step"`
	Tenant  tenant.ID          `json:"tenant"`
	Records []*deletion.Record `json:"records"`
}

type response struct {
	WaitingFor []string `json:"waiting_for"`
}

// Process holds the places of one process. Add all places before the process serves calls.
type Process struct {
	// Hide has the places that give answers from memory, Flush those that must finish before the blocks are
	// rewritten, and Erase those that follow.
	Hide, Flush, Erase deletion.Places
}

// Ask runs a step in this process, and returns what it still waits for.
func (p *Process) Ask(ctx context.Context, step deletion.Step, id tenant.ID, records []*deletion.Record) (waitingFor []string) {
	switch step {
	case deletion.Hiding:
		return p.Hide.Purge(ctx, id, records)
	case deletion.Flushing:
		return append(p.Hide.Purge(ctx, id, records), p.Flush.Purge(ctx, id, records)...)
	case deletion.Erasing:
		return p.Erase.Purge(ctx, id, records)
	}
	return []string{fmt.Sprintf("this release does not know the step %.40q: upgrade the process", step)}
}

// Register serves the places on the internal port of the ring member with the given name.
func (p *Process) Register(s grpc.ServiceRegistrar, name string) {
	serve := func(ctx context.Context, in any) (any, error) {
		var r request
		err := json.Unmarshal(in.(*wrapperspb.BytesValue).Value, &r)
		if err == nil {
			_, err = tenant.ParseStored(string(r.Tenant))
		}
		switch {
		case err != nil:
			return nil, status.Error(codes.InvalidArgument, err.Error())
		case slices.Contains(r.Records, nil):
			return nil, status.Error(codes.InvalidArgument, "a record is empty")
		case r.Process != name:
			return nil, status.Errorf(codes.FailedPrecondition, "its address now belongs to %s", name)
		}
		out, err := json.Marshal(response{p.Ask(ctx, r.Step, r.Tenant, r.Records)})
		return wrapperspb.Bytes(out), err
	}
	rpc.RegisterUnary(s, service, method, serve)
}

// Ring is the part of ring.Ring that Cluster uses.
type Ring interface {
	View() *ring.View
	Complete() bool
}

// Cluster calls all processes of a cluster.
type Cluster struct {
	Ring   Ring
	Roster *roster.Roster
	Net    *rpc.Net
}

// Ask runs a step in every process, and returns what they still wait for. An ingester that is down is waited for
// until an operator forgets it, and a querier until the ring does.
func (c *Cluster) Ask(ctx context.Context, step deletion.Step, id tenant.ID, records []*deletion.Record) (waitingFor []string) {
	members, roles := c.Ring.View().All(), memoryRoles
	if step != deletion.Hiding {
		if !c.Ring.Complete() {
			return []string{"the compactor does not know all processes of the ring yet"}
		}
		list, err := c.Roster.Read(ctx, roster.MaxAge)
		if err != nil {
			return []string{fmt.Sprintf("the list of ingesters cannot be read: %v", err)}
		}
		waitingFor, roles = notInRing(list, members), memoryRoles|diskRoles|ring.Compactor
	}
	answers := make([][]string, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		switch {
		case m.Roles&roles == 0:
		case m.Alive:
			wg.Go(func() { answers[i] = c.call(ctx, &m, &request{m.Name, step, id, records}) })
		case m.Roles&ring.Ingester != 0 && step == deletion.Flushing, m.Roles&diskRoles != 0 && step == deletion.Erasing:
			answers[i] = []string{isDown(m.Name, m.Condition())}
		}
	}
	wg.Wait()
	return append(waitingFor, slices.Concat(answers...)...)
}

func isDown(name, condition string) string {
	return fmt.Sprintf("%s is %s: start it, or if its disk is gone, send POST /ring/forget with name=%s to a compactor", name, condition, name)
}

// notInRing describes the ingesters that the ring has forgotten, and whose disks may still hold the data.
func notInRing(list *roster.List, members []ring.Member) (waitingFor []string) {
	var names []string
	for _, e := range list.Entries {
		if e.State != roster.Lost && !e.Forgotten {
			names = append(names, e.Name)
		}
	}
	for _, name := range append(names, list.Absent...) {
		if !slices.ContainsFunc(members, func(m ring.Member) bool { return m.Name == name }) {
			waitingFor = append(waitingFor, isDown(name, "not in the ring"))
		}
	}
	return waitingFor
}

func (c *Cluster) call(ctx context.Context, m *ring.Member, r *request) (waitingFor []string) {
	var answer response
	if err := c.invoke(ctx, m.Address, r, &answer); err != nil {
		return []string{fmt.Sprintf("%s cannot be reached: %v", m.Name, rpc.Reason(err))}
	}
	for _, w := range answer.WaitingFor {
		waitingFor = append(waitingFor, m.Name+": "+w)
	}
	return waitingFor
}

func (c *Cluster) invoke(ctx context.Context, address string, r *request, answer *response) error {
	in, err := json.Marshal(r)
	if err != nil {
		return err
	}
	conn, err := c.Net.Dial(address) // calls are too rare to keep connections
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var out wrapperspb.BytesValue
	if err := conn.Invoke(ctx, "/"+service+"/"+method, wrapperspb.Bytes(in), &out); err != nil {
		return err
	}
	return json.Unmarshal(out.Value, answer)
}

// Departed describes the disks that Ask no longer reaches, for a receipt.
func (c *Cluster) Departed() string {
	list, members := c.Roster.Known(), c.Ring.View().All()
	all := slices.Clone(list.Gone)
	for _, e := range list.Entries {
		if e.State == roster.Lost || e.Forgotten {
			all = append(all, e.Identity)
		}
	}
	var names []string
	for _, id := range slices.Backward(all) {
		back := slices.ContainsFunc(members, func(m ring.Member) bool { return m.Name == id.Name })
		if !back && !slices.Contains(names, id.Name) && len(names) < maxDeparted {
			names = append(names, id.Name)
		}
	}
	text := "The disks of ingesters and queriers that are no longer in the cluster"
	if len(names) > 0 {
		text += ", such as " + strings.Join(names, ", ")
	}
	return text + "."
}

package committer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// service and method name the call. The request is JSON in a google.protobuf.BytesValue, and the response
// is empty. An incompatible change needs a new name.
const service, method = "clew.committer.v1.Committer", "Commit"

type request struct {
	// Store is the ID of the sender's store. A committer with another store would list blocks that it lacks.
	Store   string    `json:"store"`
	Tenant  tenant.ID `json:"tenant"`
	Changes []byte    `json:"changes"`
}

// Transport sends and receives forwarded changes on the internal port. It is safe for concurrent use.
type Transport struct {
	net     *rpc.Net
	view    func() *ring.View
	store   backend.Store
	storeID atomic.Pointer[string] // nil until it has been read

	mu    sync.Mutex
	conns map[string]*grpc.ClientConn // by address
}

// NewTransport returns the transport of a process that uses the given store. The caller must close it.
func NewTransport(net *rpc.Net, view func() *ring.View, store backend.Store) *Transport {
	return &Transport{net: net, view: view, store: store, conns: map[string]*grpc.ClientConn{}}
}

func (t *Transport) ownStore(ctx context.Context) (string, error) {
	if id := t.storeID.Load(); id != nil {
		return *id, nil
	}
	identity, _, err := backend.ReadIdentity(ctx, t.store)
	if err != nil {
		return "", fmt.Errorf("read the ID of the store: %w", err)
	}
	id := identity.StoreID()
	t.storeID.Store(&id)
	return id, nil
}

// Send implements Forwarder.Send.
func (t *Transport) Send(ctx context.Context, to *ring.Instance, id tenant.ID, changes []byte) error {
	store, err := t.ownStore(ctx)
	if err != nil {
		return err
	}
	in, err := json.Marshal(request{store, id, changes})
	if err != nil {
		return err
	}
	conn, err := t.connect(to.Address)
	if err != nil {
		return err
	}
	return rpc.Reason(conn.Invoke(ctx, "/"+service+"/"+method, wrapperspb.Bytes(in), new(emptypb.Empty)))
}

// connect returns the connection to an address. When it opens one, it closes those to former members.
func (t *Transport) connect(address string) (*grpc.ClientConn, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if conn := t.conns[address]; conn != nil {
		return conn, nil
	}
	inRing := map[string]bool{}
	for _, m := range t.view().Members() {
		inRing[m.Address] = true
	}
	for old, conn := range t.conns {
		if !inRing[old] {
			_ = conn.Close() // fails only if it is closed already
			delete(t.conns, old)
		}
	}
	conn, err := t.net.Dial(address)
	if err == nil {
		t.conns[address] = conn
	}
	return conn, err
}

// Close closes all connections.
func (t *Transport) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	var errs []error
	for _, conn := range t.conns {
		errs = append(errs, conn.Close())
	}
	clear(t.conns)
	return errors.Join(errs...)
}

// Register makes this process commit the changes that others forward to it.
func (t *Transport) Register(s grpc.ServiceRegistrar, manifests *manifest.Manifests) {
	serve := func(ctx context.Context, in any) (any, error) {
		return new(emptypb.Empty), t.commit(ctx, manifests, in.(*wrapperspb.BytesValue).Value)
	}
	rpc.RegisterUnary(s, service, method, serve)
}

func (t *Transport) commit(ctx context.Context, manifests *manifest.Manifests, in []byte) error {
	var r request
	err := json.Unmarshal(in, &r)
	if err == nil {
		_, err = tenant.ParseStored(string(r.Tenant))
	}
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	own, err := t.ownStore(ctx)
	if err == nil && own != r.Store {
		return status.Errorf(codes.FailedPrecondition, "it uses the store %s instead of %.40q: give all processes the same bucket and storage.prefix", own, r.Store)
	}
	if err == nil {
		err = manifests.CommitForwarded(ctx, r.Tenant, r.Changes)
	}
	if err != nil {
		return status.Error(codes.Aborted, err.Error())
	}
	return nil
}

package sampling

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/clewtrace/clew/internal/reload"
)

// Server answers clients. It is safe for concurrent use.
type Server struct {
	file    string
	log     *slog.Logger
	current reload.Value[strategies]
}

// New loads a strategies file. Without a file, every service keeps all its traces.
func New(file string, log *slog.Logger) (*Server, error) {
	s := &Server{file: file, log: log}
	s.current.Store(&strategies{other: probabilistic(defaultRate)})
	if file == "" {
		return s, nil
	}
	if err := s.load(); err != nil {
		return nil, fmt.Errorf("distributor.sampling_file: %w", err)
	}
	return s, nil
}

func (s *Server) load() error {
	changed, err := s.current.ReadFile(s.file, parse)
	if changed {
		s.log.Info("sampling strategies read", "services", len(s.current.Load().byService))
	}
	return err
}

// Run reloads the file when it changes, until ctx ends. If the file is invalid, the previous strategies
// stay in effect.
func (s *Server) Run(ctx context.Context, every time.Duration) {
	if s.file == "" {
		return
	}
	watcher := reload.Watcher{Interval: every, Load: s.load, Failed: func(err error) {
		s.log.Error("cannot reload sampling strategies; the previous ones stay in effect", "err", err)
	}}
	watcher.Run(ctx)
}

// ServeHTTP answers GET /sampling?service=NAME, below any path.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	services := r.URL.Query()["service"]
	switch {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", http.MethodGet)
		http.Error(w, "405 method not allowed, supported: [GET]", http.StatusMethodNotAllowed)
	case len(services) != 1:
		http.Error(w, "'service' parameter must be provided once", http.StatusBadRequest)
	default:
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(s.current.Load().of(services[0])) // the client may be gone
	}
}

// Handler serves the paths that clients know.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/sampling", s)
	mux.Handle("/api/sampling", s)
	return mux
}

// Register adds jaeger.api_v2.SamplingManager to a gRPC server.
func (s *Server) Register(to *grpc.Server) {
	to.RegisterService(&grpc.ServiceDesc{
		ServiceName: "jaeger.api_v2.SamplingManager",
		HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{{MethodName: "GetSamplingStrategy", Handler: func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			return s.answer(decode)
		}}},
		Metadata: "sampling.proto",
	}, s)
}

// answer avoids a custom codec for Jaeger's messages, which gRPC's default codec does not support. The
// request has the same wire form as a StringValue, and the response is sent as the unknown fields of an
// empty message.
func (s *Server) answer(decode func(any) error) (any, error) {
	var service wrapperspb.StringValue
	if err := decode(&service); err != nil {
		return nil, err
	}
	b, err := s.current.Load().of(service.Value).message().Marshal()
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	out := new(emptypb.Empty)
	out.ProtoReflect().SetUnknown(b)
	return out, nil
}

func (s *Strategy) message() *api_v2.SamplingStrategyResponse {
	m := &api_v2.SamplingStrategyResponse{}
	if p := s.Probabilistic; p != nil {
		m.ProbabilisticSampling = &api_v2.ProbabilisticSamplingStrategy{SamplingRate: p.Rate}
	}
	if l := s.RateLimiting; l != nil {
		m.StrategyType = api_v2.SamplingStrategyType_RATE_LIMITING
		m.RateLimitingSampling = &api_v2.RateLimitingSamplingStrategy{MaxTracesPerSecond: l.MaxPerSecond}
	}
	if o := s.Operations; o != nil {
		m.OperationSampling = &api_v2.PerOperationSamplingStrategies{DefaultSamplingProbability: o.Default, DefaultLowerBoundTracesPerSecond: o.LeastPerSec}
		for _, of := range o.PerOperations {
			m.OperationSampling.PerOperationStrategies = append(m.OperationSampling.PerOperationStrategies,
				&api_v2.OperationSamplingStrategy{Operation: of.Name, ProbabilisticSampling: &api_v2.ProbabilisticSamplingStrategy{SamplingRate: of.Probabilistic.Rate}})
		}
	}
	return m
}

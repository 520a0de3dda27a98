package main

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// jaegerMessages is the codec that Jaeger's messages need, as its clients have it.
type jaegerMessages struct{}

type jaegerMessage interface {
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

func (jaegerMessages) Name() string                    { return "proto" }
func (jaegerMessages) Marshal(v any) ([]byte, error)   { return v.(jaegerMessage).Marshal() }
func (jaegerMessages) Unmarshal(b []byte, v any) error { return v.(jaegerMessage).Unmarshal(b) }

// TestJaegerQueryDoor finds Clew's own traces through Jaeger's gRPC query port. Only their tenant can see
// them.
func TestJaegerQueryDoor(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.SelfTracing.Tenant = true, "own"
	runFor(t, c, func(addr map[string]string) {
		conn, err := grpc.NewClient(addr["ports.jaeger_query_grpc"], grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.ForceCodec(jaegerMessages{})))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		client := api_v2.NewQueryServiceClient(conn)
		services := func(id string) ([]string, error) {
			got, err := client.GetServices(metadata.AppendToOutgoingContext(ctx, "x-scope-orgid", id), &api_v2.GetServicesRequest{})
			return got.GetServices(), err
		}
		// Each of these queries is traced, and such traces are sent every few seconds.
		testwait.NoError(t, "there are own traces", func() error {
			got, err := services("own")
			if err == nil && !slices.Contains(got, "clew") {
				err = fmt.Errorf("services %q", got)
			}
			return err
		})
		if got, err := services("other"); err != nil || len(got) > 0 {
			t.Errorf("another tenant: %v, %v", got, err)
		}
		if _, err := client.GetServices(ctx, &api_v2.GetServicesRequest{}); status.Code(err) != codes.Unauthenticated {
			t.Errorf("no tenant: %v", err)
		}
	})
}

package distributor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/grpctenant"
)

func (d *Distributor) tenantOfHTTP(r *http.Request) (tenant.ID, error) {
	if !d.opts.Multitenancy {
		return tenant.Single, nil
	}
	vals := r.Header.Values(tenant.Header)
	if len(vals) > 1 {
		return "", badRequest("%s: %d values, want one", tenant.Header, len(vals))
	}
	id, err := tenant.Parse(strings.Join(vals, ""))
	if errors.Is(err, tenant.ErrMissing) {
		return "", &httpError{http.StatusUnauthorized, status.New(codes.Unauthenticated, err.Error())}
	} else if err != nil {
		return "", badRequest("%s: %v", tenant.Header, err)
	}
	return id, nil
}

func (d *Distributor) tenantOfGRPC(ctx context.Context) (tenant.ID, error) {
	if !d.opts.Multitenancy {
		return tenant.Single, nil
	}
	md, _ := metadata.FromIncomingContext(ctx)
	switch vals := grpctenant.Names(md.Get); len(vals) {
	case 0:
		return "", status.Error(codes.Unauthenticated, tenant.ErrMissing.Error())
	case 1:
		id, err := tenant.Parse(vals[0])
		if errors.Is(err, tenant.ErrMissing) {
			return "", status.Error(codes.Unauthenticated, err.Error())
		} else if err != nil {
			return "", status.Error(codes.InvalidArgument, err.Error())
		}
		return id, nil
	default:
		return "", status.Error(codes.InvalidArgument, fmt.Sprintf("%s: %d values, want one", tenant.MetadataKey, len(vals)))
	}
}

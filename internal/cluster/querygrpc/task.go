package querygrpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/wire"
)

// taskKey is the metadata key for the plan.Task of a request.
const taskKey = "clew-task-bin"

// sendTask adds the task of ctx, if it has one, to the metadata of a call. suffix ends the name of its method.
func sendTask(ctx context.Context) (_ context.Context, suffix string, err error) {
	task, report := plan.TaskOf(ctx)
	if report == nil {
		return ctx, "", nil
	}
	if task.Handover != nil || task.Large {
		suffix = ledSuffix
	} else if !task.Shard.All() {
		suffix = shardSuffix
	}
	b, err := wire.Encoding.Marshal(task)
	return metadata.AppendToOutgoingContext(ctx, taskKey, string(b)), suffix, err
}

// receiveTask adds the task of a call, if it has one, to ctx.
func receiveTask(ctx context.Context, stream grpc.ServerStream) (context.Context, error) {
	for _, value := range metadata.ValueFromIncomingContext(ctx, taskKey) {
		var task plan.Task
		err := wire.Decoding.Unmarshal([]byte(value), &task)
		if err == nil {
			err = task.Check()
		}
		if err != nil {
			return nil, status.Error(codes.InvalidArgument, taskKey+": "+err.Error())
		}
		task.HandOver = func(h *plan.Handover) { _ = sendAs(stream, kindHandover, h) } // if the client is gone, ctx ends
		ctx, _ = plan.WithTask(ctx, task)
	}
	return ctx, nil
}

// sendReport sends the report of a shard, or of a querier that may lead.
func sendReport(ctx context.Context, stream grpc.ServerStream) error {
	if task, report := plan.TaskOf(ctx); !task.Shard.All() || task.MaxLiveWork > 0 {
		return sendAs(stream, kindReport, report)
	}
	return nil
}

// receiveHandover passes the handover of a lead to the task of ctx.
func receiveHandover(ctx context.Context, b []byte) error {
	task, _ := plan.TaskOf(ctx)
	h := new(plan.Handover)
	err := wire.Decoding.Unmarshal(b, h)
	if err == nil && task.HandOver != nil {
		task.HandOver(h)
	}
	return err
}

// receiveReport decodes the report for the task of ctx.
func receiveReport(ctx context.Context, b []byte) error {
	_, report := plan.TaskOf(ctx)
	return wire.Decoding.Unmarshal(b, report) // it refuses a nil report
}

package call

import "context"

// AnyKind is a *Kind as the layers see it. Requests and answers are pointers to its types.
type AnyKind interface {
	// Method returns the name.
	Method() string
	// Streams reports whether the kind has interim answers.
	Streams() bool
	NewRequest() any
	NewAnswer() any
	// Copy returns a shallow copy of a request.
	Copy(req any) any
	FieldsOf(req any) Fields
	// BasisOf accepts a nil answer.
	BasisOf(answer any) Basis
	SplitOf(req any, l Limits) (Split, error)

	compute(ctx context.Context, querier any, c Call) (any, error)
}

// Method implements AnyKind.
func (k *Kind[Q, A]) Method() string { return k.Name }

// Streams implements AnyKind.
func (k *Kind[Q, A]) Streams() bool { return k.Progress != nil }

// NewRequest implements AnyKind.
func (k *Kind[Q, A]) NewRequest() any { return new(Q) }

// NewAnswer implements AnyKind.
func (k *Kind[Q, A]) NewAnswer() any { return new(A) }

// Copy implements AnyKind.
func (k *Kind[Q, A]) Copy(req any) any { return new(*req.(*Q)) }

// FieldsOf implements AnyKind.
func (k *Kind[Q, A]) FieldsOf(req any) Fields {
	if k.Fields == nil {
		return Fields{}
	}
	return k.Fields(req.(*Q))
}

// BasisOf implements AnyKind.
func (k *Kind[Q, A]) BasisOf(answer any) Basis {
	typed, _ := answer.(*A)
	if k.Basis == nil || typed == nil {
		return Basis{}
	}
	return k.Basis(typed)
}

// SplitOf implements AnyKind.
func (k *Kind[Q, A]) SplitOf(req any, l Limits) (Split, error) {
	if k.Split == nil {
		return Split{}, nil
	}
	return k.Split(req.(*Q), l)
}

func (k *Kind[Q, A]) compute(ctx context.Context, querier any, c Call) (any, error) {
	req := *c.Request.(*Q)
	if k.Progress != nil {
		var progress func(*A)
		if c.Progress != nil {
			progress = func(a *A) { c.Progress(a) }
		}
		*k.Progress(&req) = progress
	}
	answer, err := k.Compute(ctx, querier, c.Tenant, &req)
	if answer == nil {
		return nil, err
	}
	return answer, err
}

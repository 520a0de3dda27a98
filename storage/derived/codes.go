package derived

import "slices"

// This file says what a code tells beyond its outcome.

var (
	notFoundCodes    = append(grpcCodesNamed("NOT_FOUND", "UNIMPLEMENTED"), 404, 405, 410)
	mistakeCodes     = append(grpcCodesNamed("INVALID_ARGUMENT", "PERMISSION_DENIED", "UNAUTHENTICATED"), 400, 401, 403, 422)
	timeoutCodes     = append(grpcCodesNamed("CANCELLED", "DEADLINE_EXCEEDED"), 408, clientHasLeft, 504)
	unreachableCodes = grpcCodesNamed("UNAVAILABLE")
)

func grpcCodesNamed(names ...string) (codes []Code) {
	for _, name := range names {
		code, _ := GRPCCodeNamed(name)
		codes = append(codes, code)
	}
	return codes
}

// IsNotFound reports whether the code says that a call asks for something unknown.
func (c Code) IsNotFound() bool { return slices.Contains(notFoundCodes, c) }

// IsMistake reports whether the code blames the call itself. A rate limit or a timeout does not: it may hit any call.
func (c Code) IsMistake() bool { return c.IsNotFound() || slices.Contains(mistakeCodes, c) }

// IsGivingUp reports whether the code says that a call was cancelled or has run out of time.
func (c Code) IsGivingUp() bool { return slices.Contains(timeoutCodes, c) }

// IsUnreachable reports whether the code is the one that a client gives a call if it cannot reach the server.
func (c Code) IsUnreachable() bool { return slices.Contains(unreachableCodes, c) }

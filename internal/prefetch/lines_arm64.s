#include "textflag.h"

// func lines(p unsafe.Pointer, n uintptr)
// The last byte is asked for apart, so that the loop depends on the length alone and is predicted.
TEXT ·lines(SB), NOSPLIT, $0-16
	MOVD p+0(FP), R0
	MOVD n+8(FP), R1
	ADD  R0, R1

next:
	PRFM (R0), PLDL1KEEP
	ADD  $64, R0
	CMP  R1, R0
	BLO  next
	SUB  $1, R1
	PRFM (R1), PLDL1KEEP
	RET

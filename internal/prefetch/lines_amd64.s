#include "textflag.h"

// func lines(p unsafe.Pointer, n uintptr)
// The last byte is asked for apart, so that the loop depends on the length alone and is predicted.
TEXT ·lines(SB), NOSPLIT, $0-16
	MOVQ p+0(FP), AX
	MOVQ n+8(FP), BX
	ADDQ AX, BX

next:
	PREFETCHT0 (AX)
	ADDQ       $64, AX
	CMPQ       AX, BX
	JB         next
	PREFETCHT0 -1(BX)
	RET

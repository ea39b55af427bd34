//go:build !purego

#include "textflag.h"
#include "rounds.h"

// Z0 to Z15 hold the rows of v. AX points to the state.

#define HALF(a, b, c, d, m, r1, r2) \
	VPADDD MSG(m)(AX), a, a; VPADDD b, a, a; \
	VPXORD a, d, d; VPRORD $r1, d, d;        \
	VPADDD d, c, c;                          \
	VPXORD c, b, b; VPRORD $r2, b, b

#define G(a, b, c, d, x, y) HALF(a, b, c, d, x, 16, 12); HALF(a, b, c, d, y, 8, 7)

#define ROUND(m0, m1, m2, m3, m4, m5, m6, m7, m8, m9, m10, m11, m12, m13, m14, m15) \
	G(Z0, Z4, Z8, Z12, m0, m1); \
	G(Z1, Z5, Z9, Z13, m2, m3); \
	G(Z2, Z6, Z10, Z14, m4, m5); \
	G(Z3, Z7, Z11, Z15, m6, m7); \
	G(Z0, Z5, Z10, Z15, m8, m9); \
	G(Z1, Z6, Z11, Z12, m10, m11); \
	G(Z2, Z7, Z8, Z13, m12, m13); \
	G(Z3, Z4, Z9, Z14, m14, m15)

#define LOAD(i, r) VMOVDQU32 ROW(i)(AX), r
#define STORE(i, r, s) VPXORD s, r, r; VMOVDQU32 r, ROW(i)(AX)

// func compressAVX512(s *state)
TEXT ·compressAVX512(SB), NOSPLIT, $0-8
	MOVQ s+0(FP), AX
	LOAD(0, Z0); LOAD(1, Z1); LOAD(2, Z2); LOAD(3, Z3)
	LOAD(4, Z4); LOAD(5, Z5); LOAD(6, Z6); LOAD(7, Z7)
	LOAD(8, Z8); LOAD(9, Z9); LOAD(10, Z10); LOAD(11, Z11)
	LOAD(12, Z12); LOAD(13, Z13); LOAD(14, Z14); LOAD(15, Z15)
	ROUNDS
	STORE(0, Z0, Z8); STORE(1, Z1, Z9); STORE(2, Z2, Z10); STORE(3, Z3, Z11)
	STORE(4, Z4, Z12); STORE(5, Z5, Z13); STORE(6, Z6, Z14); STORE(7, Z7, Z15)
	VZEROUPPER
	RET

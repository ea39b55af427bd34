//go:build !purego

#include "textflag.h"
#include "rounds.h"

// V0 to V15 hold the rows of v, V16 a row of the block, and V17 a value before its rotation. R0
// points to the first lane in the state. Fn is another name for Vn.

// XORROT sets x to x^y, rotated right by r bits.
#define XORROT(x, y, r) VEOR x.B16, y.B16, V17.B16; VSHL $(32-r), V17.S4, x.S4; VSRI $r, V17.S4, x.S4

#define HALF(a, b, c, d, m, r1, r2) \
	FMOVQ MSG(m)(R0), F16; VADD V16.S4, a.S4, a.S4; VADD b.S4, a.S4, a.S4; \
	XORROT(d, a, r1); VADD d.S4, c.S4, c.S4; XORROT(b, c, r2)

#define G(a, b, c, d, x, y) HALF(a, b, c, d, x, 16, 12); HALF(a, b, c, d, y, 8, 7)

#define ROUND(m0, m1, m2, m3, m4, m5, m6, m7, m8, m9, m10, m11, m12, m13, m14, m15) \
	G(V0, V4, V8, V12, m0, m1); \
	G(V1, V5, V9, V13, m2, m3); \
	G(V2, V6, V10, V14, m4, m5); \
	G(V3, V7, V11, V15, m6, m7); \
	G(V0, V5, V10, V15, m8, m9); \
	G(V1, V6, V11, V12, m10, m11); \
	G(V2, V7, V8, V13, m12, m13); \
	G(V3, V4, V9, V14, m14, m15)

#define LOAD(i, f) FMOVQ ROW(i)(R0), f
#define STORE(i, r, s) VEOR r.B16, s.B16, V17.B16; FMOVQ F17, ROW(i)(R0)

// func compressNEON(s *state, first int)
TEXT ·compressNEON(SB), NOSPLIT, $0-16
	MOVD s+0(FP), R0
	MOVD first+8(FP), R1
	ADD  R1<<2, R0, R0
	LOAD(0, F0); LOAD(1, F1); LOAD(2, F2); LOAD(3, F3)
	LOAD(4, F4); LOAD(5, F5); LOAD(6, F6); LOAD(7, F7)
	LOAD(8, F8); LOAD(9, F9); LOAD(10, F10); LOAD(11, F11)
	LOAD(12, F12); LOAD(13, F13); LOAD(14, F14); LOAD(15, F15)
	ROUNDS
	STORE(0, V0, V8); STORE(1, V1, V9); STORE(2, V2, V10); STORE(3, V3, V11)
	STORE(4, V4, V12); STORE(5, V5, V13); STORE(6, V6, V14); STORE(7, V7, V15)
	RET

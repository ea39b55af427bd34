//go:build !purego

#include "textflag.h"
#include "rounds.h"

// Y0 to Y15 hold the rows of v, except for row 8: rotations need Y8, so that row is in SPILL. AX
// points to the first lane in the state.

// These shuffles rotate each word right by 16 and by 8 bits.
DATA rotate16<>+0(SB)/8, $0x0504070601000302
DATA rotate16<>+8(SB)/8, $0x0d0c0f0e09080b0a
DATA rotate16<>+16(SB)/8, $0x0504070601000302
DATA rotate16<>+24(SB)/8, $0x0d0c0f0e09080b0a
GLOBL rotate16<>(SB), RODATA|NOPTR, $32

DATA rotate8<>+0(SB)/8, $0x0407060500030201
DATA rotate8<>+8(SB)/8, $0x0c0f0e0d080b0a09
DATA rotate8<>+16(SB)/8, $0x0407060500030201
DATA rotate8<>+24(SB)/8, $0x0c0f0e0d080b0a09
GLOBL rotate8<>(SB), RODATA|NOPTR, $32

#define MIXD(a, b, d, m, shuffle) \
	VPADDD MSG(m)(AX), a, a; VPADDD b, a, a; \
	VPXOR a, d, d; VPSHUFB shuffle<>(SB), d, d

#define MIXB(b, c, r) VPXOR c, b, b; VPSRLD $r, b, Y8; VPSLLD $(32-r), b, b; VPOR Y8, b, b

#define G(a, b, c, d, x, y) \
	MIXD(a, b, d, x, rotate16); VPADDD d, c, c; MIXB(b, c, 12); \
	MIXD(a, b, d, y, rotate8); VPADDD d, c, c; MIXB(b, c, 7)

// G8 is G with row 8 as c.
#define ADD8(d) VPADDD SPILL(AX), d, Y8; VMOVDQU Y8, SPILL(AX)
#define G8(a, b, d, x, y) \
	MIXD(a, b, d, x, rotate16); ADD8(d); MIXB(b, Y8, 12); \
	MIXD(a, b, d, y, rotate8); ADD8(d); MIXB(b, Y8, 7)

#define ROUND(m0, m1, m2, m3, m4, m5, m6, m7, m8, m9, m10, m11, m12, m13, m14, m15) \
	G8(Y0, Y4, Y12, m0, m1); \
	G(Y1, Y5, Y9, Y13, m2, m3); \
	G(Y2, Y6, Y10, Y14, m4, m5); \
	G(Y3, Y7, Y11, Y15, m6, m7); \
	G(Y0, Y5, Y10, Y15, m8, m9); \
	G(Y1, Y6, Y11, Y12, m10, m11); \
	G8(Y2, Y7, Y13, m12, m13); \
	G(Y3, Y4, Y9, Y14, m14, m15)

#define LOAD(i, r) VMOVDQU ROW(i)(AX), r
#define STORE(i, r, s) VPXOR s, r, r; VMOVDQU r, ROW(i)(AX)

// func compressAVX2(s *state, first int)
TEXT ·compressAVX2(SB), NOSPLIT, $0-16
	MOVQ s+0(FP), AX
	MOVQ first+8(FP), BX
	LEAQ (AX)(BX*4), AX
	LOAD(0, Y0); LOAD(1, Y1); LOAD(2, Y2); LOAD(3, Y3)
	LOAD(4, Y4); LOAD(5, Y5); LOAD(6, Y6); LOAD(7, Y7)
	LOAD(8, Y8); LOAD(9, Y9); LOAD(10, Y10); LOAD(11, Y11)
	LOAD(12, Y12); LOAD(13, Y13); LOAD(14, Y14); LOAD(15, Y15)
	VMOVDQU Y8, SPILL(AX)
	ROUNDS
	VMOVDQU SPILL(AX), Y8
	STORE(0, Y0, Y8); STORE(1, Y1, Y9); STORE(2, Y2, Y10); STORE(3, Y3, Y11)
	STORE(4, Y4, Y12); STORE(5, Y5, Y13); STORE(6, Y6, Y14); STORE(7, Y7, Y15)
	VZEROUPPER
	RET

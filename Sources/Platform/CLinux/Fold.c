#include "CLinux.h"

#ifdef __x86_64__

#include <wmmintrin.h>

__attribute__((target("pclmul"))) bool clinux_fold_crc(uint32_t state, const void *blocks,
                                                       size_t count, uint64_t *low,
                                                       uint64_t *high) {
  if (count == 0 || !__builtin_cpu_supports("pclmul")) return false;
  // x^96 and x^160 modulo the polynomial, in its bit order: they move each half on by one block.
  const __m128i factors = _mm_set_epi64x(0x0ccaa009e, 0x1751997d0);
  const __m128i *block = blocks;
  __m128i sum = _mm_loadu_si128(block) ^ _mm_cvtsi32_si128((int)state);
  for (size_t place = 1; place < count; place++) {
    sum = _mm_clmulepi64_si128(sum, factors, 0x00) ^ _mm_clmulepi64_si128(sum, factors, 0x11) ^
          _mm_loadu_si128(block + place);
  }
  *low = (uint64_t)sum[0];
  *high = (uint64_t)sum[1];
  return true;
}

#else

bool clinux_fold_crc(uint32_t state, const void *blocks, size_t count, uint64_t *low,
                     uint64_t *high) {
  return false;
}

#endif

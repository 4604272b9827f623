// Swift's libraries call hypot and hypotf, of which glibc 2.35 has new versions. The package takes
// the earlier ones, which differ only in how they report an error, and so also runs with 2.34.

#if defined(__x86_64__)
#define FIRST_VERSION "GLIBC_2.2.5"
#elif defined(__aarch64__)
#define FIRST_VERSION "GLIBC_2.17"
#endif

#ifdef FIRST_VERSION
double earlier_hypot(double x, double y);
float earlier_hypotf(float x, float y);
__asm__(".symver earlier_hypot, hypot@" FIRST_VERSION);
__asm__(".symver earlier_hypotf, hypotf@" FIRST_VERSION);

// The linker's option --wrap leads the calls here.
double __wrap_hypot(double x, double y) { return earlier_hypot(x, y); }
float __wrap_hypotf(float x, float y) { return earlier_hypotf(x, y); }
#endif

// The Swift libraries of Debian's suite sid, which the cross build for arm64 has, also call these.
// They are weak, since another toolchain may have its own: libdispatch.a of swift.org has strlcpy.
// Every processor gets them, so that a build on amd64 shows such a clash, too.
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#if !__GLIBC_PREREQ(2, 38)
#define WEAK __attribute__((weak))

// The forms of C23 differ only in that they accept the prefix 0b.
WEAK long __isoc23_strtol(const char *text, char **end, int base) { return strtol(text, end, base); }
WEAK long long __isoc23_strtoll(const char *text, char **end, int base) { return strtoll(text, end, base); }

WEAK int __isoc23_sscanf(const char *text, const char *format, ...) {
  va_list values;
  va_start(values, format);
  int count = vsscanf(text, format, values);
  va_end(values);
  return count;
}

WEAK size_t strlcpy(char *to, const char *from, size_t size) { return snprintf(to, size, "%s", from); }

// std::__glibcxx_assert_fail of libstdc++ 12.
WEAK void _ZSt21__glibcxx_assert_failPKciS0_S0_(
  const char *file, int line, const char *function, const char *condition
) {
  if (file && function && condition) fprintf(stderr, "%s:%d: %s: %s does not hold\n", file, line, function, condition);
  abort();
}
#endif

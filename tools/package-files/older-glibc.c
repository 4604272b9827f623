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

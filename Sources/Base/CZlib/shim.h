#if __has_include(<zlib.h>)
#include <zlib.h>
#else
#error "zlib.h is missing; install zlib: apt-get install zlib1g-dev"
#endif

#if __has_include(<lmdb.h>)
#include <lmdb.h>
#else
#error "lmdb.h is missing; install LMDB: apt-get install liblmdb-dev"
#endif

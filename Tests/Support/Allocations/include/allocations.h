#ifndef ALLOCATIONS_H
#define ALLOCATIONS_H
#include <stdint.h>
/// Returns the bytes that this thread has allocated so far, including those freed since.
uint64_t allocated_bytes(void);
#endif

// Has large buffers go back to the kernel when they are freed.
//
// By default, glibc raises both limits to fit the largest buffer so far. Each thread then keeps the
// memory of one transfer of programs, images or volumes for good.

#include <malloc.h>

// Runs before `main`, so that no buffer has raised the limits yet.
__attribute__((constructor)) static void limit_kept_memory(void) {
  mallopt(M_MMAP_THRESHOLD, 2 << 20);
  mallopt(M_TRIM_THRESHOLD, 4 << 20);
}

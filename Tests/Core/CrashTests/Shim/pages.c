// Tells a program that the machine's pages have 16 KiB, as on a Raspberry Pi 5.
#include <unistd.h>

long __sysconf(int name);

long sysconf(int name) { return name == _SC_PAGESIZE ? 16384 : __sysconf(name); }

#if __has_include(<yaml.h>)
#include <yaml.h>
#else
#error "yaml.h is missing; install libyaml: apt-get install libyaml-dev"
#endif

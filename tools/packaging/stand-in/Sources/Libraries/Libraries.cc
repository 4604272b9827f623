#include "Libraries.h"

#include <lmdb.h>
#include <yaml.h>
#include <zlib.h>

#include <cmath>
#include <cstdlib>
#include <string>

void call_libraries(const char *text) {
  MDB_env *environment;
  if (mdb_env_create(&environment) == 0) mdb_env_close(environment);
  std::string versions = std::string(yaml_get_version_string()) + zlibVersion();
  // muster calls these functions, which have new versions after glibc 2.34.
  volatile double number = strtol(text, nullptr, 10) + versions.size();
  number = fmod(number, number) + fmodf(number, number) + hypot(number, number);
}

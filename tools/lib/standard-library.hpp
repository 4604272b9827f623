// The C++ headers that most files of BoringSSL include. tools/lib/common precompiles them.
#include <algorithm>
#include <array>
#include <atomic>
#include <iterator>
#include <memory>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

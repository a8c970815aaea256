// The compiled part of fmt, for a static build. Debian has no static fmt library, and in fmt's
// header-only mode every source file would compile all of this again.
#include <fmt/format-inl.h>

// fmt/format.h declares these as extern templates.
namespace fmt::detail {
template thousands_sep_result<char> thousands_sep_impl<char>(locale_ref);
template char decimal_point_impl<char>(locale_ref);
#if FMT_VERSION >= 100000 && FMT_VERSION < 110100
template void vformat_to<char>(buffer<char>&, string_view, format_args, locale_ref);
#endif
}  // namespace fmt::detail

// fmt/chrono.h needs this. The class is in fmt or in fmt::detail, depending on the version.
namespace fmt {
using namespace detail;
template std::locale locale_ref::get<std::locale>() const;
}  // namespace fmt

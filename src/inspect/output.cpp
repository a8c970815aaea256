#include "inspect/output.h"

#include <algorithm>
#include <cstdio>

#include "base/printable.h"
#include "render/table.h"

namespace redlock::inspect {

void print(const std::string& text) {
  std::fwrite(text.data(), 1, text.size(), stdout);
}

void print_line(const std::string& name, const std::string& text) {
  if (!text.empty()) print(printable(name) + ": " + text + '\n');
}

void print_json(const JsonObject& object) {
  print(object.done() + '\n');
}

std::string text_or_null(const std::string& text) {
  return text.empty() ? "null" : json_string(text);
}

int report_result(const config::Config& config, const job::Problems& problems, bool is_complete,
                  Log& log) {
  const int code = job::report_problems(problems, config.servers.urls.size(), is_complete, log);
  if (code != 0) log.error(kIncompleteResult);
  return code;
}

void SparseTable::add(std::vector<std::string> cells) {
  cells.resize(rows_.front().size());
  rows_.push_back(std::move(cells));
}

std::string SparseTable::take_text() {
  if (rows_.size() == 1) return "";

  for (std::size_t i = rows_.front().size(); i-- > 0;) {
    const bool unused = std::all_of(rows_.begin() + 1, rows_.end(),
                                    [i](const auto& row) { return row[i].empty(); });
    for (std::vector<std::string>& row : rows_) {
      if (row[i].empty()) row[i] = "-";
      if (unused) row.erase(row.begin() + static_cast<std::ptrdiff_t>(i));
    }
  }

  return render::format_table(std::exchange(rows_, {}));
}

void JsonArrayPrinter::add(const std::string& element) {
  print(is_empty_ ? "[" : ",");
  is_empty_ = false;
  print(element);
}

}  // namespace redlock::inspect

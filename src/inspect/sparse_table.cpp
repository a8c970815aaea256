#include "inspect/sparse_table.h"

#include <algorithm>

#include "report/table.h"

namespace redlock::inspect {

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
  return report::format_table(std::exchange(rows_, {}));
}

}  // namespace redlock::inspect

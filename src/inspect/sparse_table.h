// A table that omits the columns in which all cells are empty.
#pragma once

#include <string>
#include <utility>
#include <vector>

namespace redlock::inspect {

class SparseTable {
 public:
  explicit SparseTable(std::vector<std::string> headings) : rows_{std::move(headings)} {}

  /// Cells must be printable. Empty and missing ones are shown as "-".
  void add(std::vector<std::string> cells);
  /// Empty if no row was added. The table must not be used afterwards.
  std::string take_text();

 private:
  std::vector<std::vector<std::string>> rows_;
};

}  // namespace redlock::inspect

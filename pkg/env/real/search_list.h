#pragma once
// The domains in which a host name is looked up, as resolv.conf(5) describes them. c-ares reads
// them too, but its later versions do not pass them on to the caller.
#include <deque>
#include <istream>
#include <string>
#include <vector>

namespace narad {

struct SearchList {
  std::vector<std::string> domains;
  int ndots = 1;  // a name with this many dots is first tried without a domain

  // What the system's resolver consults apart from the file. An empty value is not set.
  struct Host {
    std::string name;         // its domain is the default list
    std::string localdomain;  // the variable LOCALDOMAIN, which replaces the file's list
    std::string res_options;  // the variable RES_OPTIONS, which amends the file's options
  };
  // Ignores whatever it does not understand.
  static SearchList parse(std::istream& resolv_conf, const Host& host);
  // Returns this machine's list. A file that cannot be read counts as empty.
  static SearchList read(const std::string& resolv_conf_path);

  // Returns the names to query for `name`, in order.
  std::deque<std::string> names_to_query(const std::string& name) const;
};

}  // namespace narad

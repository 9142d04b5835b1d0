#pragma once
// The text that the `narad topic` commands print about backlogs, peeked messages, consumers and
// redrives. Each function returns whole lines, or nothing. Text from users and servers is escaped.
// Pure.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/client/queues.h"

namespace narad::cli {

// These two return the text of one cell. The second is "-" if it is empty.
std::string time_of_ms(std::int64_t unix_ms);
std::string cell_of(std::string_view text);
void write_unread_partitions(json::Writer& w, const std::vector<client::UnreadPartition>& unread);

// Accepts a decimal number from 1 to 100 with at most two decimals.
std::optional<double> parse_backoff_multiplier(std::string_view text);
std::string topic_warnings(const client::TopicInfo& topic);
std::string paused_note(const client::TopicInfo& topic);

// Returns nothing if the topic is known to be empty.
std::string backlog_note(const client::TopicInfo& topic);
// Return the unfinished and the finished part of the topic's size, or "-" if that is unknown.
std::string unfinished_text(const client::Backlog& backlog);
std::string finished_text(const client::Backlog& backlog);
// Scripts rely on the columns, so only a terminal gets those of `with_sizes`.
std::string backlog_table(const std::vector<client::Backlog>& backlogs, bool with_sizes = false);
std::string backlogs_json(const std::vector<client::Backlog>& backlogs);

// Returns the line that `sub` prints, followed by indented lines for the state, the headers and the
// origin. The arguments are those of message_line(). Only a terminal gets the holder and the
// reason.
std::string peeked_text(const client::Peeked& peeked, std::int64_t utc_offset_s, bool for_terminal);
// Returns one JSON object with the members of the API, without a newline.
std::string peeked_json(const client::Peeked& peeked);

// Likewise, only a terminal gets the columns of `with_leases`.
std::string consumer_table(const client::ConsumerList& list, bool with_leases = false);
// Returns one JSON object, without a newline.
std::string consumers_json(const client::ConsumerList& list);
// Returns the reasons why the list may lack consumers, without newlines.
std::vector<std::string> consumer_list_gaps(const client::ConsumerList& list);

// Returns the line that begins with "moved". Scripts rely on its format.
std::string redrive_summary(const client::Redrive& redrive);
// Returns the reasons why a redrive waits or has left messages behind, without newlines.
std::vector<std::string> redrive_problems(const client::Redrive& redrive);
// Returns one JSON object, without a newline.
std::string redrive_json(const client::Redrive& redrive);
std::string redrives_json(const std::vector<client::Redrive>& redrives);
// Returns a table of the redrives, followed by the problems of the first.
std::string redrive_table(const std::vector<client::Redrive>& redrives);

}  // namespace narad::cli

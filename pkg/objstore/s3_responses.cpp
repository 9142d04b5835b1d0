#include "pkg/objstore/s3_responses.h"

#include <algorithm>
#include <chrono>

#include "pkg/base/quoting.h"
#include "pkg/base/rfc3339.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"
#include "pkg/objstore/xml.h"

namespace narad::objstore {
namespace {

struct Cause {
  std::string_view codes;  // each between spaces
  Failure::Kind kind;
  std::string_view what;
  std::string_view advice;
};

constexpr Cause kWrongRegion = {
    " PermanentRedirect TemporaryRedirect IllegalLocationConstraintException InvalidRegion "
    "InvalidRegionName ",
    Failure::Kind::permanent, "the region or the endpoint is wrong for this bucket",
    "correct the setting"};
constexpr Cause kStoreFull = {
    " QuotaExceeded InsufficientCapacity XMinioStorageFull XMinioAdminBucketQuotaExceeded ",
    Failure::Kind::permanent, "the store is full", "free some space, or raise the bucket's quota"};
constexpr Cause kDenied = {
    " AccessDenied AllAccessDisabled ", Failure::Kind::permanent, "permission is denied",
    "allow s3:PutObject, s3:GetObject and s3:DeleteObject on the prefix, and s3:ListBucket on the "
    "bucket, without which a missing object also gives this error"};
constexpr Cause kKmsRefusal = {
    "", Failure::Kind::permanent, "KMS refused the key",
    "check that the key exists in the bucket's region and is enabled, and allow "
    "kms:GenerateDataKey and kms:Decrypt on it"};
constexpr Cause kKmsThrottled = {
    " KMS.ThrottlingException ThrottlingException KMS.KMSInternalException "
    "KMS.DependencyTimeoutException KMS.KeyUnavailableException ",
    Failure::Kind::transient, "KMS is busy",
    "if this persists, turn on the bucket key, or raise the account's quota of KMS requests"};
constexpr Cause kThrottled = {" SlowDown SlowDownRead SlowDownWrite TooManyRequests ",
                              Failure::Kind::transient, "the store limits the rate of requests",
                              "if this persists, lower its load"};
constexpr Cause kStoreFailing = {
    " InternalError ServiceUnavailable RequestTimeout OperationAborted ", Failure::Kind::transient,
    "the store could not handle the request", "if this persists, check its health"};
constexpr Cause kOtherRefusal = {
    "", Failure::Kind::permanent, "the store refused the request",
    "check that the endpoint is an S3 service, and check the addressing style"};
constexpr Cause kBadRequest = {
    " InvalidRequest InvalidArgument NotImplemented ", Failure::Kind::permanent,
    "the store does not accept the request",
    "check the bucket's settings and the encryption against its message"};

constexpr Cause kCauses[] = {
    kWrongRegion,
    kBadRequest,
    kStoreFull,
    kDenied,
    kThrottled,
    kKmsThrottled,
    kStoreFailing,
    {" NoSuchKey ", Failure::Kind::missing_object, "the object does not exist", ""},
    {" InvalidRange ", Failure::Kind::past_the_end, "the object ends before the requested range",
     ""},
    {" NoSuchBucket InvalidBucketName ", Failure::Kind::permanent, "the bucket does not exist",
     "create it, or correct its name"},
    {" InvalidAccessKeyId ", Failure::Kind::credentials,
     "the store does not know the access key id", "check the credentials"},
    {" SignatureDoesNotMatch ", Failure::Kind::credentials, "the store rejected the signature",
     "check the secret access key of the credentials, and that no proxy changes the request"},
    {" ExpiredToken InvalidToken InvalidTokenId TokenRefreshRequired ", Failure::Kind::credentials,
     "the session token is invalid or has expired", "renew the credentials"},
    {" RequestTimeTooSkewed ", Failure::Kind::permanent,
     "the clock skew between this machine and the store is too large", "synchronise both clocks"},
    {" InvalidObjectState ", Failure::Kind::permanent, "the object is archived",
     "restore it, and remove the bucket's rule that archives objects"},
    {" XAmzContentSHA256Mismatch BadDigest IncompleteBody ", Failure::Kind::transient,
     "the store received other content than was signed",
     "if this persists, check the network and this machine's memory"},
};

const Cause& cause_of(const S3Error& error) {
  const std::string code = cat(' ', error.code, ' ');
  if (error.code == "AccessDenied" && error.message.find("kms:") != std::string::npos)
    return kKmsRefusal;
  for (const Cause& cause : kCauses) {
    if (error.code.find(' ') == std::string::npos &&
        cause.codes.find(code) != std::string_view::npos)
      return cause;
  }
  if (error.code == "AuthorizationHeaderMalformed" &&
      error.message.find("region") != std::string::npos) {
    return kWrongRegion;
  }
  if (error.code.starts_with("KMS.")) return kKmsRefusal;
  if (error.status == 301 || error.status == 307) return kWrongRegion;
  if (error.status == 403) return kDenied;
  if (error.status == 429) return kThrottled;
  if (error.status == 507) return kStoreFull;
  const bool failing = error.status == 408 || error.status / 100 == 2 ||
                       (error.status >= 500 && error.status != 501);
  return failing ? kStoreFailing : kOtherRefusal;
}

// Makes text from the store fit for a message.
std::string quotable(std::string text, const Credentials& used) {
  constexpr std::string_view kHidden = "[hidden]";
  for (const std::string* secret :
       {&used.session_token, &used.secret_access_key, &used.access_key_id}) {
    if (secret->empty()) continue;
    for (std::size_t at = text.find(*secret); at != std::string::npos;
         at = text.find(*secret, at + kHidden.size())) {
      text.replace(at, secret->size(), kHidden);
    }
  }
  return printable(shortened(text, 200, "..."), false);
}

std::string printable_name(std::string_view name) {
  return printable(shortened(name, 100, "..."), false);
}

// A rule's conditions are in the rule itself, in its Filter, or in the Filter's And.
void read_conditions(const XmlElement& parent, LifecycleRule& rule) {
  for (const XmlElement& element : parent.children) {
    const auto bytes = parse_number<std::uint64_t>(element.text).value_or(0);
    if (element.name == "Filter" || element.name == "And") read_conditions(element, rule);
    if (element.name == "Prefix" && rule.prefix && !element.text.empty())
      rule.prefix = element.text;
    // A Store gives its objects no tags.
    if (element.name == "Tag" && !element.text_of("Key").empty()) rule.prefix.reset();
    if (element.name == "ObjectSizeGreaterThan") rule.bytes_above = bytes;
    if (element.name == "ObjectSizeLessThan" && bytes > 0) rule.bytes_below = bytes;
  }
}

// An action whose time cannot be read counts as due.
std::optional<LifecycleRule::Action> read_action(const XmlElement& element) {
  const std::string_view storage_class = element.text_of("StorageClass");
  const bool moves = element.name == "Transition" && !is_readable_class(storage_class);
  const std::string_view days = element.text_of("Days");
  const std::string_view date = element.text_of("Date");
  // An Expiration without a time only removes delete markers.
  const bool deletes = element.name == "Expiration" && (!days.empty() || !date.empty());
  if (!moves && !deletes) return std::nullopt;
  const auto at = parse_rfc3339(date);
  LifecycleRule::Action action{Expiry::Kind::deletion, parse_number<std::uint32_t>(days),
                               at ? at.value() : UnixMillis(0)};
  if (moves && is_archive_class(storage_class)) {
    action.kind = Expiry::Kind::archival;
  } else if (moves) {
    action.kind = Expiry::Kind::transition;
    action.storage_class = printable_name(storage_class);
  }
  return action;
}

std::optional<std::string> relative_prefix(std::string_view prefix, std::string_view store_prefix) {
  if (store_prefix.starts_with(prefix)) return std::string();
  if (!prefix.starts_with(store_prefix)) return std::nullopt;
  return std::string(prefix.substr(store_prefix.size()));
}

}  // namespace

Result<Listing> parse_listing(std::string_view body, std::string_view prefix,
                              std::string_view after) {
  NARAD_TRY(const XmlElement root, parse_xml(body));
  const std::string_view truncated = root.text_of("IsTruncated");
  if (root.name != "ListBucketResult" || (truncated != "true" && truncated != "false")) {
    return bad_input("it is not a listing");
  }
  Listing listing;
  if (truncated == "true") {
    listing.next_token = root.text_of("NextContinuationToken");
    if (listing.next_token.empty()) return bad_input("the listing has no continuation token");
  }
  const bool encoded = root.text_of("EncodingType") == "url";
  for (const XmlElement& entry : root.children) {
    if (entry.name != "Contents") continue;
    const std::string_view text = entry.text_of("Key");
    std::optional<std::string> key = encoded ? http::decode_query(text) : std::string(text);
    const auto bytes = parse_number<std::uint64_t>(entry.text_of("Size"));
    if (!key || !bytes) return bad_input("an entry of the listing has no valid key or size");
    if (listing.objects.empty() && *key == after) continue;
    const std::string_view previous = listing.objects.empty() ? after : listing.objects.back().key;
    if (!key->starts_with(prefix) || *key <= previous) {
      return bad_input("the listing is not sorted, or has keys that were not requested");
    }
    listing.objects.push_back({std::move(*key), *bytes});
  }
  if (listing.objects.size() > kPageObjectsMax) return bad_input("the listing has too many keys");
  return listing;
}

std::optional<ContentRange> parse_content_range(std::string_view value) {
  if (!value.starts_with("bytes ")) return std::nullopt;
  value.remove_prefix(6);
  const std::size_t dash = value.find('-');
  const std::size_t slash = value.find('/');
  if (slash == std::string_view::npos || dash > slash) return std::nullopt;
  const auto first = parse_number<std::uint64_t>(value.substr(0, dash));
  const auto last = parse_number<std::uint64_t>(value.substr(dash + 1, slash - dash - 1));
  const auto total = parse_number<std::uint64_t>(value.substr(slash + 1));
  if (!first || !last || !total || *first > *last || *last >= *total) return std::nullopt;
  return ContentRange{*first, *last, *total};
}

Expiry parse_expiration(std::string_view value) {
  const auto field = [&](std::string_view name) -> std::string_view {
    const std::size_t at = value.find(cat(name, "=\""));
    if (at == std::string_view::npos) return {};
    const std::string_view rest = value.substr(at + name.size() + 2);
    return rest.substr(0, rest.find('"'));
  };
  const std::string rule = http::decode_query(field("rule-id")).value_or("");
  Expiry expiry{UnixMillis(0), printable_name(rule)};
  // Rules act at midnight, so the day is enough.
  const std::string_view date = field("expiry-date");  // Fri, 23 Dec 2027 00:00:00 GMT
  if (date.size() < 16) return expiry;
  const std::size_t month =
      std::string_view("JanFebMarAprMayJunJulAugSepOctNovDec").find(date.substr(8, 3));
  const std::chrono::year_month_day day(
      std::chrono::year(parse_number<int>(date.substr(12, 4)).value_or(0)),
      std::chrono::month(month == std::string_view::npos ? 0
                                                         : static_cast<unsigned>(month / 3 + 1)),
      std::chrono::day(parse_number<unsigned>(date.substr(5, 2)).value_or(0)));
  if (day.ok() && day.year() >= std::chrono::year(1970)) {
    const std::chrono::milliseconds since = std::chrono::sys_days(day).time_since_epoch();
    expiry.at = UnixMillis(since.count());
  }
  return expiry;
}

Result<std::vector<LifecycleRule>> parse_lifecycle(std::string_view body,
                                                   std::string_view store_prefix) {
  NARAD_TRY(const XmlElement root, parse_xml(body));
  if (!root.name.ends_with("LifecycleConfiguration"))
    return bad_input("it is not a lifecycle configuration");
  std::vector<LifecycleRule> rules;
  for (const XmlElement& entry : root.children) {
    if (entry.name != "Rule") continue;
    LifecycleRule rule{printable_name(entry.text_of("ID")), std::string()};
    read_conditions(entry, rule);
    if (rule.prefix) rule.prefix = relative_prefix(*rule.prefix, store_prefix);
    for (const XmlElement& element : entry.children) {
      if (const auto action = read_action(element)) rule.actions.push_back(*action);
    }
    if (entry.text_of("Status") == "Disabled") rule.actions.clear();
    rules.push_back(std::move(rule));
  }
  return rules;
}

Expiry archived_as(std::string_view storage_class) {
  return {UnixMillis(0), printable_name(storage_class), Expiry::Kind::archived};
}

S3Error parse_s3_error(int status, std::string_view body) {
  constexpr std::size_t kErrorBytesMax = 64 * 1024;
  S3Error error;
  error.status = status;
  if (body.size() > kErrorBytesMax) return error;
  if (const auto root = parse_xml(body); root && root.value().name == "Error") {
    error.code = root.value().text_of("Code");
    error.message = root.value().text_of("Message");
    error.region = root.value().text_of("Region");
  }
  return error;
}

Failure explain(const S3Error& error, const Credentials& used, std::string_view action) {
  const Cause& cause = cause_of(error);
  std::string text = cat(cause.what, " (HTTP ", error.status);
  if (!error.code.empty()) text += cat(' ', quotable(error.code, used));
  if (cause.what == kWrongRegion.what && !error.region.empty()) {
    text += cat(", the bucket is in ", quotable(error.region, used));
  }
  // Only these causes are too general to act on without the store's own words.
  const bool general = cause.what == kOtherRefusal.what || cause.what == kDenied.what ||
                       cause.what == kStoreFailing.what || cause.what == kBadRequest.what ||
                       cause.what == kKmsRefusal.what;
  if (general && !error.message.empty()) text += cat(", \"", quotable(error.message, used), '"');
  if (cause.what == kDenied.what && !action.empty() && action != "s3:GetObject") {
    return {cause.kind, cat(text, "); allow ", action,
                            action == "s3:ListBucket" ? " on the bucket" : " on the prefix",
                            action == "s3:PutObject"
                                ? ", and check whether the bucket's policy demands an encryption"
                                : "")};
  }
  return {cause.kind, cat(text, ')', cause.advice.empty() ? "" : "; ", cause.advice)};
}

}  // namespace narad::objstore

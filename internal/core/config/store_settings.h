#pragma once
// The part of a node's configuration that names its object store.
#include "internal/core/config/config.h"
#include "pkg/objstore/location.h"

namespace narad {

inline objstore::Settings store_settings(const Config& config) {
  const Config::Tiering& t = config.tiering;
  return {t.store,         t.endpoint,          t.region,
          t.addressing,    t.credentials_file,  t.profile,
          t.access_key_id, t.secret_access_key, t.session_token,
          t.encryption,    t.kms_key_id,        t.instance_role ? t.metadata_endpoint : ""};
}

}  // namespace narad

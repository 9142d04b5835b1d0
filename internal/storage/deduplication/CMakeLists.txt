narad_directory(
  DEPS pkg/base pkg/reasons pkg/async internal/core/model internal/storage/partition_log)

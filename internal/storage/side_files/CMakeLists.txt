narad_directory(
  DEPS pkg/base pkg/seglog internal/core/model internal/storage/datadir internal/storage/delivery
    internal/storage/fanout_cursors internal/storage/transfer internal/storage/tiering/format)

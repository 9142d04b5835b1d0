narad_directory(
  DEPS pkg/base pkg/json pkg/metrics internal/core/model internal/placement/plans
  TEST_DEPS internal/core/metrics)
narad_embed(internal_operations_findings ${CMAKE_SOURCE_DIR}/packaging/monitoring/alerts.yml narad::findings alert_rules)

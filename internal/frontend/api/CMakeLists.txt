narad_directory(
  DEPS pkg/base pkg/reasons pkg/json pkg/env pkg/async pkg/http pkg/jsonschema pkg/metrics internal/core/model
    internal/core/wire internal/cluster/metastore internal/security internal/placement/plans
    internal/messages/interface internal/messages/formats internal/messages/schemas
    internal/operations/interface internal/operations/findings internal/frontend/responses internal/frontend/ui
  TEST_DEPS pkg/sim internal/core/metrics)
narad_embed(internal_frontend_api openapi.json narad::api openapi_document)

narad_directory(DEPS pkg/base pkg/env pkg/async pkg/json pkg/http pkg/metrics pkg/jsonschema
                     internal/core/model internal/core/wire internal/cluster/metastore internal/security internal/placement/plans internal/frontend/ui
                     internal/messages/interface
                TEST_DEPS pkg/sim internal/core/metrics)
narad_embed(internal_frontend_api openapi.json narad::api openapi_document)

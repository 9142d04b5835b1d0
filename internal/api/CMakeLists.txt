narad_directory(DEPS pkg/base pkg/env pkg/async pkg/json pkg/http pkg/metrics pkg/jsonschema
                     internal/model internal/wire internal/metastore internal/security internal/plans internal/ui
                     internal/broker/interface
                TEST_DEPS pkg/sim internal/metrics)
narad_embed(internal_api openapi.json narad::api openapi_document)

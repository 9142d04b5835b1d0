narad_directory(DEPS pkg/base pkg/env pkg/async pkg/jsonschema pkg/metrics internal/cluster/metastore)

narad_directory(DEPS pkg/base pkg/reasons pkg/json)

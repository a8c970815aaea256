// A Redis module that only registers its name. Debian has no package with redismodule.h.

// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" int RedisModule_OnLoad(void* context, void*, int) {
  // The context begins with the function that looks up the rest of the API.
  using GetApi = int (*)(const char* name, void* function);
  const GetApi get_api = *static_cast<GetApi*>(context);

  // Fail on a second load, as every module does.
  int (*is_name_busy)(const char* name) = nullptr;
  if (get_api("RedisModule_IsModuleNameBusy", static_cast<void*>(&is_name_busy)) != 0) return 1;
  if (is_name_busy("empty") != 0) return 1;

  void (*set_attributes)(void* context, const char* name, int version, int api_version) = nullptr;
  if (get_api("RedisModule_SetModuleAttribs", static_cast<void*>(&set_attributes)) != 0) return 1;
  set_attributes(context, "empty", 1, 1);
  return 0;
}

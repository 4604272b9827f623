#ifdef __cplusplus
extern "C"
#endif
void call_libraries(const char *text);

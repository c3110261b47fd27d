/* json_report_decode: decodes JSON into the structs of wire/report_codec.h.
 *
 * Keys that the table lacks come from a newer release, and are skipped. An optional field that is
 * missing or null is unknown. A missing required field, or a value of another type, makes the whole
 * report malformed. */
#ifndef TOYSTORE_FS_CORE_STORE_JSON_REPORT_DECODE_H
#define TOYSTORE_FS_CORE_STORE_JSON_REPORT_DECODE_H

#include "wire/reports.h"

struct json_t; /* jansson.h conflicts with base/json.h */

/* Returns a pointer to the type T, or NULL if `text` is malformed. The result owns all that it
 * points to, and the caller frees it with report_free(). */
#define REPORT_DECODE(T, text) ((REQUIRED_##T *)report_decode(&T##_type, text))
void *report_decode(const struct report_type *type, struct slice text);
/* Like REPORT_DECODE(), but frees `text`, a C string. Returns NULL if that is NULL. */
#define REPORT_TAKE(T, text) ((REQUIRED_##T *)report_take(&T##_type, text))
void *report_take(const struct report_type *type, char *text);
void report_free(void *report); /* frees a decoded report; accepts NULL */
/* Like REPORT_DECODE() for a parsed value, which may be NULL. The result belongs to `arena`. */
#define REPORT_READ(T, arena, json) ((REQUIRED_##T *)report_read(&T##_type, arena, json))
void *report_read(const struct report_type *type, struct arena *arena, struct json_t *json);

/* Returns the JSON from which `report` was decoded, for output that must keep the keys of newer
 * releases. The report owns it. Changing it does not affect the struct. */
struct json_t *report_source(void *report);
/* Returns an arena that is freed with `report`. */
struct arena *report_arena(void *report);
/* Return a deep copy of `*value`, whose numbers are at most INT64_MAX: as if REPORT_DECODE() had
 * returned it, or as a new value of jansson. */
#define REPORT_CLONE(T, value)                                                                     \
    ((REQUIRED_##T *)report_clone(&T##_type, (const REQUIRED_##T *){value}))
void *report_clone(const struct report_type *type, const void *value);
#define REPORT_TO_JSON(T, value) report_to_json(&T##_type, (const REQUIRED_##T *){value})
struct json_t *report_to_json(const struct report_type *type, const void *value);

/* Decodes the status of the member `id`. Returns NULL if `cluster` is NULL, the member has not
 * answered, its report is malformed, or another member has answered at its address. */
struct status_report *cluster_decode_status(const struct cluster_report *cluster, const char *id);

#endif

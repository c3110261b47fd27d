/* The texts of object lock: modes, dates, and the documents that carry them. No I/O. */
#ifndef TOYSTORE_FS_S3_VERSIONS_OBJECT_LOCK_PARSER_H
#define TOYSTORE_FS_S3_VERSIONS_OBJECT_LOCK_PARSER_H

#include "s3/errors.h"
#include "s3/xml.h"
#include "vfs/versions/versions.h"

enum { S3_LOCK_DATE_SIZE = 48 };

/* Returns the S3 name of a retention mode; "" for no retention. */
const char *s3_lock_mode_name(enum retention_mode mode);
/* Formats a retention date like 2030-01-02T03:04:05.000Z. */
void s3_lock_date_format(int64_t until_ms, char ret[S3_LOCK_DATE_SIZE]);

/* Parses a retention's mode and date, which may be NULL, into `*lock`. Returns false if one is
 * malformed, or only one is given. */
bool s3_retention_parse(const char *mode, const char *date, struct version_lock *lock);
/* Parses a legal hold's status, which may be NULL, into `*lock`. Returns false if it is
 * malformed. */
bool s3_legal_hold_parse(const char *status, struct version_lock *lock);

/* Sets object lock and the default retention from an ObjectLockConfiguration. Returns S3_OK,
 * S3_MALFORMED_XML or S3_INVALID_RETENTION_PERIOD. */
enum s3_error s3_lock_configuration_parse(const struct s3_element *document,
                                          struct bucket_settings *settings);
/* Returns when the bucket's default retention ends for a version created at `now_ns`, in
 * milliseconds since the epoch. The period counts from the whole second, like Last-Modified, so
 * that a client's "now plus the period" never shortens it. */
int64_t s3_default_retention_end(const struct bucket_settings *settings, int64_t now_ns);

#endif

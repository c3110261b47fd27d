/* bucket_settings_format: the settings of an S3 bucket (vfs/bucket_settings.h), and their encoding.
 * It does no I/O. */
#ifndef TOYSTORE_FS_STORE_BUCKET_SETTINGS_FORMAT_H
#define TOYSTORE_FS_STORE_BUCKET_SETTINGS_FORMAT_H

#include "base/buf.h"

/* The values of these two enums are part of the stored format. */
enum bucket_versioning {
    BUCKET_UNVERSIONED,
    BUCKET_VERSIONING_ENABLED,
    BUCKET_VERSIONING_SUSPENDED
};
enum retention_mode { RETENTION_NONE, RETENTION_GOVERNANCE, RETENTION_COMPLIANCE };

enum { BUCKET_LIFECYCLE_SIZE_MAX = 512 * 1024 };

/* The zero value is a bucket without settings. */
struct bucket_settings {
    enum bucket_versioning versioning;
    bool object_lock;
    enum retention_mode default_mode; /* object lock retention mode for new object versions */
    /* default retention period; exactly one is set if there is a default mode */
    uint32_t default_days, default_years;
    struct slice lifecycle; /* the lifecycle rules as S3's XML document; empty: none */
    /* true if the lifecycle rules came from a restore or mirror, and are inactive */
    bool lifecycle_paused;
};

/* Decodes a bucket's settings; an empty value gives the defaults. Returns false if the value is
 * malformed or in a newer format. ret->lifecycle borrows from `value`. */
bool bucket_settings_decode(struct slice value, struct bucket_settings *ret);
void bucket_settings_encode(const struct bucket_settings *settings, struct buf *out);
/* Returns NULL if a bucket may go from `from` to `to`, and otherwise the rule that forbids it:
 * versioning is never undone, object lock is never switched off, and it needs versioning. */
const char *bucket_settings_check(const struct bucket_settings *from,
                                  const struct bucket_settings *to);

#endif

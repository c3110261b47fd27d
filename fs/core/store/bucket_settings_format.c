/* The record of a bucket's settings is one MessagePack array with the fields of struct
 * bucket_settings, in their order. Backups and mirrors carry the same bytes. */
#include "fs/core/store/bucket_settings_format.h"

#include "wire/cursor.h"
#include "wire/pack.h"

enum { FIELDS = 7 };

static const char *check_state(const struct bucket_settings *settings)
{
    bool has_default = settings->default_mode != RETENTION_NONE;
    if (settings->object_lock && settings->versioning != BUCKET_VERSIONING_ENABLED)
        return "a bucket with object lock must keep versioning enabled";
    if (has_default && !settings->object_lock)
        return "a default retention needs object lock";
    if ((settings->default_days != 0) + (settings->default_years != 0) != has_default)
        return "a default retention has a mode, and either days or years";
    if (settings->lifecycle.size > BUCKET_LIFECYCLE_SIZE_MAX)
        return "the lifecycle rules of a bucket can have 512 KiB";
    return NULL;
}

const char *bucket_settings_check(const struct bucket_settings *from,
                                  const struct bucket_settings *to)
{
    if (from->versioning != BUCKET_UNVERSIONED && to->versioning == BUCKET_UNVERSIONED)
        return "versioning can be suspended, but not undone";
    if (from->object_lock && !to->object_lock)
        return "object lock cannot be switched off";
    return check_state(to);
}

bool bucket_settings_decode(struct slice value, struct bucket_settings *ret)
{
    *ret = (struct bucket_settings){0};
    if (value.size == 0)
        return true;
    struct cursor cursor = cursor_of(value);
    uint32_t count;
    uint64_t versioning, mode, days, years;
    if (!cursor_array(&cursor, &count) || count != FIELDS || !cursor_u64(&cursor, &versioning) ||
        !cursor_bool(&cursor, &ret->object_lock) || !cursor_u64(&cursor, &mode) ||
        !cursor_u64(&cursor, &days) || !cursor_u64(&cursor, &years) ||
        !cursor_bytes(&cursor, &ret->lifecycle) || !cursor_bool(&cursor, &ret->lifecycle_paused) ||
        cursor.at != cursor.end || versioning > BUCKET_VERSIONING_SUSPENDED ||
        mode > RETENTION_COMPLIANCE || days > UINT32_MAX || years > UINT32_MAX)
        return false;
    ret->versioning = (enum bucket_versioning)versioning;
    ret->default_mode = (enum retention_mode)mode;
    ret->default_days = (uint32_t)days;
    ret->default_years = (uint32_t)years;
    return check_state(ret) == NULL;
}

void bucket_settings_encode(const struct bucket_settings *settings, struct buf *out)
{
    pack_array(out, FIELDS);
    pack_u64(out, settings->versioning);
    pack_bool(out, settings->object_lock);
    pack_u64(out, settings->default_mode);
    pack_u64(out, settings->default_days);
    pack_u64(out, settings->default_years);
    pack_bytes(out, settings->lifecycle);
    pack_bool(out, settings->lifecycle_paused && settings->lifecycle.size > 0);
}

/* bucket_rename_tracking: see bucket_rename_tracking.h. A bucket whose settings cannot be read
 * counts as locked. */
#include "fs/core/entries/bucket_rename_tracking.h"

#include "fs/core/store/s3_bucket_xattr.h"
#include "fs/core/store/bucket_name.h"
#include "fs/core/store/bucket_settings_format.h"
#include "fs/core/store/renamed_locked_buckets.h"
#include "fs/core/store/internal_record_io.h"
#include "fs/core/store/keys.h"

#include "rules/hidden_bucket_dirs.h"

#include <stdlib.h>

struct watch {
    struct fs *fs;
    struct displacement change;
    void (*done)(void *arg, int error);
    void *arg;
};

static struct slice top_level_name(struct slice key)
{
    return key.size > 0 && key_parent_of(key).size == 0 ? key : slice_str("");
}

static void begin_on_settings(void *arg, int error, const char *why, struct slice value)
{
    struct watch watch = *(struct watch *)arg;
    struct bucket_settings settings;
    (void)why;
    free(arg);
    if (error == 0 && bucket_settings_decode(value, &settings) && !settings.object_lock)
        watch.done(watch.arg, 0);
    else
        displaced_buckets_change(&watch.fs->face, watch.change, watch.done, watch.arg);
}

void bucket_watch_begin(struct fs *fs, const struct seen *seen, struct slice from, struct slice to,
                        void (*done)(void *arg, int error), void *arg)
{
    if (!seen_has_bucket_mark(seen) || !bucket_key_is_served(from)) {
        done(arg, 0);
        return;
    }
    char key[PART_KEY_SIZE_MAX];
    struct op_id id = op_from_public(seen->file);
    struct watch *watch = base_alloc(sizeof *watch);
    *watch =
        (struct watch){fs, {DISPLACEMENT_BEGINS, seen->file, from, top_level_name(to)}, done, arg};
    key_part(key, KEY_BUCKETS, &id, NULL);
    internal_record_read(&fs->face, key, begin_on_settings, watch);
}

static void settle(struct fs *fs, enum displacement_kind kind, const struct seen *seen,
                   struct slice key, void (*done)(void *arg, int error), void *arg)
{
    struct displacement change = {kind, seen->file, slice_str(""), top_level_name(key)};
    if (seen_has_bucket_mark(seen))
        displaced_buckets_change(&fs->face, change, done, arg);
    else
        done(arg, 0);
}

void bucket_watch_end(struct fs *fs, const struct seen *seen, struct slice key,
                      void (*done)(void *arg, int error), void *arg)
{
    settle(fs, DISPLACEMENT_ENDS, seen, key, done, arg);
}

void bucket_watch_drop(struct fs *fs, const struct seen *seen, void (*done)(void *arg, int error),
                       void *arg)
{
    settle(fs, DISPLACEMENT_CONFIRMED, seen, slice_str(""), done, arg);
}

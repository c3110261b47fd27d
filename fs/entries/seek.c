/* seek: see entries/seek.h.
 *
 *   1. it is at its old name still, or that remembers where it went;
 *   2. else a file has a record, which lists its names. Each rename puts the record between its new
 *      name and the end of the old one: who has missed both finds another version then;
 *   3. a directory that was renamed has a home.
 *
 * Enters from inodes/refresh.c and requests/by_handle.c; leaves to entries/look.c, chunks/links.c
 * and entries/home.c. */
#include "entries/seek.h"
#include "chunks/links.h"
#include "entries/marks.h"

#include <stdlib.h>

enum { LOOKS_MAX = 1000 };

struct seeking {
    struct fs *fs;
    struct toystore_op file;
    struct slice key; /* owned: where it is looked for */
    bool brief;
    unsigned looks;
    struct trail trail;
    struct links_version record; /* of the file: its names, */
    size_t name;                 /* and which of them comes next */
    uint64_t asked_ns;           /* for the record */
    bool in_buckets;
    struct toystore_op said; /* the version of its home that named the key */
    seek_done_fn *done;
    void *arg;
};

static void seek_end(struct seeking *seeking, int error, struct slice key, const struct seen *seen)
{
    seeking->done(seeking->arg, error, key, seen);
    links_version_free(&seeking->record);
    slice_free(seeking->key);
    free(seeking);
}

static void seek_fail(struct seeking *seeking, int error)
{
    seek_end(seeking, error, slice_of(NULL, 0), &(struct seen){0});
}

static void seek_at(struct seeking *seeking, struct slice key);
static void seek_next_name(struct seeking *seeking);

static void seek_seen(void *arg, int error, const struct seen *seen)
{
    struct seeking *seeking = arg;
    struct slice to;
    if (error == 0 && op_equal(&seen->file, &seeking->file))
        seek_end(seeking, 0, seeking->key, seen);
    else if (error < 0 && error != -ENOENT)
        seek_fail(seeking, error);
    else if (++seeking->looks > LOOKS_MAX)
        seek_fail(seeking, -EBUSY);
    else if (op_none(&seeking->record.op) &&
             moves_follow(&seeking->trail, seen, &seeking->file, &to))
        seek_at(seeking, to);
    else
        seek_next_name(seeking);
}

static void seek_at(struct seeking *seeking, struct slice key)
{
    struct slice before = seeking->key;
    seeking->key = slice_of(base_string(key), key.size);
    slice_free(before);
    if (seeking->brief)
        glance(seeking->fs, seeking->key, 0, seek_seen, seeking);
    else
        look(seeking->fs, seeking->key, seek_seen, seeking);
}

/* Others may rename it while it is looked for at home. */
static void seek_home_read(void *arg, int error, struct slice key, const struct toystore_op *said)
{
    struct seeking *seeking = arg;
    if (error < 0 || key.size == 0 || op_equal(said, &seeking->said)) {
        seek_fail(seeking, error < 0 ? error : -ENOENT);
        return;
    }
    seeking->said = *said;
    seek_at(seeking, key);
}

static void seek_end_in_record(struct seeking *seeking, const struct toystore_version *version)
{
    struct seen seen = {.at_ns = seeking->asked_ns,
                        .kind = TOYSTORE_REFERENCE,
                        .file = seeking->file,
                        .attributes = version->attributes,
                        .links = (unsigned)file_names_links(&seeking->record.names)};
    seen_take_record(&seen, version);
    seek_end(seeking, 0, slice_of(NULL, 0), &seen);
    seen_free(&seen);
}

static void seek_record_read(void *arg, const struct toystore_result *result)
{
    struct seeking *seeking = arg;
    struct toystore_op before = seeking->record.op;
    int error = links_take(&seeking->record, result);
    if (error == -ENOENT) {
        home_of(seeking->fs, &seeking->file, seek_home_read, seeking);
    } else if (error < 0) {
        seek_fail(seeking, error);
    } else if (seeking->in_buckets) {
        seek_end_in_record(seeking, &result->versions[0]);
    } else if (op_equal(&before, &seeking->record.op)) {
        seek_fail(seeking, -ENOENT);
    } else {
        seeking->name = 0;
        seek_next_name(seeking);
    }
}

static void seek_next_name(struct seeking *seeking)
{
    while (seeking->name < seeking->record.names.count) {
        struct slice key = seeking->record.names.items[seeking->name++].key;
        if (!file_name_is_bucket(key)) {
            seek_at(seeking, key);
            return;
        }
        seeking->in_buckets = true;
    }
    seeking->asked_ns = fs_now_ns(seeking->fs);
    links_get(seeking->fs, &seeking->file, 0, seek_record_read, seeking);
}

void seek(struct fs *fs, const struct toystore_op *file, struct slice key, bool brief,
          seek_done_fn *done, void *arg)
{
    struct seeking *seeking = base_alloc(sizeof *seeking);
    *seeking = (struct seeking){.fs = fs, .file = *file, .brief = brief, .done = done, .arg = arg};
    seeking->record.file = *file;
    if (key.size > 0)
        seek_at(seeking, key);
    else
        seek_next_name(seeking);
}

/* seek: see entries/seek.h.
 *
 *   1. it is at its old name still, or that remembers where it went;
 *   2. else a file has a record, which lists its names. Each rename puts the record between its new
 *      name and the end of the old one: who has missed both finds another version then;
 *   3. a directory that was renamed has a home;
 *   4. a small file that its maker has moved has no record, and a new file at its old name
 *      remembers nothing. Mostly it stands beside that, as a rotated log does.
 *
 * Enters from inodes/refresh.c and requests/by_handle.c; leaves to entries/look.c, chunks/links.c
 * and entries/home.c. */
#include "entries/seek.h"
#include "chunks/links.h"
#include "entries/marks.h"

#include <stdlib.h>

enum { LOOKS_MAX = 1000, PAGE_ENTRIES = 1000, PAGES_MAX = 20 };

struct seeking {
    struct fs *fs;
    struct toystore_op file;
    struct slice key; /* owned: where it is looked for */
    unsigned how;
    unsigned looks, pages;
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
    if (seeking->how & SEEK_BRIEF)
        glance(seeking->fs, seeking->key, 0, seek_seen, seeking);
    else
        look(seeking->fs, seeking->key, seek_seen, seeking);
}

static void seek_beside(struct seeking *seeking, uint64_t after);

static void seek_listed(void *arg, const struct toystore_result *result)
{
    struct seeking *seeking = arg;
    int error = error_of(result);
    if (error < 0) {
        seek_fail(seeking, error == -ENOTDIR ? -ENOENT : error);
        return;
    }
    for (size_t i = 0; i < result->entry_count; i++) {
        const struct toystore_entry *entry = &result->entries[i];
        struct slice key;
        if (!kind_is_file(entry->kind) || !op_equal(&entry->attributes.file, &seeking->file) ||
            name_join(key_parent_of(seeking->key), slice_from(entry->name), &key) < 0)
            continue;
        seek_at(seeking, key);
        slice_free(key);
        return;
    }
    if (result->more && result->entry_count > 0)
        seek_beside(seeking, result->entries[result->entry_count - 1].cookie);
    else
        seek_fail(seeking, -ENOENT);
}

/* Beside the last name that its trail leads to. */
static void seek_beside(struct seeking *seeking, uint64_t after)
{
    struct toystore_request request = {.type = TOYSTORE_LIST,
                                       .key = bytes_of(key_parent_of(seeking->key)),
                                       .after = after,
                                       .limit = PAGE_ENTRIES};
    if (++seeking->pages <= PAGES_MAX)
        fs_submit(seeking->fs, &request, seek_listed, seeking);
    else
        seek_fail(seeking, -ENOENT);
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
    if (error == -ENOENT && (seeking->how & SEEK_BESIDE)) {
        seek_beside(seeking, 0);
    } else if (error == -ENOENT) {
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

void seek(struct fs *fs, const struct toystore_op *file, struct slice key, unsigned how,
          seek_done_fn *done, void *arg)
{
    struct seeking *seeking = base_alloc(sizeof *seeking);
    *seeking = (struct seeking){.fs = fs, .file = *file, .how = how, .done = done, .arg = arg};
    seeking->record.file = *file;
    if (key.size > 0)
        seek_at(seeking, key);
    else
        seek_next_name(seeking);
}

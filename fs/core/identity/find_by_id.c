/* find_by_id: finds a file or directory by its FILEID (see identity/find_by_id.h). It tries, in
 * order:
 *
 *   1. The old name, and the forwarding pointers that start there.
 *   2. The names in the file record. A rename puts the record after it creates the new name and
 *      before it deletes the old one, so a search that misses both finds a new record version.
 *   3. The location record of a renamed directory.
 *   4. The other entries in the same directory. An inline file that its creating session renamed
 *      has no record, and a new file at its old name has no forwarding pointer. Usually the file
 *      stays in its directory, as a rotated log does. */
#include "fs/core/identity/find_by_id.h"
#include "fs/core/chunks/hard_links.h"
#include "fs/core/entries/rename_intent.h"
#include "fs/core/identity/inline_file_identity.h"

#include <stdlib.h>

enum { READS_MAX = 1000, PAGE_ENTRIES = 1000, PAGES_MAX = 20 };

struct search {
    struct fs *fs;
    struct toystore_op file;
    struct slice key; /* owned: the name being tried */
    unsigned how;
    unsigned reads, pages;
    struct trail trail;
    struct links_version record; /* the file record, with its names */
    size_t name;                 /* index of the next name to try */
    uint64_t requested_ns;       /* when the record was requested */
    bool in_buckets;
    struct toystore_op location_op; /* version of the location record that gave `key` */
    find_by_id_done_fn *done;
    void *arg;
};

static void search_end(struct search *search, int error, struct slice key, const struct seen *seen)
{
    search->done(search->arg, error, key, seen);
    links_version_free(&search->record);
    slice_free(search->key);
    free(search);
}

static void search_fail(struct search *search, int error)
{
    search_end(search, error, slice_of(NULL, 0), &(struct seen){0});
}

static void search_try_key(struct search *search, struct slice key);
static void search_next_name(struct search *search);

static void search_on_entry_read(void *arg, int error, const struct seen *seen)
{
    struct search *search = arg;
    struct slice to;
    if (error == 0 && op_equal(&seen->file, &search->file))
        search_end(search, 0, search->key, seen);
    else if (error < 0 && error != -ENOENT)
        search_fail(search, error);
    else if (++search->reads > READS_MAX)
        search_fail(search, -EBUSY);
    else if (op_none(&search->record.op) && moves_follow(&search->trail, seen, &search->file, &to))
        search_try_key(search, to);
    else
        search_next_name(search);
}

static void search_try_key(struct search *search, struct slice key)
{
    slice_replace(&search->key, key);
    if (search->how & FIND_BRIEF)
        dentry_stat(search->fs, search->key, 0, search_on_entry_read, search);
    else
        dentry_read(search->fs, search->key, search_on_entry_read, search);
}

static void search_directory(struct search *search, uint64_t after);

static void search_on_listed(void *arg, const struct toystore_result *result)
{
    struct search *search = arg;
    int error = error_of(result);
    if (error < 0) {
        search_fail(search, error == -ENOTDIR ? -ENOENT : error);
        return;
    }
    for (size_t i = 0; i < result->entry_count; i++) {
        const struct toystore_entry *entry = &result->entries[i];
        struct slice key;
        if (!kind_is_file(entry->kind) || !op_equal(&entry->attributes.file, &search->file) ||
            name_join(key_parent_of(search->key), slice_from(entry->name), &key) < 0)
            continue;
        search_try_key(search, key);
        slice_free(key);
        return;
    }
    if (result->more && result->entry_count > 0)
        search_directory(search, result->entries[result->entry_count - 1].cookie);
    else
        search_fail(search, -ENOENT);
}

/* Requests the next listing page, after the cookie `after`, of the directory to which the
 * forwarding pointers led, to find the file among its entries. Fails the search with -ENOENT after
 * PAGES_MAX pages. */
static void search_directory(struct search *search, uint64_t after)
{
    struct toystore_request request = {.type = TOYSTORE_LIST,
                                       .key = bytes_of(key_parent_of(search->key)),
                                       .after = after,
                                       .limit = PAGE_ENTRIES};
    if (++search->pages <= PAGES_MAX)
        fs_submit(search->fs, &request, search_on_listed, search);
    else
        search_fail(search, -ENOENT);
}

/* Continues the search at the key in the directory's location record. Fails the search if there is
 * no such key, or if this version of the record was already tried. The directory may be renamed
 * again during the search. */
static void search_on_location_read(void *arg, int error, struct slice key,
                                    const struct toystore_op *location_op)
{
    struct search *search = arg;
    if (error < 0 || key.size == 0 || op_equal(location_op, &search->location_op)) {
        search_fail(search, error < 0 ? error : -ENOENT);
        return;
    }
    search->location_op = *location_op;
    search_try_key(search, key);
}

static void search_end_with_record(struct search *search, const struct toystore_version *version)
{
    struct seen seen = {.at_ns = search->requested_ns,
                        .kind = TOYSTORE_REFERENCE,
                        .file = search->file,
                        .attributes = version->attributes,
                        .links = (unsigned)file_names_links(&search->record.names)};
    seen_take_record(&seen, version);
    search_end(search, 0, slice_of(NULL, 0), &seen);
    seen_free(&seen);
}

static void search_on_record_read(void *arg, const struct toystore_result *result)
{
    struct search *search = arg;
    struct toystore_op before = search->record.op;
    int error = links_take(&search->record, result);
    if (error == -ENOENT && (search->how & FIND_IN_DIRECTORY)) {
        search_directory(search, 0);
    } else if (error == -ENOENT) {
        dir_location_read(search->fs, &search->file, search_on_location_read, search);
    } else if (error < 0) {
        search_fail(search, error);
    } else if (search->in_buckets) {
        search_end_with_record(search, &result->versions[0]);
    } else if (op_equal(&before, &search->record.op)) {
        search_fail(search, -ENOENT);
    } else {
        search->name = 0;
        search_next_name(search);
    }
}

static void search_next_name(struct search *search)
{
    while (search->name < search->record.names.count) {
        struct slice key = search->record.names.items[search->name++].key;
        if (!file_name_is_bucket(key)) {
            search_try_key(search, key);
            return;
        }
        search->in_buckets = true;
    }
    search->requested_ns = fs_now_ns(search->fs);
    links_get(search->fs, &search->file, 0, search_on_record_read, search);
}

void find_by_id(struct fs *fs, const struct toystore_op *file, struct slice key, unsigned how,
                find_by_id_done_fn *done, void *arg)
{
    struct search *search = base_alloc(sizeof *search);
    *search = (struct search){.fs = fs, .file = *file, .how = how, .done = done, .arg = arg};
    search->record.file = *file;
    if (key.size > 0)
        search_try_key(search, key);
    else
        search_next_name(search);
}

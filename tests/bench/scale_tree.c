/* The tree store. The bucket "data" has directories pNNN, each with up to 100 directories dNNN.
 * Each of those has 1,000 files file-NNN and 20 tombstones. The even files are inline, and every
 * tenth of them has an old version in a snapshot. The odd ones are sparse, and have a file record
 * and one small chunk. */
#include "scale_keys.h"

#include "fs/core/chunks/file_record.h"
#include "rules/key.h"
#include "wire/record.h"

#include <stdio.h>
#include <sys/stat.h>

enum {
    TOMBSTONES_PER_DIRECTORY = 20,
    NAMES_PER_DIRECTORY = FILES_PER_DIRECTORY + TOMBSTONES_PER_DIRECTORY,
    DIRECTORIES_PER_PARENT = 100,
    OLD_VERSION_EVERY = 20,
    SPARSE_BYTES = 64 << 10
};

static uint64_t directory_count(const struct scale_store *store)
{
    return store->files / FILES_PER_DIRECTORY;
}

static uint64_t parent_count(const struct scale_store *store)
{
    return (directory_count(store) + DIRECTORIES_PER_PARENT - 1) / DIRECTORIES_PER_PARENT;
}

static uint64_t tree_count(const struct scale_store *store)
{
    return store->files + parent_count(store) + directory_count(store) * (1 + NAMES_PER_DIRECTORY) +
           1;
}

static void append_name(struct buf *key, struct op_id directory, const char *stem, uint64_t number)
{
    char name[32];
    key_entries(key, slice_of(NULL, 0), TOYSTORE_FLAG_APART, &directory, slice_of(NULL, 0));
    int size = snprintf(name, sizeof name, "/%s%03llu", stem, (unsigned long long)number);
    buf_append(key, name, (size_t)size);
}

static void append_file_name(struct buf *key, uint64_t file)
{
    append_name(key, scale_id(ID_DIRECTORY, file / FILES_PER_DIRECTORY), "file-",
                file % FILES_PER_DIRECTORY);
}

static void make_chunk(struct scale_key *ret, uint64_t file)
{
    struct op_id chunk = scale_id(ID_CHUNK, file);
    struct version version = ret->record.reg.version;
    scale_append_part(&ret->key, KEY_CHUNKS, file, &chunk);
    scale_append_content(&ret->value, file);
    version.kind = TOYSTORE_INTERNAL;
    ret->record.reg = (struct reg){.version = version};
}

static void make_file_record(struct scale_key *ret, uint64_t file)
{
    struct buf name = {0}, content = {0};
    append_file_name(&name, file);
    scale_append_content(&content, file);
    struct slice names[] = {buf_slice(&name)};
    struct segment chunk = {.state = SEGMENT_STORED,
                            .chunk = op_to_public(scale_id(ID_CHUNK, file)),
                            .checksum = hash64(buf_slice(&content)),
                            .size = CONTENT_BYTES};
    struct extent extent = {.size = CONTENT_BYTES, .segment = &chunk};
    scale_append_part(&ret->key, KEY_FILES, file, NULL);
    file_record_encode(&ret->value,
                       &(struct file_record){.names = names,
                                             .name_count = 1,
                                             .sure_count = 1,
                                             .extents = {.items = &extent, .count = 1}});
    scale_describe(&ret->record.reg.version, TOYSTORE_INTERNAL, S_IFREG | 0644,
                   scale_id(ID_FILE, file), SPARSE_BYTES);
    buf_free(&name);
    buf_free(&content);
}

static void make_name(const struct scale_store *store, struct scale_key *ret, uint64_t number)
{
    uint64_t directory = number / NAMES_PER_DIRECTORY, place = number % NAMES_PER_DIRECTORY;
    uint64_t file = directory * FILES_PER_DIRECTORY + place;
    struct version *version = &ret->record.reg.version;
    if (place >= FILES_PER_DIRECTORY) {
        append_name(&ret->key, scale_id(ID_DIRECTORY, directory), "gone-",
                    place - FILES_PER_DIRECTORY);
        return;
    }
    append_file_name(&ret->key, file);
    if (file % 2 == 1) {
        scale_describe(version, TOYSTORE_REFERENCE, S_IFREG | 0644, scale_id(ID_FILE, file),
                       SPARSE_BYTES);
        return;
    }
    scale_describe(version, TOYSTORE_FILE, S_IFREG | 0644, scale_id(ID_FILE, file), CONTENT_BYTES);
    scale_append_content(&ret->value, file);
    if (file % OLD_VERSION_EVERY == 0)
        scale_add_old_version(store, ret, file);
}

/* Returns true if *number is below `count`, and otherwise subtracts that. */
static bool is_among(uint64_t *number, uint64_t count)
{
    if (*number < count)
        return true;
    *number -= count;
    return false;
}

static void tree_make(const struct scale_store *store, uint64_t number, struct scale_key *ret)
{
    if (is_among(&number, store->files / 2)) {
        make_chunk(ret, 2 * number + 1);
    } else if (is_among(&number, parent_count(store))) {
        append_name(&ret->key, scale_id(ID_BUCKET, 0), "p", number);
        scale_make_directory(ret, scale_id(ID_PARENT, number));
    } else if (is_among(&number, directory_count(store))) {
        append_name(&ret->key, scale_id(ID_PARENT, number / DIRECTORIES_PER_PARENT), "d",
                    number % DIRECTORIES_PER_PARENT);
        scale_make_directory(ret, scale_id(ID_DIRECTORY, number));
    } else if (is_among(&number, directory_count(store) * NAMES_PER_DIRECTORY)) {
        make_name(store, ret, number);
    } else if (is_among(&number, store->files / 2)) {
        make_file_record(ret, 2 * number + 1);
    } else {
        buf_append(&ret->key, "data", strlen("data"));
        scale_make_directory(ret, scale_id(ID_BUCKET, 0));
    }
}

const struct scale_shape scale_tree = {tree_count, tree_make};

#include "scale_keys.h"

#include "base/prng.h"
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
    CONTENT_BYTES = 100,
    SPARSE_BYTES = 64 << 10
};

/* Each object takes its op ids from a range of its kind. */
enum id_kind { ID_BUCKET, ID_PARENT, ID_DIRECTORY, ID_FILE, ID_CHUNK, ID_PUT };

static struct op_id id_of(enum id_kind kind, uint64_t number)
{
    return (struct op_id){{"scale-store"}, ((uint64_t)kind << 36) + number + 1};
}

static uint64_t directory_count(const struct scale_store *store)
{
    return store->files / FILES_PER_DIRECTORY;
}

static uint64_t parent_count(const struct scale_store *store)
{
    return (directory_count(store) + DIRECTORIES_PER_PARENT - 1) / DIRECTORIES_PER_PARENT;
}

uint64_t scale_key_count(const struct scale_store *store)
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
    append_name(key, id_of(ID_DIRECTORY, file / FILES_PER_DIRECTORY), "file-",
                file % FILES_PER_DIRECTORY);
}

static void append_part(struct buf *key, const char *prefix, uint64_t file,
                        const struct op_id *part)
{
    char text[PART_KEY_SIZE_MAX];
    struct op_id id = id_of(ID_FILE, file);
    struct toystore_bytes bytes = key_part(text, prefix, &id, part);
    buf_append(key, bytes.data, bytes.size);
}

static void append_content(struct buf *out, uint64_t file)
{
    uint8_t content[CONTENT_BYTES];
    struct prng prng;
    prng_seed(&prng, file);
    prng_bytes(&prng, content, sizeof content);
    buf_append(out, content, sizeof content);
}

static void describe(struct version *version, enum toystore_kind kind, uint32_t mode,
                     struct op_id file, uint64_t size)
{
    int64_t time_ns = (int64_t)version->time_us * 1000;
    version->kind = (uint8_t)kind;
    version->attributes =
        (struct toystore_attributes){.mode = mode,
                                     .flags = kind == TOYSTORE_DIRECTORY ? TOYSTORE_FLAG_APART : 0,
                                     .size = size,
                                     .atime_ns = time_ns,
                                     .mtime_ns = time_ns,
                                     .ctime_ns = time_ns,
                                     .file = op_to_public(file)};
}

static void make_directory(struct scale_key *ret, struct op_id id)
{
    describe(&ret->record.reg.version, TOYSTORE_DIRECTORY, S_IFDIR | 0755, id, 0);
}

static void make_chunk(struct scale_key *ret, uint64_t file)
{
    struct op_id chunk = id_of(ID_CHUNK, file);
    struct version version = ret->record.reg.version;
    append_part(&ret->key, KEY_CHUNKS, file, &chunk);
    append_content(&ret->value, file);
    version.kind = TOYSTORE_INTERNAL;
    ret->record.reg = (struct reg){.version = version};
}

static void make_file_record(struct scale_key *ret, uint64_t file)
{
    struct buf name = {0}, content = {0};
    append_file_name(&name, file);
    append_content(&content, file);
    struct slice names[] = {buf_slice(&name)};
    struct segment chunk = {.state = SEGMENT_STORED,
                            .chunk = op_to_public(id_of(ID_CHUNK, file)),
                            .checksum = hash64(buf_slice(&content)),
                            .size = CONTENT_BYTES};
    struct extent extent = {.size = CONTENT_BYTES, .segment = &chunk};
    append_part(&ret->key, KEY_FILES, file, NULL);
    file_record_encode(&ret->value,
                       &(struct file_record){.names = names,
                                             .name_count = 1,
                                             .sure_count = 1,
                                             .extents = {.items = &extent, .count = 1}});
    describe(&ret->record.reg.version, TOYSTORE_INTERNAL, S_IFREG | 0644, id_of(ID_FILE, file),
             SPARSE_BYTES);
    buf_free(&name);
    buf_free(&content);
}

static void add_old_version(const struct scale_store *store, struct scale_key *ret, uint64_t file)
{
    struct reg *reg = &ret->record.reg;
    struct version *old = &ret->old_version.version;
    ret->old_version = (struct past){.since_us = reg->since_us, .version = reg->version};
    old->op = id_of(ID_FILE, file);
    old->value = buf_slice(&ret->value);
    old->checksum = version_checksum(old);
    reg->since_us = store->snapshot_us + 1;
    reg->past = &ret->old_version;
    reg->past_count = 1;
}

static void make_name(const struct scale_store *store, struct scale_key *ret, uint64_t number)
{
    uint64_t directory = number / NAMES_PER_DIRECTORY, place = number % NAMES_PER_DIRECTORY;
    uint64_t file = directory * FILES_PER_DIRECTORY + place;
    struct version *version = &ret->record.reg.version;
    if (place >= FILES_PER_DIRECTORY) {
        append_name(&ret->key, id_of(ID_DIRECTORY, directory), "gone-",
                    place - FILES_PER_DIRECTORY);
        return;
    }
    append_file_name(&ret->key, file);
    if (file % 2 == 1) {
        describe(version, TOYSTORE_REFERENCE, S_IFREG | 0644, id_of(ID_FILE, file), SPARSE_BYTES);
        return;
    }
    describe(version, TOYSTORE_FILE, S_IFREG | 0644, id_of(ID_FILE, file), CONTENT_BYTES);
    append_content(&ret->value, file);
    if (file % OLD_VERSION_EVERY == 0)
        add_old_version(store, ret, file);
}

/* Returns true if *number is below `count`, and otherwise subtracts that. */
static bool is_among(uint64_t *number, uint64_t count)
{
    if (*number < count)
        return true;
    *number -= count;
    return false;
}

void scale_key_make(const struct scale_store *store, uint64_t number, struct scale_key *ret)
{
    struct reg *reg = &ret->record.reg;
    struct op_id put = id_of(ID_PUT, number);
    uint64_t time_us = store->snapshot_us - 1;
    ret->key.size = ret->value.size = 0;
    ret->record = (struct record){.has_register = true};
    *reg = (struct reg){.ballot = store->ballot,
                        .version = {.op = put, .time_us = time_us, .node = store->ballot.node},
                        .recent = {{put.session, put.sequence, time_us, store->ballot.era, 0}},
                        .recent_count = 1,
                        .born = store->ballot.era,
                        .since_us = time_us};
    if (is_among(&number, store->files / 2)) {
        make_chunk(ret, 2 * number + 1);
    } else if (is_among(&number, parent_count(store))) {
        append_name(&ret->key, id_of(ID_BUCKET, 0), "p", number);
        make_directory(ret, id_of(ID_PARENT, number));
    } else if (is_among(&number, directory_count(store))) {
        append_name(&ret->key, id_of(ID_PARENT, number / DIRECTORIES_PER_PARENT), "d",
                    number % DIRECTORIES_PER_PARENT);
        make_directory(ret, id_of(ID_DIRECTORY, number));
    } else if (is_among(&number, directory_count(store) * NAMES_PER_DIRECTORY)) {
        make_name(store, ret, number);
    } else if (is_among(&number, store->files / 2)) {
        make_file_record(ret, 2 * number + 1);
    } else {
        buf_append(&ret->key, "data", strlen("data"));
        make_directory(ret, id_of(ID_BUCKET, 0));
    }
    reg->version.value = buf_slice(&ret->value);
    reg->version.checksum = version_checksum(&reg->version);
}

void scale_key_free(struct scale_key *key)
{
    buf_free(&key->key);
    buf_free(&key->value);
}

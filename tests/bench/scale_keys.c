#include "scale_keys.h"

#include "base/prng.h"
#include "rules/key.h"
#include "wire/record.h"

#include <sys/stat.h>

struct op_id scale_id(enum id_kind kind, uint64_t number)
{
    return (struct op_id){{"scale-store"}, ((uint64_t)kind << 36) + number + 1};
}

void scale_append_part(struct buf *key, const char *prefix, uint64_t file, const struct op_id *part)
{
    char text[PART_KEY_SIZE_MAX];
    struct op_id id = scale_id(ID_FILE, file);
    struct toystore_bytes bytes = key_part(text, prefix, &id, part);
    buf_append(key, bytes.data, bytes.size);
}

void scale_append_content(struct buf *out, uint64_t file)
{
    uint8_t content[CONTENT_BYTES];
    struct prng prng;
    prng_seed(&prng, file);
    prng_bytes(&prng, content, sizeof content);
    buf_append(out, content, sizeof content);
}

void scale_describe(struct version *version, enum toystore_kind kind, uint32_t mode,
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

void scale_make_directory(struct scale_key *ret, struct op_id id)
{
    scale_describe(&ret->record.reg.version, TOYSTORE_DIRECTORY, S_IFDIR | 0755, id, 0);
}

void scale_add_old_version(const struct scale_store *store, struct scale_key *ret, uint64_t file)
{
    struct reg *reg = &ret->record.reg;
    struct version *old = &ret->old_version.version;
    ret->old_version = (struct past){.since_us = reg->since_us, .version = reg->version};
    old->op = scale_id(ID_FILE, file);
    ret->old_value.size = 0;
    scale_append_content(&ret->old_value, file);
    old->value = buf_slice(&ret->old_value);
    old->checksum = version_checksum(old);
    reg->since_us = store->snapshot_us + 1;
    reg->past = &ret->old_version;
    reg->past_count = 1;
}

void scale_key_make(const struct scale_store *store, uint64_t number, struct scale_key *ret)
{
    struct reg *reg = &ret->record.reg;
    struct op_id put = scale_id(ID_PUT, number);
    uint64_t time_us = store->snapshot_us - 1;
    ret->key.size = ret->value.size = ret->extra.size = 0;
    ret->record = (struct record){.has_register = true};
    *reg = (struct reg){.ballot = store->ballot,
                        .version = {.op = put, .time_us = time_us, .node = store->ballot.node},
                        .recent = {{put.session, put.sequence, time_us, store->ballot.era, 0}},
                        .recent_count = 1,
                        .born = store->ballot.era,
                        .since_us = time_us};
    store->shape->make(store, number, ret);
    reg->version.value = buf_slice(&ret->value);
    reg->version.extra = buf_slice(&ret->extra);
    reg->version.checksum = version_checksum(&reg->version);
}

void scale_key_free(struct scale_key *key)
{
    buf_free(&key->key);
    buf_free(&key->value);
    buf_free(&key->extra);
    buf_free(&key->old_value);
}

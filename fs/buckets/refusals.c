/* The changes that object locks have refused; see refusals.h. */
#include "buckets/refusals.h"

#include "base/hash.h"
#include "client/client.h"

#include <endian.h>
#include <stdlib.h>

enum { NAMED_MAX = 20 };

static const char *const texts[] = {
    [REFUSAL_DELETION] = "not deleted, because it is locked here",
    [REFUSAL_REPLACEMENT] = "not replaced, because it is locked here",
    [REFUSAL_RETENTION] = "its retention here is stronger in mode or date, and stays",
    [REFUSAL_HOLD] = "its legal hold here stays",
    [REFUSAL_OBJECT_LOCK] = "object lock stays on here, although it is off there"};

/* The bucket counts by its FILEID: it may be renamed, and another one may get its name. */
static uint64_t hash_of(const struct refusal *refusal)
{
    struct toystore_op bucket = bucket_id(refusal->bucket->node);
    uint64_t hash = hash64_seeded(slice_of(bucket.session, sizeof bucket.session), bucket.sequence);
    hash = hash64_seeded(slice_str(refusal->key ? refusal->key : ""), hash + refusal->kind);
    return htole64(hash64_seeded(slice_of(refusal->id.bytes, VERSION_ID_SIZE), hash));
}

void refusals_withdraw(struct refusals *refusals, struct refusal refusal)
{
    uint64_t hash = hash_of(&refusal);
    free(map_remove(&refusals->current, slice_of(&hash, sizeof hash)));
}

void refusals_add(struct refusals *refusals, struct refusal refusal)
{
    uint64_t hash = hash_of(&refusal);
    free(map_remove(&refusals->current, slice_of(&hash, sizeof hash)));
    map_put(&refusals->current, slice_of(&hash, sizeof hash),
            bucket_message(refusal.bucket, refusal.key, refusal.key ? &refusal.id : NULL,
                           texts[refusal.kind]));
}

void refusals_recall(struct refusals *refusals, struct slice record)
{
    for (size_t at = 0; at + sizeof(uint64_t) <= record.size; at += sizeof(uint64_t))
        map_put(&refusals->reported, slice_of(record.data + at, sizeof(uint64_t)), refusals);
}

bool refusals_have_reported(const struct refusals *refusals, struct refusal refusal)
{
    uint64_t hash = hash_of(&refusal);
    return map_get(&refusals->reported, slice_of(&hash, sizeof hash)) != NULL;
}

size_t refusals_report(const struct refusals *refusals, struct buf *record)
{
    size_t count = 0;
    MAP_EACH(entry, &refusals->current)
    {
        if (map_get(&refusals->reported, map_key(entry)) != NULL)
            continue;
        if (count++ < NAMED_MAX)
            client_say("%s", (const char *)entry->value);
        buf_append(record, entry->key, entry->key_size);
    }
    if (count > 0)
        client_say("object locks have refused %zu change%s, which later runs will not report again",
                   count, count == 1 ? "" : "s");
    return count;
}

void refusals_record_repeated(const struct refusals *refusals, struct buf *record)
{
    MAP_EACH(entry, &refusals->current)
    {
        if (map_get(&refusals->reported, map_key(entry)) != NULL)
            buf_append(record, entry->key, entry->key_size);
    }
}

void refusals_free(struct refusals *refusals)
{
    map_free_with_values(&refusals->current);
    map_free(&refusals->reported);
}

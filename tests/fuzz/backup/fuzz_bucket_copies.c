/* What archives and the mirror's stream say about buckets. A key that is accepted leads nowhere
 * outside its bucket, and encodes to the same key again. */
#include "fuzz.h"

#include "backup/format/bucket_member.h"
#include "mirror/format/buckets.h"
#include "wire/pack.h"

static void check_key(const struct saved_key *saved)
{
    struct saved_key again;
    struct buf bytes = {0};
    assert(saved->key[0] != '/' && strncmp(saved->key, "../", 3) != 0 &&
           !strstr(saved->key, "/../"));
    saved_key_encode(saved, &bytes);
    struct cursor cursor = cursor_of(buf_slice(&bytes));
    assert(saved_key_decode(&cursor, &again) &&
           saved_key_digest(&again) == saved_key_digest(saved));
    saved_key_free(&again);
    buf_free(&bytes);
}

void fuzz_one(struct slice bytes)
{
    static struct key_batch batch;
    struct bucket_list list;
    struct wanted_version wanted;
    for (enum bucket_member_kind kind = 0; kind < BUCKET_MEMBER_UNKNOWN; kind++) {
        char name[BUCKET_MEMBER_NAME_SIZE];
        struct bucket_member member;
        bucket_member_name(kind, 1, NULL, name);
        if (bucket_member_decode(name, bytes, &member) && kind == BUCKET_MEMBER_KEY)
            check_key(&member.saved);
        bucket_member_free(&member);
    }
    if (key_batch_decode(bytes, &batch) && batch.count > 0) {
        struct cursor cursor = cursor_of(slice_of(bytes.data + bytes.size / 2, bytes.size / 2));
        check_key(&batch.keys[batch.count - 1]);
        if (wanted_version_take(&cursor, &batch, &wanted))
            assert(wanted.version < batch.keys[wanted.key].count);
    }
    key_batch_clear(&batch);
    if (bucket_list_decode(bytes, &list) && bucket_list_take_paths(&list, bytes))
        for (size_t i = 0; i < list.count; i++)
            assert(strlen(list.items[i].path) < bytes.size);
    bucket_list_free(&list);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct vfs_xattr tags = {SAVED_XATTR_TAGS, slice_str("a=b")};
    struct saved_version versions[] = {
        {.version = {.id = {{1}}, .size = 5, .lock = {RETENTION_COMPLIANCE, 1800000000000, true}},
         .data = SAVED_IN_FILE,
         .xattrs = &tags,
         .xattr_count = 1},
        {.version = {.id = {{2}}, .is_marker = true}},
        {.data = SAVED_FOLLOWS, .mode = 0644}};
    struct saved_key saved = {
        .key = "a/.b/c", .versions = versions, .count = 1 + prng_below(prng, 3), .is_shown = true};
    uint64_t kind = prng_below(prng, 4);
    if (kind < 2)
        pack_bytes(out, slice_str("photos"));
    if (kind == 0) {
        pack_bytes(out, slice_str(saved.key));
        pack_bytes(out, slice_of(versions[0].version.id.bytes, VERSION_ID_SIZE));
    } else if (kind == 3) {
        bucket_list_append(out, 1, slice_str(""));
    } else {
        saved_key_encode(&saved, out);
    }
}

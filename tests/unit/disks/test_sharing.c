/* Bodies that several keys share (io/disks/shared_chunk_bodies.h), under random changes, crashes,
 * drains and repairs of the index. The test translates and writes each change as the ledger does.
 */
#include "fixture.h"

#include "core/replica/tree.h"
#include "io/disks/shared_chunk_bodies.h"
#include "io/store/stores.h"
#include "rules/key.h"
#include "wire/record.h"

/* Key number N belongs to the origin N % ORIGINS, and is a clone unless it is that origin. */
enum { ORIGINS = 3, KEYS = 4 * ORIGINS, STEPS = 600, BATCH_WRITES_MAX = 8 };

static struct sharing sharing;
static bool has_head[KEYS];
static bool has_body[ORIGINS];

static bool is_used(unsigned origin)
{
    bool used = false;
    for (unsigned key = origin; key < KEYS; key += ORIGINS)
        used = used || has_head[key];
    return used;
}

enum head_state { HEAD_LIVE, HEAD_DELETED, HEAD_REMOVED };

/* Adds the writes that store the key's head, or remove it. */
static void write_head(struct batch *batch, unsigned key, enum head_state head_state)
{
    struct hash128 id = key_token(key_of(key));
    if (head_state == HEAD_REMOVED) {
        batch_remove(batch, TOYSTORE_RECORDS, key_of(key));
        batch_remove(batch, TOYSTORE_TOKENS, slice_of(&id, sizeof id));
        return;
    }
    struct record head = {.has_register = true, .chunk.body_size = BODY_SIZE};
    struct buf record = {0};
    struct buf entry = {0};
    struct buf token = {0};
    head.reg.version.kind = TOYSTORE_FILE;
    head.reg.version.op.sequence = 1;
    head.chunk.deleted_us = head_state == HEAD_DELETED;
    if (key >= ORIGINS)
        head.chunk.origin = key_of(key % ORIGINS);
    record_encode(&record, &head);
    entry_encode(&entry, &(struct entry){.record = buf_slice(&record)});
    token_encode(&token, &id, key_of(key));
    batch_put_blob(batch, TOYSTORE_RECORDS, key_of(key), buf_take(&entry));
    batch_put_blob(batch, TOYSTORE_TOKENS, slice_of(&id, sizeof id), buf_take(&token));
    buf_free(&record);
}

static void write_batch(struct batch *batch)
{
    struct toystore_write writes[BATCH_WRITES_MAX];
    assert_in_range(batch->count, 0, BATCH_WRITES_MAX);
    for (size_t i = 0; i < batch->count; i++)
        writes[i] =
            (struct toystore_write){.space = batch->writes[i].space,
                                    .remove = batch->writes[i].remove,
                                    .key = slice_to_public(blob_slice(batch->writes[i].key)),
                                    .value = slice_to_public(blob_slice(batch->writes[i].value))};
    assert_int_equal(fixture.bodies->ops->write(fixture.bodies, writes, batch->count, &batch->body,
                                                batch->body.kind != BODY_UNCHANGED),
                     0);
    batch_free(batch);
}

static void check_key_counts(void)
{
    for (unsigned origin = 0; origin < ORIGINS; origin++) {
        uint32_t keys = 0;
        for (unsigned key = origin; key < KEYS; key += ORIGINS)
            keys += has_head[key];
        if (sharing_is_origin(&sharing, key_of(origin)))
            assert_int_equal(sharing_count_keys(&sharing, key_of(origin)), keys);
        else
            assert_true(keys <= 1);
    }
}

static void change(enum body_change_kind kind, unsigned key)
{
    unsigned origin = key % ORIGINS;
    struct batch batch = {0};
    uint64_t ticket = 0;
    check_key_counts();
    if (kind == BODY_ATTACH)
        assert_int_equal(stage(origin, 0, &ticket), 0);
    write_head(&batch, key, kind == BODY_REMOVE ? HEAD_REMOVED : HEAD_LIVE);
    batch.body =
        (struct body_change){.kind = kind, .key = blob_copy(key_of(key)), .ticket = ticket};
    if (kind == BODY_SHARE)
        batch.body.origin = blob_copy(key_of(origin));
    if (sharing_concerns(&sharing, &batch.body))
        sharing_translate(&sharing, &batch,
                          kind == BODY_SHARE &&
                              fixture.bodies->ops->knows(fixture.bodies, key_of(origin)));
    write_batch(&batch);
    has_head[key] = kind != BODY_REMOVE;
    has_body[origin] =
        kind == BODY_ATTACH || (has_body[origin] && kind != BODY_RENEW && is_used(origin));
}

/* Makes one of the changes that chunk_body_commit.c can make to the key. */
static void change_randomly(struct prng *prng)
{
    unsigned key = (unsigned)prng_below(prng, KEYS);
    uint64_t draw = prng_below(prng, 10);
    if (has_head[key])
        change(draw < 7 ? BODY_REMOVE : draw < 9 ? BODY_ATTACH : BODY_RENEW, key);
    else if (key < ORIGINS)
        change(draw < 5 ? BODY_ATTACH : BODY_WANT, key);
    else if (draw < 4)
        change(BODY_SHARE, key);
}

static bool is_key(const struct blob *blob, unsigned number)
{
    return blob != NULL && slice_equal(blob_slice(blob), key_of(number));
}

static void assert_origin_follows_model(unsigned origin)
{
    assert_int_equal(load(origin), has_body[origin] ? 0 : is_used(origin) ? -ENODATA : -ENOENT);
    struct blob *holder = sharing_holder(&sharing, key_of(origin));
    bool holder_has_head = false;
    for (unsigned key = origin; key < KEYS; key += ORIGINS) {
        struct blob *stored = sharing_resolve(&sharing, key_of(key));
        /* A key without a head must not lead to a body. */
        if (has_head[key] || is_used(origin))
            assert_int_equal(is_key(stored, origin), has_head[key]);
        holder_has_head = holder_has_head || (has_head[key] && is_key(holder, key));
        blob_unref(&stored);
    }
    assert_int_equal(holder_has_head, is_used(origin));
    blob_unref(&holder);
}

static void assert_follows_model(void)
{
    size_t missing = 0;
    for (unsigned origin = 0; origin < ORIGINS; origin++) {
        assert_origin_follows_model(origin);
        missing += is_used(origin) && !has_body[origin];
    }
    assert_int_equal(count_listed(), missing);
}

static void remove_all(enum toystore_space space)
{
    for (unsigned key = 0; key < KEYS; key++)
        if (has_head[key])
            change(BODY_REMOVE, key);
    assert_follows_model();
    sharing_open(&sharing, fixture.store, space);
    assert_false(sharing.in_use);
}

static void the_plain_store_frees_a_body_with_its_last_key(void **state)
{
    struct prng prng;
    (void)state;
    prng_seed(&prng, 1);
    start_plain();
    sharing_open(&sharing, fixture.store, TOYSTORE_LISTING);
    for (int step = 0; step < STEPS; step++) {
        change_randomly(&prng);
        assert_follows_model();
    }
    remove_all(TOYSTORE_LISTING);
}

static void keep_for_snapshots(unsigned key)
{
    struct batch batch = {0};
    write_head(&batch, key, HEAD_DELETED);
    write_batch(&batch);
}

static void assert_holder_is(unsigned key)
{
    struct blob *holder = sharing_holder(&sharing, key_of(0));
    assert_true(is_key(holder, key));
    blob_unref(&holder);
}

static void a_missing_body_is_listed_under_a_live_chunk(void **state)
{
    (void)state;
    start_plain();
    sharing_open(&sharing, fixture.store, TOYSTORE_LISTING);
    change(BODY_WANT, 0);
    change(BODY_SHARE, ORIGINS);
    change(BODY_SHARE, 2 * ORIGINS);
    assert_holder_is(0);
    keep_for_snapshots(0);
    assert_holder_is(ORIGINS);
    keep_for_snapshots(ORIGINS);
    assert_holder_is(2 * ORIGINS);
    keep_for_snapshots(2 * ORIGINS);
    change(BODY_REMOVE, 0);
    assert_holder_is(ORIGINS);
    remove_all(TOYSTORE_LISTING);
}

static int lose_row(void *arg, struct slice key, struct slice value)
{
    struct toystore_write write = {
        .space = ROCKSDB_BODY_INDEX, .remove = true, .key = slice_to_public(key)};
    (void)arg, (void)value;
    return fixture.store->ops->write(fixture.store, &write, 1);
}

static void restart(bool repaired)
{
    fixture.repaired = repaired;
    crash();
    start("abc");
    sharing_open(&sharing, fixture.store, ROCKSDB_BODY_INDEX);
}

/* The repair must find every shared body again, also one whose origin has been removed. */
static void lose_sharing_rows(void)
{
    assert_int_equal(
        index_walk(fixture.store, ROCKSDB_BODY_INDEX, slice_str("\xff\xff"), lose_row, NULL), 0);
    restart(true);
}

static void packs_free_a_body_with_its_last_key(void **state)
{
    struct prng prng;
    (void)state;
    prng_seed(&prng, 2);
    start("abc");
    sharing_open(&sharing, fixture.store, ROCKSDB_BODY_INDEX);
    for (int step = 1; step <= STEPS; step++) {
        change_randomly(&prng);
        if (step % 7 == 0)
            tick();
        if (step % 100 == 50)
            restart(false);
        if (step % 100 == 0)
            lose_sharing_rows();
        if (step == 220 || step == 420) {
            const char *disk = step == 220 ? "a" : "b";
            assert_int_equal(call(BODY_DRAIN, disk, 0), 0);
            for (int ticks = 0; disk_report(disk)->bodies > 0; ticks++, tick())
                assert_in_range(ticks, 0, 100);
        }
        assert_follows_model();
    }
    remove_all(ROCKSDB_BODY_INDEX);
    tick();
    assert_true(shell("test -z \"$(find . -path '*/packs/*' -type f)\""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_plain_store_frees_a_body_with_its_last_key),
        TEST(a_missing_body_is_listed_under_a_live_chunk),
        TEST(packs_free_a_body_with_its_last_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

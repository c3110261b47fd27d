/* The body stores: their contract, the freeing of space, crashes, and errors of single calls. */
#include "fixture.h"

#include "core/replica/tree.h"
#include "io/store/stores.h"
#include "rules/key.h"
#include "wire/record.h"

/* ---- the contract ---- */

static void follow_random_changes(bool restarts)
{
    enum { KEYS = 12 };
    static const int expected[] = {
        [PLACE_NONE] = -ENOENT, [PLACE_MISSING] = -ENODATA, [PLACE_GOOD] = 0};
    static const enum body_change_kind kinds[] = {BODY_ATTACH, BODY_WANT, BODY_RENEW, BODY_REMOVE};
    int model[KEYS] = {PLACE_NONE};
    struct prng prng;
    prng_seed(&prng, 1);
    for (int step = 0; step < 300; step++) {
        unsigned key = (unsigned)prng_below(&prng, KEYS);
        enum body_change_kind kind = kinds[prng_below(&prng, 4)];
        if (kind == BODY_ATTACH)
            put(key, step % 20 == 0 ? BODY_DURABLE : 0);
        else
            assert_int_equal(commit(kind, key, 0), 0);
        if (kind != BODY_WANT || model[key] == PLACE_NONE)
            model[key] = kind == BODY_ATTACH   ? PLACE_GOOD
                         : kind == BODY_REMOVE ? PLACE_NONE
                                               : PLACE_MISSING;
        if (restarts && step % 7 == 0)
            sync_store();
        if (restarts && step % 60 == 59) {
            (step % 120 == 59 ? crash : stop)();
            start("ab");
        }
        size_t missing = 0;
        for (unsigned i = 0; i < KEYS; i++) {
            assert_int_equal(load(i), expected[model[i]]);
            assert_int_equal(check(i, 0), expected[model[i]]);
            missing += model[i] == PLACE_MISSING;
        }
        assert_int_equal(report()->missing, missing);
        assert_int_equal(count_listed(), missing);
    }
}

static void plain_store_follows_the_contract(void **state)
{
    (void)state;
    start_plain();
    follow_random_changes(false);
}

static void packs_follow_the_contract_and_leave_nothing(void **state)
{
    (void)state;
    start("ab");
    follow_random_changes(true);
    put(1000, 0); /* the largest size */
    assert_int_equal(load(1000), 0);
    assert_int_equal(report()->corrupt, 0);
    for (unsigned i = 0; i <= 1000; i++)
        assert_int_equal(commit(BODY_REMOVE, i, 0), 0);
    tick();
    assert_true(shell("test -z \"$(find a/packs b/packs -type f)\""));
}

static void one_batch_may_change_a_key_twice(void **state)
{
    (void)state;
    start("");
    struct blob *key = blob_copy(key_of(1));
    struct body_change changes[] = {{.kind = BODY_WANT, .key = key},
                                    {.kind = BODY_ATTACH, .key = key},
                                    {.kind = BODY_ATTACH, .key = key},
                                    {.kind = BODY_WANT, .key = key}};
    assert_int_equal(stage(1, 0, &changes[1].ticket), 0);
    assert_int_equal(stage(1, 0, &changes[2].ticket), 0);
    assert_int_equal(fixture.bodies->ops->write(fixture.bodies, NULL, 0, changes, 4), 0);
    blob_unref(&key);
    sync_store();
    assert_int_equal(load(1), 0);
    assert_int_equal(report()->missing, 0);
    assert_int_equal(disk_report("data")->bodies, 1);
}

/* ---- freeing ---- */

static void free_after_the_sync(void)
{
    start("a");
    put_range(3, 0);
    struct place place = place_of(1);
    uint64_t too_early = packs_sync_begins(fixture.bodies);
    assert_int_equal(commit(BODY_REMOVE, 1, 0), 0);
    packs_synced(fixture.bodies, too_early);
    settle();
    assert_true(is_on_disk(1, &place));
    uint64_t generation = packs_sync_begins(fixture.bodies);
    packs_synced(fixture.bodies, generation);
    assert_int_equal(packs_purged(fixture.bodies, generation), -EAGAIN);
    settle();
    assert_int_equal(packs_purged(fixture.bodies, generation), 0);
    assert_false(is_on_disk(1, &place));
    assert_int_equal(load(0) | load(2), 0);
}

static void a_body_is_punched_once_its_removal_is_durable(void **state)
{
    (void)state;
    free_after_the_sync();
}

static void without_holes_a_body_is_overwritten(void **state)
{
    (void)state;
    fault("punch 95");
    free_after_the_sync();
}

static void a_crash_leaves_no_garbage_unless_a_repair_has_kept_files(void **state)
{
    uint64_t ticket;
    (void)state;
    start("a");
    put_range(3, 0);
    stop();
    start("a");
    put(3, 0);
    struct place freed = place_of(1), staged = place_of(3);
    staged.offset += pack_span(key_of(3).size, staged.size);
    assert_int_equal(commit(BODY_REMOVE, 1, 0), 0);
    assert_int_equal(stage(4, 0, &ticket), 0);
    crash();
    assert_true(shell("mkdir data/aside-1"));
    start("a");
    tick();
    assert_true(is_on_disk(1, &freed) && is_on_disk(4, &staged));
    assert_true(shell("rmdir data/aside-1"));
    tick();
    assert_false(is_on_disk(1, &freed) || is_on_disk(4, &staged));
    assert_int_equal(load(0) | load(2) | load(3), 0);
}

static int write_and_fail(struct toystore_store *store, const struct toystore_write *writes,
                          size_t count)
{
    store->ops = &store_rocksdb;
    assert_int_equal(store->ops->write(store, writes, count), 0);
    return -EIO;
}

static void a_failed_commit_that_was_written_loses_no_body(void **state)
{
    struct toystore_store_ops failing = store_rocksdb;
    uint64_t ticket;
    (void)state;
    failing.write = write_and_fail;
    start("a");
    assert_int_equal(stage(1, BODY_DURABLE, &ticket), 0);
    fixture.store->ops = &failing;
    assert_int_equal(commit(BODY_ATTACH, 1, ticket), -EIO);
    tick();
    tick();
    assert_int_equal(load(1), 0);
    assert_int_equal(disk_report("a")->bodies, 1);
}

/* ---- durability ---- */

static void a_torn_tail_does_not_count(void **state)
{
    (void)state;
    start("a");
    put(0, BODY_DURABLE);
    for (unsigned i = 1; i < 5; i++)
        put(i, 0);
    damage(2);
    struct place last = place_of(4);
    assert_true(shell("truncate -s %u %s", last.offset + last.size / 2, pack_path(&last)));
    crash();
    assert_int_equal(open_packs("a"), 0);
    packs_allow(fixture.bodies, fixture.node_id, 0);
    for (unsigned i = 5; i-- > 0;) /* the first one comes before the tail has been read */
        assert_int_equal(check(i, 0), i == 2 || i == 4 ? -ENODATA : 0);
    assert_int_equal(count_listed(), 2);
    assert_int_equal(report()->corrupt, 0);
}

static void a_clean_stop_leaves_nothing_to_verify(void **state)
{
    (void)state;
    start("a");
    put_range(3, 0);
    stop();
    fault("all 5 /packs/");
    start("a");
    assert_int_equal(check(2, BODY_DURABLE), 0);
}

static void a_body_is_fsynced_unasked_after_a_while(void **state)
{
    (void)state;
    start("a");
    put(0, 0);
    struct place place = place_of(0);
    struct packs *packs = container_of(fixture.bodies, struct packs, bodies);
    struct pack *pack = disk_by_number(packs, place.disk)->open;
    assert_false(pack_has_synced(pack, place.offset));
    pack->unsynced_since_ms -= 28000;
    tick();
    assert_true(pack_has_synced(pack, place.offset));
}

static void a_failed_fsync_is_not_forgotten(void **state)
{
    uint64_t ticket;
    (void)state;
    start("a");
    put_range(2, 0);
    assert_int_equal(stage(2, 0, &ticket), 0);
    damage(0); /* what the failed fsync does to it */
    fault("sync 5 /a/");
    assert_int_equal(check(0, BODY_DURABLE), -ENXIO); /* the disk is now absent */
    settle();
    fault("");
    tick();
    assert_int_equal(check(0, BODY_DURABLE), -ENODATA);
    assert_int_equal(check(1, BODY_DURABLE), 0);
    assert_int_equal(commit(BODY_ATTACH, 2, ticket), 0); /* the verification has not seen it */
    assert_int_equal(check(2, BODY_DURABLE), -ENODATA);
}

static void a_read_error_keeps_the_location(void **state)
{
    (void)state;
    start("a");
    put_range(2, BODY_DURABLE);
    fault("read 5 /packs/ 100");
    assert_int_equal(load(0), -ENODATA);
    assert_int_equal(load(1), 0);
    assert_int_equal(commit(BODY_WANT, 0, 0), 0);
    tick();
    stop();
    start("a");
    tick();
    assert_int_equal(count_listed(), 1);
    assert_int_equal(check(0, 0), -ENODATA);
    fault("");
    assert_int_equal(load(0), 0);
    assert_int_equal(count_listed(), 0);
    fault("read 24 /packs/"); /* EMFILE says nothing about the disk */
    assert_int_equal(load(1), -EBUSY);
    assert_int_equal(count_listed(), 0);
}

/* ---- the scrub ---- */

static void the_scrub_is_paced_and_goes_on_after_a_restart(void **state)
{
    enum { COUNT = 200, DAY_S = 86400 };
    (void)state;
    fixture.probe_interval_ms = 0;
    start("a");
    put_range(COUNT, 0);
    damage(COUNT - 1);
    stop();
    start("a");
    while (report()->scrubbed == 0)
        tick();
    uint64_t first = report()->scrubbed;
    assert_in_range(first, 1, COUNT - 1);
    stop();
    start("a");
    while (disk_report("a")->scrubbed_s == 0) {
        container_of(fixture.bodies, struct packs, bodies)->ticked_ms -= 1000;
        tick();
    }
    assert_int_equal(first + report()->scrubbed, COUNT);
    assert_int_equal(report()->corrupt, 1);
    assert_int_equal(count_listed(), 1);
    for (int64_t days = 29; days <= 30; days++) {
        fixture.wall_s = 1800000000 + days * DAY_S;
        container_of(fixture.bodies, struct packs, bodies)->ticked_ms -= 1000;
        tick();
        assert_int_equal(first + report()->scrubbed > COUNT, days == 30);
    }
}

static struct disk *disk_a(void)
{
    return disk_by_number(container_of(fixture.bodies, struct packs, bodies), place_of(0).disk);
}

static void a_requested_scrub_yields_and_survives_a_restart(void **state)
{
    enum { COUNT = 200 };
    (void)state;
    start("a");
    put_range(COUNT, 0);
    settle();
    disk_a()->scrub.contended_ms = 1000;
    call(BODY_SCRUB, "", 0);
    settle();
    assert_int_equal(report()->scrubbed, 0);
    stop();
    start("a");
    while (report()->scrub_asked)
        tick();
    assert_int_equal(report()->scrubbed, COUNT);
}

/* The disk's size stands for 50 TB. */
static void the_scrub_rate_follows_the_size_and_the_time_left(void **state)
{
    enum { DAY_S = 86400 };
    const int64_t size = INT64_C(50000000000000);
    (void)state;
    start("a");
    put_range(1, 0);
    struct disk disk = *disk_a();
    disk.bytes = (uint64_t)size;
    for (int64_t days_off = 0; days_off <= 14; days_off += 14) {
        disk.scrub =
            (struct scrub){.end_pack = 1, .started_s = disk.packs->wall_s - days_off * DAY_S};
        scrub_on_tick(&disk, 1000);
        assert_int_equal(disk.scrub.credit, size / ((28 - days_off) * DAY_S));
    }
}

static void the_scrub_removes_what_the_index_does_not_know(void **state)
{
    (void)state;
    start("a");
    put_range(2, 0);
    struct place place = place_of(1);
    assert_true(shell("cp a/packs/00000001 copy"));
    assert_int_equal(commit(BODY_REMOVE, 1, 0), 0);
    sync_store();
    stop();
    assert_true(shell("cp copy a/packs/00000001 && cp copy a/packs/00000009"));
    start("a");
    call(BODY_SCRUB, "", 0);
    assert_true(report()->scrub_asked);
    settle();
    assert_false(report()->scrub_asked);
    tick();
    assert_false(is_on_disk(1, &place));
    assert_true(shell("test ! -e a/packs/00000009"));
    assert_int_equal(load(0), 0);
}

/* ---- a repaired database ---- */

static void store_head(unsigned number)
{
    struct record head = {.has_register = true, .chunk.body_size = BODY_SIZE};
    struct buf record = {0}, entry = {0}, token = {0};
    struct hash128 id = key_token(key_of(number));
    head.reg.version.kind = TOYSTORE_FILE;
    head.reg.version.op.sequence = 1;
    record_encode(&record, &head);
    entry_encode(&entry, &(struct entry){.record = buf_slice(&record)});
    token_encode(&token, &id, key_of(number));
    struct toystore_write writes[] = {
        {.key = bytes_of(key_of(number)), .value = bytes_of(buf_slice(&entry))},
        {.space = TOYSTORE_TOKENS, .key = {&id, sizeof id}, .value = bytes_of(buf_slice(&token))}};
    assert_int_equal(fixture.store->ops->write(fixture.store, writes, 2), 0);
    buf_free(&record);
    buf_free(&entry);
    buf_free(&token);
}

static int lose_row(void *arg, struct slice key, struct slice value)
{
    struct toystore_write write = {
        .space = ROCKSDB_BODY_INDEX, .remove = true, .key = bytes_of(key)};
    (void)value;
    bool lost = (*(unsigned *)arg >> (key.data[0] - ROW_PLACE) & 1) != 0;
    return lost ? fixture.store->ops->write(fixture.store, &write, 1) : 0;
}

static void the_index_is_rebuilt_whichever_rows_are_lost(void **state)
{
    enum { COUNT = 10 };
    static const unsigned losses[] = {1, 2, 4, 8, 16, 32, 1 | 4, 8 | 16, 63};
    (void)state;
    start("ab");
    put_range(COUNT + 1, 0);
    for (unsigned i = 0; i < COUNT; i++)
        store_head(i);
    struct place orphan = place_of(COUNT);
    store_head(99);
    assert_int_equal(commit(BODY_WANT, 99, 0), 0);
    assert_true(shell("mkdir data/aside-1"));
    fixture.repaired = true;
    for (size_t i = 0; i < ARRAY_COUNT(losses); i++) {
        unsigned kinds = losses[i];
        packs_flush(fixture.bodies);
        settle();
        assert_int_equal(
            index_walk(fixture.store, ROCKSDB_BODY_INDEX, slice_of(NULL, 0), lose_row, &kinds), 0);
        crash();
        assert_int_equal(open_packs("ab"), 0);
        for (unsigned number = 0; number < COUNT; number++)
            assert_int_equal(load(number), 0);
        packs_allow(fixture.bodies, fixture.node_id, 0);
        tick();
        assert_int_equal(load(COUNT), -ENOENT);
        assert_true(is_on_disk(COUNT, &orphan));
        assert_int_equal(count_listed(), 1);
        assert_int_equal(report()->disk_count, 2);
        assert_int_equal(disk_report("a")->bodies + disk_report("b")->bodies, COUNT);
    }
}

static void a_witness_wants_no_body_after_a_repair(void **state)
{
    (void)state;
    start("");
    assert_true(key_is_file_chunk(key_of(1)));
    store_head(1);
    store_head(2);
    assert_int_equal(commit(BODY_WANT, 2, 0), 0); /* as a repair by an earlier release has done */
    fixture.repaired = fixture.is_witness = true;
    crash();
    assert_int_equal(open_packs(""), 0);
    assert_int_equal(report()->missing, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(plain_store_follows_the_contract),
        TEST(packs_follow_the_contract_and_leave_nothing),
        TEST(one_batch_may_change_a_key_twice),
        TEST(a_body_is_punched_once_its_removal_is_durable),
        TEST(without_holes_a_body_is_overwritten),
        TEST(a_crash_leaves_no_garbage_unless_a_repair_has_kept_files),
        TEST(a_failed_commit_that_was_written_loses_no_body),
        TEST(a_torn_tail_does_not_count),
        TEST(a_clean_stop_leaves_nothing_to_verify),
        TEST(a_body_is_fsynced_unasked_after_a_while),
        TEST(a_failed_fsync_is_not_forgotten),
        TEST(a_read_error_keeps_the_location),
        TEST(the_scrub_is_paced_and_goes_on_after_a_restart),
        TEST(a_requested_scrub_yields_and_survives_a_restart),
        TEST(the_scrub_rate_follows_the_size_and_the_time_left),
        TEST(the_scrub_removes_what_the_index_does_not_know),
        TEST(the_index_is_rebuilt_whichever_rows_are_lost),
        TEST(a_witness_wants_no_body_after_a_repair),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* The evidence that early expiry and the history limit need, the pause of a refetch, and disks that
 * come back with older contents (protocol/snapshot-expiry.md#early-expiry,
 * protocol/chunks.md#bodies-after-a-rollback). Each story returns whether its rule held. */
#include "../rule.h"
#include "../snapshots/take.h"
#include "chunk_load.h"

#include "../../sim/body_model.h"
#include "core/rpc/send_record_to_member.h"
#include "rules/snapshot_settings_edit.h"

enum { CHUNK_SIZE = 100000, POOL_SIZE = 1000000, MINUTE_US = 10000000, PATIENCE_MS = 45000 };

static char key[PART_KEY_SIZE_MAX];
static uint8_t chunk_bytes[CHUNK_SIZE];

static void turn_on(struct history_settings *settings)
{
    history_turn_on(settings, core_cluster_us(cluster_core(0)));
    settings->minute_us = MINUTE_US;
}

static void set_limit(struct history_settings *settings)
{
    settings->limit_bytes = CHUNK_SIZE / 2;
}

static struct toystore_bytes key_of(uint64_t sequence, char text[PART_KEY_SIZE_MAX])
{
    return chunk_request(TOYSTORE_FETCH, (unsigned)sequence - 1, text).key;
}

static void start(void)
{
    struct prng prng;
    prng_seed(&prng, 1);
    prng_bytes(&prng, chunk_bytes, sizeof chunk_bytes);
    cluster_start(3);
    put_settings(turn_on);
    struct toystore_request store = chunk_request(TOYSTORE_STORE, 0, key);
    store.value = (struct toystore_bytes){chunk_bytes, sizeof chunk_bytes};
    assert_int_equal(cluster_call(0, &store)->status, TOYSTORE_OK);
    cluster_run_ms(100);
}

static bool stop(bool result)
{
    cluster_stop();
    return result;
}

static void clone_chunk(char ret_key[PART_KEY_SIZE_MAX])
{
    struct op_id file = {.sequence = 1}, name = {.sequence = 2};
    struct toystore_request link = {.type = TOYSTORE_LINK,
                                    .key = key_of(2, ret_key),
                                    .op = op_to_public(name),
                                    .value = bytes_text(key)};
    const struct toystore_result *result = cluster_call(0, &link);
    assert_int_equal(result->status, TOYSTORE_OK);
    name.sequence = result->op.sequence;
    key_part(ret_key, KEY_CHUNKS, &file, &name);
}

/* Deletes a chunk once a snapshot has it. */
static void delete_chunk(const char *name)
{
    struct toystore_request request = {
        .type = TOYSTORE_STORE, .key = bytes_text(name), .change = TOYSTORE_DELETE};
    cluster_run_ms(2 * MINUTE_US / 1000);
    assert_int_equal(cluster_call(0, &request)->status, TOYSTORE_OK);
}

static void make_short(enum space_pool pool)
{
    struct body_model *model = cluster_bodies(1);
    model->has_own_devices = true;
    for (unsigned i = 0; i < SPACE_POOLS; i++)
        model->report.pools[i] = (struct pool_space){POOL_SIZE, POOL_SIZE / (i == pool ? 20U : 2U)};
    cluster_report_bodies(1);
}

static void set_disk(unsigned disk, enum disk_state state)
{
    cluster_bodies(1)->disks[disk] = state;
    cluster_report_bodies(1);
}

static bool expires_early(void)
{
    cluster_run_ms(PATIENCE_MS);
    return !cluster_says(0, "status", "\"snapshots_expired_early\": 0");
}

/* ---- early expiry ---- */

static bool an_absent_disk_postpones_expiry(void)
{
    start();
    delete_chunk(key);
    unsigned other = (cluster_body(1, key)->disk + 1) % MODEL_DISKS;
    set_disk(other, DISK_ABSENT);
    make_short(SPACE_BODIES);
    if (expires_early())
        return stop(false);
    set_disk(other, DISK_FAILED);
    assert_true(expires_early());
    return stop(true);
}

static bool only_the_short_device_counts(void)
{
    start();
    delete_chunk(key);
    make_short(SPACE_METADATA);
    return stop(!expires_early());
}

static void make_witness(unsigned node, struct core_config *config)
{
    config->witness = node == 1;
}

/* Returns true if node 1 expires snapshots to get rid of an old version of a small file. */
static bool expires_for_small_file(cluster_configure_fn *configure)
{
    static uint8_t bytes[30000];
    struct toystore_request put = put_request_of("small", "");
    put.value = (struct toystore_bytes){bytes, sizeof bytes};
    cluster_configure(configure);
    start();
    cluster_configure(NULL);
    for (unsigned i = 0; i < 3; i++) {
        struct prng prng;
        prng_seed(&prng, i);
        prng_bytes(&prng, bytes, sizeof bytes);
        assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
        cluster_run_ms(2 * MINUTE_US / 1000);
    }
    make_short(SPACE_METADATA);
    return stop(expires_early());
}

static bool a_witness_expires_no_snapshot(void)
{
    assert_true(expires_for_small_file(NULL));
    return !expires_for_small_file(make_witness);
}

static bool a_shared_body_counts_with_its_last_key(void)
{
    char clone[PART_KEY_SIZE_MAX];
    start();
    clone_chunk(clone);
    delete_chunk(key);
    make_short(SPACE_BODIES);
    if (expires_early())
        return stop(false);
    delete_chunk(clone);
    assert_true(expires_early());
    return stop(true);
}

static bool a_missing_body_does_not_count(void)
{
    start();
    delete_chunk(key);
    cluster_lose(METHOD_BODY, true);
    set_disk(cluster_body(1, key)->disk, DISK_FAILED);
    make_short(SPACE_BODIES);
    return stop(!expires_early());
}

static bool the_limit_counts_what_it_frees(void)
{
    char clone[PART_KEY_SIZE_MAX];
    start();
    put_settings(set_limit);
    clone_chunk(clone);
    delete_chunk(clone);
    cluster_run_ms(PATIENCE_MS);
    if (cluster_body(0, clone) == NULL)
        return stop(false);
    delete_chunk(key);
    cluster_run_ms(PATIENCE_MS);
    assert_null(cluster_body(0, key));
    return stop(true);
}

/* ---- refetching ---- */

static bool has_body(unsigned node)
{
    return cluster_body(node, key)->state == MODEL_INTACT;
}

static void lose_body_on_tight_disks(void)
{
    cluster_bodies(1)->is_tight = true;
    cluster_body(1, key)->state = MODEL_BAD;
    cluster_report_bodies(1);
    cluster_run_ms(PATIENCE_MS);
}

static bool a_refetch_pauses_until_there_is_space(void)
{
    start();
    lose_body_on_tight_disks();
    if (has_body(1))
        return stop(false);
    assert_true(cluster_says(1, "status", "has paused fetching 1 missing"));
    cluster_bodies(1)->is_tight = false;
    cluster_run_ms(PATIENCE_MS);
    assert_true(has_body(1));
    return stop(true);
}

static bool a_last_copy_is_refetched(void)
{
    start();
    lose_body_on_tight_disks();
    cluster_kill(2);
    cluster_run_ms(PATIENCE_MS);
    return stop(has_body(1));
}

static bool an_unconfirmed_copy_is_no_spare(void)
{
    start();
    cluster_lose(METHOD_KEEPS, true);
    lose_body_on_tight_disks();
    return stop(has_body(1));
}

static enum toystore_status sync_chunk(void)
{
    struct toystore_bytes name = bytes_text(key);
    struct toystore_request sync = {
        .type = TOYSTORE_SYNC, .keys = &name, .key_count = 1, .deadline_ms = 10000};
    return cluster_call(0, &sync)->status;
}

static bool an_fsync_ends_the_pause_only_for_a_last_copy(void)
{
    start();
    lose_body_on_tight_disks();
    assert_int_equal(sync_chunk(), TOYSTORE_OK);
    cluster_run_ms(1000);
    if (has_body(1))
        return stop(false);
    assert_true(cluster_says(1, "status", "has paused fetching 1 missing"));
    cluster_kill(2);
    assert_int_equal(sync_chunk(), TOYSTORE_OK);
    return stop(has_body(1));
}

/* The snapshot asks again and again, because only node 0 confirms the chunk to it. */
static bool a_snapshot_does_not_end_the_pause(void)
{
    start();
    cluster_lose_where(METHOD_DURABLE, 0, 2, true);
    cluster_lose_where(METHOD_DURABLE, 1, 2, true);
    lose_body_on_tight_disks();
    return stop(!has_body(1));
}

static enum toystore_status repair_status;

static void repair_on_reply(struct core *core, uint64_t handle, uint64_t index,
                            const struct rpc_answer *answer)
{
    (void)core, (void)handle, (void)index;
    repair_status = transfer_status(answer);
}

/* Sends node 1 the chunk with its value, as a node does that has not converted it yet. */
static void send_whole_chunk(struct core *core, const struct core_event *event,
                             struct resume resume)
{
    struct entry entry;
    struct record record;
    struct buf whole = {0};
    (void)event, (void)resume;
    assert_true(cluster_stored(0, key, &entry, &record));
    record.chunk.body_size = 0;
    record.reg.version.value = slice_of(chunk_bytes, sizeof chunk_bytes);
    record_encode(&whole, &record);
    uint32_t partition = view_partition_of(core, slice_str(key));
    struct transfer_request head = {
        .view = view_of(core, partition), .partition = partition, .reason = TRANSFER_REPAIR};
    rpc_call(core, cluster_id(1), METHOD_TRANSFER,
             transfer_pack(head, &(struct transfer_item){slice_str(key), buf_slice(&whole), false}),
             SYNC_TIMEOUT_MS, repair_on_reply, 0, 0);
    buf_free(&whole);
}

static bool a_repair_with_the_value_does_not_end_the_pause(void)
{
    start();
    lose_body_on_tight_disks();
    repair_status = TOYSTORE_TIMEOUT;
    cluster_resume(0, resume_to(send_whole_chunk, 0, 0));
    cluster_run_ms(100);
    assert_int_equal(repair_status, TOYSTORE_OK);
    return stop(!has_body(1));
}

/* ---- older contents ---- */

static bool a_forced_removal_waits_for_the_audit(void)
{
    start();
    node_id dead = cluster_id(2);
    cluster_report_bodies(0);
    cluster_kill(2);
    cluster_run_ms(3000);
    body_model_roll_back(cluster_bodies(1), cluster_body(1, key)->disk, 0);
    cluster_report_bodies(1);
    if (cluster_change(0, "remove", dead, true, false) == TOYSTORE_OK)
        return stop(false);
    body_model_scrub(cluster_bodies(1));
    cluster_report_bodies(1);
    cluster_run_ms(3000);
    assert_int_equal(cluster_change(0, "remove", dead, true, false), TOYSTORE_OK);
    return stop(true);
}

static bool decommissions_wait_for_an_older_disk(void)
{
    start();
    cluster_bodies(0)->trusts_index = BROKEN(outdated_trusted);
    body_model_roll_back(cluster_bodies(0), cluster_body(0, key)->disk, 0);
    for (unsigned node = 2; node > 0; node--) {
        cluster_stops_itself(node);
        assert_int_equal(cluster_change(node, "leave", 0, false, false), TOYSTORE_OK);
        cluster_run_ms(PATIENCE_MS);
        assert_null(cluster_body(node, key));
    }
    return stop(has_body(0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(an_absent_disk_postpones_expiry, expire_while_absent),
        RULE_TEST(only_the_short_device_counts, expire_any_device),
        RULE_TEST(a_witness_expires_no_snapshot, witness_expires),
        RULE_TEST(a_shared_body_counts_with_its_last_key, expire_shared),
        RULE_TEST(a_missing_body_does_not_count, expire_any_device),
        RULE_TEST(the_limit_counts_what_it_frees, expire_shared),
        RULE_TEST(a_refetch_pauses_until_there_is_space, refetch_unpaused),
        RULE_TEST(a_last_copy_is_refetched, refetch_always_pauses),
        RULE_TEST(an_unconfirmed_copy_is_no_spare, refetch_always_pauses),
        RULE_TEST(an_fsync_ends_the_pause_only_for_a_last_copy, refetch_unpaused),
        RULE_TEST(a_snapshot_does_not_end_the_pause, refetch_unpaused),
        RULE_TEST(a_repair_with_the_value_does_not_end_the_pause, refetch_unpaused),
        RULE_TEST(decommissions_wait_for_an_older_disk, outdated_trusted),
        RULE_TEST(a_forced_removal_waits_for_the_audit, unverified_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

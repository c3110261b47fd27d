/* Immutable keys, listings and syncs. */
#include "rule.h"
#include "wire/client.h"

#include <stdio.h>

#define CHUNK                                                                                      \
    ".toystore/chunks/000000000000000000000000000000000000000000000001/"                           \
    "000000000000000000000000-0000000000000001"

static struct toystore_request store_of(const char *key, const char *value)
{
    return (struct toystore_request){
        .type = TOYSTORE_STORE, .key = bytes_text(key), .value = bytes_text(value)};
}

static const struct toystore_result *fetch(unsigned node, const char *key)
{
    struct toystore_request get = {
        .type = TOYSTORE_FETCH, .key = bytes_text(key), .deadline_ms = 1000};
    return cluster_call(node, &get);
}

static const struct toystore_result *part(unsigned node, uint64_t from, unsigned size)
{
    struct toystore_request get = {
        .type = TOYSTORE_PART, .key = bytes_text(CHUNK), .after = from, .limit = size};
    return cluster_call(node, &get);
}

/* Those that speak the first version give all of it, and the one who asks cuts it. */
static void some_bytes_of_a_chunk_are_read(void **state)
{
    (void)state;
    for (unsigned version = 1; version <= 2; version++) {
        cluster_speak(version);
        cluster_start(4);
        struct toystore_request store = store_of(CHUNK, "0123456789");
        assert_int_equal(cluster_call(0, &store)->status, TOYSTORE_OK);
        cluster_run_ms(5000);
        cluster_sent(METHOD_PART);
        for (unsigned i = 0; i < 4; i++) {
            assert_true(shows(part(i, 3, 4), "3456"));
            assert_true(shows(part(i, 8, 4), "89"));
            assert_int_equal(part(i, 20, 4)->versions[0].value.size, 0);
        }
        assert_int_equal(cluster_sent(METHOD_PART) > 0, version == 2);
        cluster_stop();
    }
    cluster_speak(0);
}

static void a_chunk_is_read_from_any_owner(void **state)
{
    (void)state;
    cluster_start(4);
    struct toystore_request store = store_of(CHUNK, "bytes");
    assert_int_equal(cluster_call(0, &store)->status, TOYSTORE_OK);
    for (unsigned i = 0; i < 4; i++)
        assert_true(shows(fetch(i, CHUNK), "bytes"));
    assert_int_equal(fetch(1, CHUNK "2")->status, TOYSTORE_NOT_FOUND);
    cluster_stop();
}

/* There is nobody else to ask: it is not there, and that is said at once. */
static void a_single_owner_without_it_is_enough(void **state)
{
    (void)state;
    cluster_start(1);
    assert_int_equal(fetch(0, CHUNK)->status, TOYSTORE_NOT_FOUND);
    cluster_stop();
}

static void a_chunk_that_an_owner_missed_comes_by_its_hint(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    struct entry entry;
    struct record record;
    cluster_start(3);
    cluster_owners(CHUNK, owners);
    cluster_kill(owners[2]);
    struct toystore_request store = store_of(CHUNK, "bytes");
    assert_int_equal(cluster_call(owners[0], &store)->status, TOYSTORE_OK);
    cluster_restart(owners[2]);
    cluster_run_ms(5000);
    assert_true(cluster_stored(owners[2], CHUNK, &entry, &record));
    cluster_kill(owners[0]);
    cluster_kill(owners[1]);
    assert_true(shows(fetch(owners[2], CHUNK), "bytes"));
    cluster_stop();
}

/* Who keeps the hint has the chunk. */
static void a_hint_does_not_carry_the_chunk(void **state)
{
    (void)state;
    enum { SIZE = 200000 };
    static char value[SIZE + 1];
    unsigned owners[CLUSTER_MAX];
    struct entry entry;
    struct record record;
    struct prng prng;
    prng_seed(&prng, 1);
    for (size_t i = 0; i < SIZE; i++) /* incompressible, and without a null byte */
        value[i] = (char)(1 + prng_below(&prng, 255));
    cluster_start(3);
    unsigned client = cluster_join_client();
    cluster_owners(CHUNK, owners);
    cluster_kill(owners[0]);
    cluster_run_ms(3000);
    struct toystore_request store = store_of(CHUNK, value);
    cluster_sent_bytes();
    assert_int_equal(cluster_call(client, &store)->status, TOYSTORE_OK);
    cluster_run_ms(100);
    size_t sent = cluster_sent_bytes();
    assert_in_range(sent, 2 * SIZE, 2 * SIZE + SIZE / 2);
    cluster_restart(owners[0]);
    cluster_run_ms(5000);
    assert_true(cluster_stored(owners[0], CHUNK, &entry, &record));
    cluster_stop();
}

static void a_chunk_without_a_majority_goes_to_fallbacks(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    cluster_start(5);
    cluster_owners(CHUNK, owners);
    cluster_kill(owners[1]);
    cluster_kill(owners[2]);
    struct toystore_request store = store_of(CHUNK, "bytes");
    assert_int_equal(cluster_call(owners[0], &store)->status, TOYSTORE_OK);
    cluster_restart(owners[1]);
    cluster_restart(owners[2]);
    cluster_run_ms(6000);
    cluster_kill(owners[0]);
    assert_true(shows(fetch(owners[1], CHUNK), "bytes"));
    cluster_stop();
}

/* A new leader finds that owners differ in a chunk, too: it must not put its ballot on it, or the
 * others would refuse the copy for ever. */
static void a_new_leader_leaves_chunks_as_they_are(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    struct entry entry;
    struct record record;
    cluster_start(3);
    cluster_owners(CHUNK, owners);
    cluster_cut(owners[0], owners[2]);
    struct toystore_request store = store_of(CHUNK, "bytes");
    assert_int_equal(cluster_call(owners[0], &store)->status, TOYSTORE_OK);
    cluster_kill(owners[0]); /* with the hint */
    cluster_heal();
    cluster_lose(METHOD_TRANSFER, true); /* nobody repairs it before owners[1] leads */
    cluster_lose(METHOD_FETCH, true);
    cluster_run_ms(4000);
    cluster_lose(METHOD_TRANSFER, false);
    cluster_lose(METHOD_FETCH, false);
    cluster_restart(owners[0]);
    cluster_run_ms(4000);
    for (unsigned i = 0; i < 3; i++) {
        assert_true(cluster_stored(owners[i], CHUNK, &entry, &record));
        assert_true(ballot_none(&record.reg.ballot));
    }
    cluster_stop();
}

/* Names in several pages, in the order of their cookies, each once; deleted ones are gone. */
static void a_listing_shows_each_name_once(void **state)
{
    (void)state;
    bool seen[40] = {false};
    char key[32];
    cluster_start(4);
    for (int i = 0; i < 40; i++) {
        snprintf(key, sizeof key, "d/f%02d", i);
        assert_int_equal(cluster_put((unsigned)i % 4, key, "x"), TOYSTORE_OK);
    }
    struct toystore_request bury = {
        .type = TOYSTORE_PUT, .key = bytes_text("d/f07"), .change = TOYSTORE_DELETE};
    assert_int_equal(cluster_call(0, &bury)->status, TOYSTORE_OK);
    struct toystore_request list = {.type = TOYSTORE_LIST, .key = bytes_text("d"), .limit = 7};
    unsigned names = 0;
    bool more = true;
    while (more) {
        const struct toystore_result *result = cluster_call(names % 4, &list);
        assert_int_equal(result->status, TOYSTORE_OK);
        assert_true(result->entry_count > 0 || !result->more);
        for (size_t i = 0; i < result->entry_count; i++) {
            const char *name = result->entries[i].name.data;
            int number = 10 * (name[1] - '0') + name[2] - '0';
            assert_true(result->entries[i].cookie > list.after);
            assert_false(seen[number]);
            seen[number] = true;
            list.after = result->entries[i].cookie;
            names++;
        }
        more = result->more;
    }
    assert_int_equal(names, 39);
    assert_false(seen[7]);
    cluster_stop();
}

/* A client is given the upper bits of a cookie to go on after. Two pairs of these names differ in
 * the lower bits only. */
static void pages_end_where_a_client_can_go_on(void **state)
{
    (void)state;
    static const char *const names[] = {"125923", "9131027", "553382", "1387416", "a",
                                        "b",      "c",       "d",      "e",       "f"};
    char key[32];
    cluster_start(4);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        snprintf(key, sizeof key, "d/%s", names[i]);
        assert_int_equal(cluster_put(0, key, "x"), TOYSTORE_OK);
    }
    for (unsigned limit = 1; limit <= ARRAY_COUNT(names) + 1; limit++) {
        struct toystore_request list = {
            .type = TOYSTORE_LIST, .key = bytes_text("d"), .limit = limit};
        size_t count = 0;
        for (bool more = true; more;) {
            const struct toystore_result *result = cluster_call(limit % 4, &list);
            assert_int_equal(result->status, TOYSTORE_OK);
            assert_true(result->entry_count <= limit + 1 && (result->entry_count || !result->more));
            count += result->entry_count;
            more = result->more;
            if (more)
                list.after = page_after(page_next(result->entries[result->entry_count - 1].cookie));
        }
        assert_int_equal(count, ARRAY_COUNT(names));
    }
    cluster_stop();
}

/* rmdir asks for one entry: the tombstones of those that were removed are not passed one by one. */
static void a_directory_of_tombstones_is_listed_in_few_rounds(void **state)
{
    (void)state;
    char key[32];
    cluster_start(3);
    for (int i = 0; i < 400; i++) {
        snprintf(key, sizeof key, "d/f%d", i);
        assert_int_equal(cluster_put(0, key, "x"), TOYSTORE_OK);
        struct toystore_request bury = {
            .type = TOYSTORE_PUT, .key = bytes_text(key), .change = TOYSTORE_DELETE};
        assert_int_equal(cluster_call(0, &bury)->status, TOYSTORE_OK);
    }
    struct toystore_request list = {
        .type = TOYSTORE_LIST, .key = bytes_text("d"), .limit = 1, .deadline_ms = 50};
    const struct toystore_result *result = cluster_call(1, &list);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_int_equal(result->entry_count, 0);
    assert_false(result->more);
    cluster_stop();
}

static void a_listing_needs_its_quorum(void **state)
{
    (void)state;
    cluster_start(3);
    assert_int_equal(cluster_put(0, "d/a", "x"), TOYSTORE_OK);
    cluster_kill(2);
    struct toystore_request list = {
        .type = TOYSTORE_LIST, .key = bytes_text("d"), .deadline_ms = 2000};
    const struct toystore_result *result = cluster_call(0, &list);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_int_equal(result->entry_count, 1);
    cluster_kill(1);
    cluster_run_ms(2000); /* until then it is certain what stands there */
    assert_int_equal(cluster_call(0, &list)->status, TOYSTORE_UNAVAILABLE);
    cluster_stop();
}

static void a_sync_needs_a_quorum_of_each_key(void **state)
{
    (void)state;
    cluster_start(3);
    assert_int_equal(cluster_put(0, "a", "x"), TOYSTORE_OK);
    assert_int_equal(cluster_put(0, "b", "x"), TOYSTORE_OK);
    struct toystore_bytes keys[2] = {bytes_text("a"), bytes_text("b")};
    struct toystore_request sync = {
        .type = TOYSTORE_SYNC, .keys = keys, .key_count = 2, .deadline_ms = 2000};
    assert_int_equal(cluster_call(1, &sync)->status, TOYSTORE_OK);
    cluster_kill(0);
    assert_int_equal(cluster_call(1, &sync)->status, TOYSTORE_OK);
    cluster_kill(2);
    assert_int_equal(cluster_call(1, &sync)->status, TOYSTORE_UNAVAILABLE);
    cluster_stop();
}

static void lose_mending(bool lost)
{
    cluster_lose_comparing(lost);
    cluster_lose(METHOD_TRANSFER, lost);
    cluster_lose(METHOD_PUT, lost);
    cluster_lose(METHOD_PREPARE, lost);
}

static bool holds(unsigned node, const char *key, const struct toystore_op *op)
{
    struct entry entry;
    struct record record;
    struct op_id id = op_from_public(*op);
    return cluster_stored(node, key, &entry, &record) && record_has(&record, &id);
}

/* One owner has the put, one is dead, and one has missed it: no quorum could tell of it after the
 * next power loss, whoever says what must be there. */
static enum toystore_status sync_where_one_has_missed_the_put(bool named)
{
    cluster_start(3);
    assert_int_equal(cluster_put(0, "k", "old"), TOYSTORE_OK);
    cluster_run_ms(1000);
    cluster_kill(2);
    struct toystore_request put = put_request_of("k", "new");
    const struct toystore_result *result = cluster_call(0, &put);
    assert_int_equal(result->status, TOYSTORE_OK);
    struct toystore_op op = result->op;
    cluster_kill(1);
    lose_mending(true);
    cluster_restart(2);
    cluster_run_ms(1000);
    assert_false(holds(2, "k", &op));
    struct toystore_bytes key = bytes_text("k");
    struct toystore_request sync = {.type = TOYSTORE_SYNC,
                                    .keys = &key,
                                    .key_count = 1,
                                    .key_ops = named ? &op : NULL,
                                    .deadline_ms = 2000};
    enum toystore_status status = cluster_call(0, &sync)->status;
    assert_false(holds(2, "k", &op));
    lose_mending(false);
    sync.deadline_ms = 10000;
    assert_int_equal(cluster_call(0, &sync)->status, TOYSTORE_OK);
    assert_true(status == TOYSTORE_OK || holds(2, "k", &op));
    cluster_stop();
    return status;
}

static void a_sync_does_not_count_who_has_missed_the_put(void **state)
{
    (void)state;
    assert_int_equal(sync_where_one_has_missed_the_put(false), TOYSTORE_UNAVAILABLE);
    assert_int_equal(sync_where_one_has_missed_the_put(true), TOYSTORE_UNAVAILABLE);
}

static bool a_sync_does_not_count_a_replica_that_missed_the_put(void)
{
    return sync_where_one_has_missed_the_put(true) != TOYSTORE_OK;
}

static enum toystore_status sync_of_one(unsigned node, const char *key,
                                        const struct toystore_op *op)
{
    struct toystore_bytes name = bytes_text(key);
    struct toystore_request sync = {
        .type = TOYSTORE_SYNC, .keys = &name, .key_count = 1, .key_ops = op, .deadline_ms = 2000};
    return cluster_call(node, &sync)->status;
}

/* An op that was made here and is nowhere was lost with the power; what stands in its place is not
 * what the caller wants to be sure of. What was replaced is in good hands, and of what others have
 * made nobody here can tell. */
static void a_sync_of_what_a_power_loss_took_is_not_ok(void **state)
{
    (void)state;
    cluster_start(3);
    struct toystore_request put = put_request_of("k", "first");
    struct toystore_op first = cluster_call(0, &put)->op, lost = first;
    assert_int_equal(cluster_put(1, "k", "second"), TOYSTORE_OK);
    assert_int_equal(sync_of_one(0, "k", &first), TOYSTORE_OK);
    lost.sequence++;
    assert_int_equal(sync_of_one(0, "k", &lost), TOYSTORE_INDETERMINATE);
    assert_int_equal(sync_of_one(0, "nothing", &lost), TOYSTORE_INDETERMINATE);
    assert_int_equal(cluster_answer()->entry_count, 1);
    assert_memory_equal(cluster_answer()->entries[0].name.data, "nothing", strlen("nothing"));
    assert_int_equal(sync_of_one(1, "k", &lost), TOYSTORE_OK);
    assert_int_equal(sync_of_one(1, "nothing", &lost), TOYSTORE_OK);
    assert_int_equal(sync_of_one(0, "k", NULL), TOYSTORE_OK);
    cluster_stop();
}

/* Puts the key twice, and returns the op of the first put. */
static struct toystore_op put_and_replace(unsigned node, const char *key)
{
    struct toystore_request put = put_request_of(key, "first");
    const struct toystore_result *result = cluster_call(node, &put);
    assert_int_equal(result->status, TOYSTORE_OK);
    struct toystore_op first = result->op;
    assert_int_equal(cluster_put(node, key, "second"), TOYSTORE_OK);
    return first;
}

static void a_sync_lists_only_the_keys_that_are_lost(void **state)
{
    (void)state;
    cluster_start(3);
    struct toystore_bytes keys[] = {bytes_text("replaced"), bytes_text("lost")};
    struct toystore_op first = put_and_replace(0, "replaced"), ops[] = {first, first};
    struct toystore_request sync = {
        .type = TOYSTORE_SYNC, .keys = keys, .key_count = 2, .key_ops = ops, .deadline_ms = 2000};
    const struct toystore_result *result = cluster_call(0, &sync);
    assert_int_equal(result->status, TOYSTORE_INDETERMINATE);
    assert_int_equal(result->entry_count, 1);
    assert_true(slice_equal(slice_public(result->entries[0].name), slice_str("lost")));
    cluster_stop();
}

/* Finds a key of which the node is not a replica. */
static void key_not_on(unsigned node, char *key, size_t size)
{
    unsigned owners[CLUSTER_MAX], number = 0;
    do {
        snprintf(key, size, "k%u", number++);
        assert_int_equal(cluster_owners(key, owners), 3);
    } while (owners[0] == node || owners[1] == node || owners[2] == node);
}

/* The only replica of "offline" that runs has missed its put. The sync therefore fails, after it
 * has read both keys. */
static void a_sync_without_a_quorum_does_not_report_a_replaced_put_as_lost(void **state)
{
    (void)state;
    char replaced[16];
    unsigned owners[CLUSTER_MAX];
    cluster_start(5);
    unsigned client = cluster_join_client();
    cluster_owners("offline", owners);
    key_not_on(owners[0], replaced, sizeof replaced);
    struct toystore_op ops[2] = {put_and_replace(client, replaced)};
    cluster_kill(owners[2]);
    ops[1] = put_and_replace(client, "offline");
    cluster_kill(owners[0]);
    cluster_kill(owners[1]);
    cluster_restart(owners[2]);
    cluster_run_ms(1000);

    struct toystore_bytes keys[] = {bytes_text(replaced), bytes_text("offline")};
    struct toystore_request sync = {
        .type = TOYSTORE_SYNC, .keys = keys, .key_count = 2, .key_ops = ops, .deadline_ms = 5000};
    const struct toystore_result *result = cluster_call(client, &sync);
    assert_int_equal(result->entry_count, 0);
    assert_int_equal(result->status, TOYSTORE_UNAVAILABLE);
    cluster_restart(owners[0]);
    assert_int_equal(cluster_call(client, &sync)->status, TOYSTORE_OK);
    cluster_stop();
}

static void configure_reads_from_one(unsigned node, struct core_config *config)
{
    (void)node;
    config->read_quorum = 1;
}

/* With R = 1, a get may be answered by the one replica that has missed the put. */
static void a_sync_does_not_take_one_stale_replica_for_a_loss(void **state)
{
    (void)state;
    cluster_configure(configure_reads_from_one);
    cluster_start(3);
    unsigned client = cluster_join_client();
    cluster_kill(2);
    struct toystore_op op = put_and_replace(client, "k");
    cluster_kill(0);
    cluster_kill(1);
    cluster_restart(2);
    cluster_configure(NULL);
    cluster_run_ms(10000);
    assert_int_equal(cluster_get(client, "k")->status, TOYSTORE_NOT_FOUND);
    assert_int_equal(sync_of_one(client, "k", &op), TOYSTORE_UNAVAILABLE);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_chunk_is_read_from_any_owner),
        cmocka_unit_test(some_bytes_of_a_chunk_are_read),
        cmocka_unit_test(a_single_owner_without_it_is_enough),
        cmocka_unit_test(a_chunk_that_an_owner_missed_comes_by_its_hint),
        cmocka_unit_test(a_hint_does_not_carry_the_chunk),
        cmocka_unit_test(a_chunk_without_a_majority_goes_to_fallbacks),
        cmocka_unit_test(a_new_leader_leaves_chunks_as_they_are),
        cmocka_unit_test(a_listing_shows_each_name_once),
        cmocka_unit_test(pages_end_where_a_client_can_go_on),
        cmocka_unit_test(a_directory_of_tombstones_is_listed_in_few_rounds),
        cmocka_unit_test(a_listing_needs_its_quorum),
        cmocka_unit_test(a_sync_needs_a_quorum_of_each_key),
        cmocka_unit_test(a_sync_does_not_count_who_has_missed_the_put),
        RULE_TEST(a_sync_does_not_count_a_replica_that_missed_the_put, sync_unread),
        cmocka_unit_test(a_sync_of_what_a_power_loss_took_is_not_ok),
        cmocka_unit_test(a_sync_does_not_take_one_stale_replica_for_a_loss),
        cmocka_unit_test(a_sync_lists_only_the_keys_that_are_lost),
        cmocka_unit_test(a_sync_without_a_quorum_does_not_report_a_replaced_put_as_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* A session that has left nothing causes no sweep, and every other one does
 * (protocol/orphaned-chunks.md#clean-ends). system/files/clean_unmount.sh has the file layer's
 * part. */
#include "../rule.h"
#include "pieces.h"

#include "core/retire/clean_session_end.h"

enum { DAY_MS = 8640000 }; /* at this cluster's probe interval of 100 ms */

static bool owes_cleanup;

static bool has_cleanups(void *arg)
{
    (void)arg;
    return owes_cleanup;
}

static unsigned join_mount(void)
{
    unsigned mount = cluster_join_client();
    owes_cleanup = false;
    clean_end_set_cleanups(cluster_core(mount), has_cleanups, NULL);
    return mount;
}

static void end_and_wait(unsigned mount)
{
    struct session session = core_session(cluster_core(mount));
    cluster_end(mount);
    cluster_run_ms(SWEPT_MS);
    assert_true(retire_noted(cluster_core(0), &session));
}

static void a_clean_end_reads_no_chunk_key(void **state)
{
    (void)state;
    for (unsigned files = 30; files <= 300; files *= 10) {
        cluster_start(3);
        unsigned mount = join_mount();
        pieces_write(mount, files);
        struct piece replaced = piece_write(mount, 0);
        piece_write(mount, 0);
        piece_delete(mount, replaced);
        piece_delete(mount, piece_store(mount, files + 1));
        end_and_wait(mount);
        end_and_wait(cluster_join_client()); /* it has no file layer, and writes nothing */
        for (unsigned node = 0; node < 3; node++)
            assert_int_equal(sweep_of(node)->keys_read, 0);
        cluster_stop();
    }
}

static void a_storage_node_restarts_without_a_sweep(void **state)
{
    (void)state;
    for (unsigned leaves_chunk = 0; leaves_chunk < 2; leaves_chunk++) {
        cluster_start(1);
        struct session session = core_session(cluster_core(0));
        owes_cleanup = false;
        clean_end_set_cleanups(cluster_core(0), has_cleanups, NULL);
        pieces_write(0, 10);
        if (leaves_chunk)
            piece_store(0, 0);
        cluster_end(0);
        cluster_restart(0);
        cluster_run_ms(SWEPT_MS);
        assert_true(retire_noted(cluster_core(0), &session));
        assert_int_equal(sweep_of(0)->keys_read, leaves_chunk ? 11 : 0);
        assert_int_equal(sweep_of(0)->deleted, leaves_chunk);
        cluster_stop();
    }
}

/* A put of the file record follows the chunk, but does not refer to it. */
static bool an_unpublished_chunk_is_swept(void)
{
    cluster_start(3);
    unsigned mount = join_mount();
    struct piece unpublished = piece_store(mount, 0), published = piece_write(mount, 0);
    end_and_wait(mount);
    assert_true(piece_exists(published));
    return !piece_exists(unpublished);
}

static bool a_replaced_chunk_is_swept(void)
{
    cluster_start(3);
    unsigned mount = join_mount();
    struct piece replaced = piece_write(mount, 0);
    piece_write(mount, 0);
    owes_cleanup = true;
    end_and_wait(mount);
    return !piece_exists(replaced);
}

static bool a_put_with_an_unknown_outcome_causes_a_sweep(void)
{
    cluster_start(3);
    unsigned mount = join_mount();
    struct piece piece = piece_write(mount, 0);
    cluster_lose(METHOD_FORWARD, true);
    assert_int_not_equal(piece_publish(mount, piece), TOYSTORE_OK);
    cluster_lose(METHOD_FORWARD, false);
    end_and_wait(mount);
    return sweep_of(0)->keys_read > 0;
}

/* Another mount replaces the chunk of a writer that has ended, and is killed before it frees it. */
static bool the_next_pass_includes_clean_sessions(void)
{
    cluster_start(3);
    unsigned writer = join_mount(), other = join_mount();
    struct piece replaced = piece_write(writer, 0);
    end_and_wait(writer);
    piece_write(other, 0);
    cluster_kill(other);
    cluster_run_ms(SWEPT_MS);
    return !piece_exists(replaced);
}

static void let_days_pass(unsigned days)
{
    cluster_pause(0);
    cluster_run_ms(days * DAY_MS);
    cluster_continue(0);
    cluster_run_ms(SWEPT_MS);
}

/* The other mount's pass comes while the writer runs, so only the writer's can free the chunk. */
static void a_clean_session_is_swept_after_a_month(void **state)
{
    (void)state;
    cluster_start(1);
    unsigned writer = join_mount(), other = join_mount();
    struct piece replaced = piece_write(writer, 0);
    piece_write(other, 0);
    cluster_kill(other);
    cluster_run_ms(SWEPT_MS);
    end_and_wait(writer);
    let_days_pass(20);
    cluster_kill(0);
    cluster_restart(0);
    let_days_pass(9);
    assert_true(piece_exists(replaced));
    let_days_pass(1);
    assert_false(piece_exists(replaced));
    uint64_t keys_read = sweep_of(0)->keys_read;
    let_days_pass(31);
    assert_int_equal(sweep_of(0)->keys_read, keys_read);
    cluster_stop();
}

static void older_members_sweep_every_session(void **state)
{
    (void)state;
    cluster_speak(PROTOCOL_CLEAN_ENDS - 1);
    cluster_start(1);
    unsigned mount = join_mount();
    pieces_write(mount, 10);
    end_and_wait(mount);
    assert_int_equal(sweep_of(0)->keys_read, 10);
    cluster_stop();
    cluster_speak(0);
}

int main(void)
{
    cluster_keeps_past(false); /* snapshots would keep the chunks that these tests expect to go */
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_clean_end_reads_no_chunk_key),
        cmocka_unit_test(a_storage_node_restarts_without_a_sweep),
        RULE_TEST(an_unpublished_chunk_is_swept, clean_unpublished),
        RULE_TEST(a_replaced_chunk_is_swept, clean_unfreed),
        RULE_TEST(a_put_with_an_unknown_outcome_causes_a_sweep, clean_in_doubt),
        RULE_TEST(the_next_pass_includes_clean_sessions, clean_forgotten),
        cmocka_unit_test(a_clean_session_is_swept_after_a_month),
        cmocka_unit_test(older_members_sweep_every_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

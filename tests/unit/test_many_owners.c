/* A sync asks each owner of its keys, however many there are: one more for every three keys here.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "core/coord/chunk_read_repair.h"
#include "core/coord/coord_priv.h"
#include "core/coord/get/coord_get.h"
#include "core/coord/relay/chunk_relay.h"
#include "core/coord/witness_failover.h"
#include "core/view/view.h"

enum { KEYS = 300, COPIES = 3, CALLS = KEYS * COPIES };

static struct call {
    node_id to;
    rpc_done_fn *done;
    uint64_t handle, index;
} calls[CALLS];
static size_t call_count;
static enum toystore_status answered;

/* ---- the rest of the core ---- */

/* Key "7" has the owners 22, 23 and 24. */
void view_electorate_key(const struct core *core, struct slice key, unsigned request_w,
                         unsigned request_r, struct electorate *ret)
{
    (void)core;
    (void)request_w;
    (void)request_r;
    char text[8] = "";
    memcpy(text, key.data, key.size);
    *ret = (struct electorate){.layout_count = 1, .member_count = COPIES};
    ret->layouts[0].mask = 7;
    ret->layouts[0].q = ret->layouts[0].bodies = 2;
    for (unsigned i = 0; i < COPIES; i++)
        ret->members[i] = (node_id)atoi(text) * COPIES + i + 1;
}

const struct layout *view_newest(const struct core *core)
{
    static const struct layout layout = {.number = 1};
    (void)core;
    return &layout;
}

uint32_t view_partition_of(const struct core *core, struct slice key)
{
    (void)core;
    (void)key;
    fail_msg("only a cluster with a witness needs the partition");
    return 0;
}

/* There is no witness. */
uint32_t stand_in_witnesses(const struct electorate *electorate, struct slice key)
{
    (void)electorate;
    (void)key;
    return 0;
}

uint64_t stand_in_due_us(uint64_t begun_us, uint64_t deadline_us)
{
    (void)begun_us;
    (void)deadline_us;
    return 0;
}

uint32_t stand_in_down(const struct core *core, uint32_t partition,
                       const struct electorate *electorate)
{
    (void)core;
    (void)partition;
    (void)electorate;
    return 0;
}

bool stand_in_means_down(enum toystore_status status)
{
    (void)status;
    return false;
}

void stand_in_on_answer(struct core *core, node_id id)
{
    (void)core;
    (void)id;
}

bool view_uncollected(const struct core *core, struct slice key, const struct op_id *op)
{
    (void)core;
    (void)key;
    (void)op;
    return false;
}

bool rpc_reachable(const struct core *core, node_id id)
{
    (void)core, (void)id;
    return true;
}

/* No replica lacks a key, and the log is not tested here. */
struct view view_of(const struct core *core, uint32_t partition)
{
    (void)core, (void)partition;
    return (struct view){0};
}

bool chunk_copy(struct core *core, struct slice key, node_id target, chunk_copy_done_fn *done,
                uint64_t handle)
{
    (void)core, (void)key, (void)target, (void)done, (void)handle;
    return false;
}

void causes_free(struct causes *causes)
{
    (void)causes;
}

void causes_on_request(const struct core *core, struct causes *causes, node_id member,
                       enum wire_method method)
{
    (void)core, (void)causes, (void)member, (void)method;
}

void causes_on_answer(struct causes *causes, enum wire_method method,
                      const struct rpc_answer *answer, enum toystore_status status)
{
    (void)causes, (void)method, (void)answer, (void)status;
}

void causes_inherit(const struct core *core, struct causes *causes)
{
    (void)core, (void)causes;
}

void causes_publish(struct core *core, const struct causes *causes, struct slice key,
                    bool has_replicas)
{
    (void)core, (void)causes, (void)key, (void)has_replicas;
}

void rpc_call(struct core *core, node_id to, enum wire_method method, struct blob *params,
              unsigned timeout_ms, rpc_done_fn *done, uint64_t handle, uint64_t index)
{
    struct sync_request request;
    (void)core;
    (void)timeout_ms;
    assert_int_equal(method, METHOD_SYNC);
    assert_true(sync_request_decode(blob_slice(params), &request));
    assert_int_equal(request.keys.count, 1);
    assert_int_equal(request.ops.count, 1);
    blob_unref(&params);
    assert_true(call_count < CALLS);
    calls[call_count++] = (struct call){to, done, handle, index};
}

void relay_call_sync(struct core *core, node_id to, struct blob *params, unsigned timeout_ms,
                     rpc_done_fn *done, uint64_t handle, uint64_t index)
{
    rpc_call(core, to, METHOD_SYNC, params, timeout_ms, done, handle, index);
}

void coord_get_find(struct core *core, struct slice key, const struct op_id *op,
                    unsigned deadline_ms, ask_done_fn *done, uint64_t handle)
{
    (void)core;
    (void)key;
    (void)op;
    (void)deadline_ms;
    (void)done;
    (void)handle;
    fail(); /* the versions are known */
}

/* ---- the test ---- */

static void done(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)core;
    (void)handle;
    answered = result->status;
}

static void answer_all(struct core *core)
{
    struct buf reply = {0};
    sync_reply_encode(&reply, &(struct sync_reply){.status = TOYSTORE_OK});
    for (size_t i = 0; i < call_count; i++)
        calls[i].done(core, calls[i].handle, calls[i].index,
                      &(struct rpc_answer){
                          .status = TOYSTORE_OK, .result = buf_slice(&reply), .from = calls[i].to});
    buf_free(&reply);
}

static void each_owner_is_asked_and_counts(void **state)
{
    (void)state;
    static struct coord coord;
    static struct core core = {.coord = &coord, .now_us = 1};
    static char names[KEYS][8];
    static struct toystore_bytes keys[KEYS];
    static struct toystore_op ops[KEYS];
    for (size_t i = 0; i < KEYS; i++) {
        keys[i] = (struct toystore_bytes){names[i], (size_t)sprintf(names[i], "%zu", i)};
        ops[i].sequence = 1;
    }
    coord_sync_init(&coord);
    coord_sync(&core,
               &(struct toystore_request){
                   .type = TOYSTORE_SYNC, .keys = keys, .key_count = KEYS, .key_ops = ops},
               done, 0);
    assert_int_equal(call_count, CALLS);
    answered = TOYSTORE_BUSY;
    answer_all(&core);
    assert_int_equal(answered, TOYSTORE_OK);
    assert_int_equal(coord.syncs.count, 0);
    coord_sync_free_all(&coord);
    heap_free(&core.timers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_owner_is_asked_and_counts)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

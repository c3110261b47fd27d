/* entropy_round: a round that a person asks for (`toystore repair`): every partition is compared
 * with every other owner, and every own copy is read again; then how far it is. Enters from
 * core.c and report.c; leaves to entropy.c, entropy_scrub.c and back to who asked. */
#include "base/json.h"
#include "core/repair/entropy_priv.h"
#include "core/replica/replica_priv.h"
#include "core/replica/tree.h"
#include "core/retire/retire.h"
#include "core/view/view.h"

static void begin(struct core *core)
{
    for (uint32_t i = 0; i < core->entropy->partition_count; i++)
        entropy_ask(core, i);
    core_log(core, LOG_INFO, "starting a round of repair, as requested");
    entropy_pump(core);
    scrub_begin(core);
    retire_sweep_again(core);
}

/* What a partition waits for that is not compared yet. */
static void count_waiting(struct core *core, uint32_t number, const struct electorate *electorate,
                          struct entropy_progress *ret)
{
    uint32_t peers = core->entropy->partitions[number].asked;
    bool there = false, speaks = false;
    for (unsigned i = 0; i < electorate->member_count; i++) {
        if ((peers >> i & 1) == 0)
            continue;
        there = there || rpc_reachable(core, electorate->members[i]);
        speaks = speaks || view_reachable(core, number, electorate->members[i]);
    }
    ret->left++;
    ret->absent += !there;
    ret->recovering += there && (!speaks || !view_holds(core, number));
}

void entropy_progress(struct core *core, struct entropy_progress *ret)
{
    struct entropy *entropy = core->entropy;
    const struct scrub *scrub = &entropy->scrub;
    *ret = (struct entropy_progress){.reading = scrub->asked || scrub->ends,
                                     .permille = scrub_permille(scrub),
                                     .read = scrub->keys_read,
                                     .passes = scrub->passes};
    for (uint32_t i = 0; i < entropy->partition_count; i++) {
        const struct entropy_partition *partition = &entropy->partitions[i];
        struct electorate electorate;
        if (!entropy_shares(core, i, &electorate))
            continue;
        bool compares = entropy_compares(core, i, &electorate);
        ret->partitions += compares || partition->asked != 0;
        if (compares)
            ret->lag_us = max_u64(ret->lag_us, core->now_us - partition->compared_us);
        if (partition->asked != 0)
            count_waiting(core, i, &electorate, ret);
    }
}

void entropy_round_handle(struct core *core, const struct rpc_request *request)
{
    struct round_request ask;
    struct entropy_progress progress;
    if (!round_request_decode(request->params, &ask)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Round");
        return;
    }
    if (ask.begin)
        begin(core);
    entropy_progress(core, &progress);
    struct buf out = {0};
    struct json json = {.out = &out};
    json_open(&json, NULL, '{');
    json_text(&json, "name", core->self.name);
    json_u64(&json, "partitions", progress.partitions);
    json_u64(&json, "left", progress.left);
    json_u64(&json, "absent", progress.absent);
    json_u64(&json, "recovering", progress.recovering);
    json_bool(&json, "reading", progress.reading);
    json_u64(&json, "read_permille", progress.permille);
    json_u64(&json, "read", progress.read);
    json_u64(&json, "damaged", core->replica->damaged);
    json_u64(&json, "mended", core->replica->mended);
    json_u64(&json, "damaged_now", tree_marked_count(core));
    json_close(&json, '}');
    RPC_REPLY(core, &request->origin, report_reply,
              {.status = TOYSTORE_OK, .json = buf_slice(&out)});
    buf_free(&out);
}

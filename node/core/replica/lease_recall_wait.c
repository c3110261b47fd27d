/* lease_recall_wait: delays a visible change of a record until every lease holder has confirmed the
 * recall, or its lease has expired (protocol/leases.md#key-leases). Meanwhile gets of the key
 * return the current record, without a lease. The operation then continues in replica_work(). */
#include "core/lease/key_lease_grant.h"
#include "core/replica/replica_priv.h"

static void resume_op(struct core *core, struct replica_op *op)
{
    op->queue->waits = false;
    grants_changed(core, op->work.key);
    replica_work(core, op);
}

static void wait_on_timer(struct core *core, struct timer *timer)
{
    resume_op(core, container_of(timer, struct replica_op, wait));
}

static void wait_for_expiry(struct core *core, struct replica_op *op)
{
    uint64_t until_us = max_u64(grants_barred_until(core), op->unheard ? op->until_us : 0);
    if (until_us > core->now_us)
        timer_set(core, &op->wait, until_us, wait_on_timer);
    else
        resume_op(core, op);
}

static void recall_on_reply(struct core *core, uint64_t handle, uint64_t index,
                            const struct rpc_answer *answer)
{
    struct replica_op *op = pool_get(&core->replica->ops, handle);
    op->unheard = op->unheard || answer->status != TOYSTORE_OK;
    if (answer->status == TOYSTORE_OK && index != 0)
        grant_recall_confirmed(core, op->work.key, answer->from);
    if (--op->untold == 0)
        wait_for_expiry(core, op);
}

/* Starts the gets that are queued behind the waiting change. */
static void let_gets_pass(struct core *core, struct replica_key *queue)
{
    queue->waits = true;
    LIST_ITEMS (struct replica_op, op, &queue->waiting, link) {
        if (op->depth != REPLICA_READ)
            continue;
        list_remove(&op->link);
        list_push_back(&queue->aside, &op->link);
        op->aside = true;
        replica_load(core, op);
    }
}

void replica_tell(struct core *core, struct replica_op *op)
{
    if (op->changes)
        op->untold = grant_recall(core, op->work.key, &op->writer, recall_on_reply, op->handle,
                                  &op->until_us);
    if (!op->changes || (op->untold == 0 && !grants_barred(core))) {
        replica_work(core, op);
        return;
    }
    grants_changing(core, op->work.key);
    let_gets_pass(core, op->queue);
    if (op->untold == 0)
        wait_for_expiry(core, op);
}

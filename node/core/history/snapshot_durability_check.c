/* snapshot_durability_check: walks through the journal, one page at a time; see
 * snapshot_durability_check.h. One walk serves all requests that came before it began. The entries
 * of verified keys are deleted, so a walk that fails or takes too long leaves less to the next one.
 * A walk that began only because a flush was slow is abandoned once the flushes have passed the
 * barrier; its remaining entries stay in the journal. */
#include "core/history/cluster_snapshots_priv.h"
#include "core/view/view.h"

enum { ANSWER_MS = SYNC_TIMEOUT_MS - 2000 }; /* before the request times out */

void verify_init(struct verify *verify)
{
    list_init(&verify->waiting);
    list_init(&verify->next);
}

void verify_free(struct verify *verify)
{
    verify_page_free(verify->page);
    blob_unref(&verify->after);
}

static void walk_on_rows(struct core *core, const struct core_event *event, struct resume resume);

static void walk_scan(struct core *core)
{
    struct verify *verify = &core->history->verify;
    journal_scan(core, verify->mark, blob_slice(verify->after), DURABLE_KEYS_MAX,
                 resume_to(walk_on_rows, 0, 0));
    blob_unref(&verify->after);
}

/* A recovering node answers at once, because the barrier cannot count on it. It walks all the same,
 * or its journal would grow for as long as it recovers. */
static void walk_begin(struct core *core)
{
    struct verify *verify = &core->history->verify;
    struct list *link;
    verify->is_walking = false;
    verify->at_us = 0;
    while ((link = list_pop_front(&verify->next)) != NULL) {
        struct history_call *call = container_of(link, struct history_call, link);
        verify->mark = call->mark;
        verify->at_us = max_u64(verify->at_us, call->at_us);
        verify->is_walking = true;
        if (view_any_recovering(core)) /* it may have lost entries together with their writes */
            barrier_answer(core, call, TOYSTORE_MUTE, (struct obstacle){0});
        else
            list_push_back(&verify->waiting, link);
    }
    verify->began_us = core->now_us;
    verify->given_up = verify->skipped = 0;
    if (verify->is_walking)
        walk_scan(core);
}

static void walk_end(struct core *core, const struct obstacle *failure)
{
    struct verify *verify = &core->history->verify;
    enum toystore_status status = verify->skipped > 0 ? TOYSTORE_MUTE : TOYSTORE_OK;
    struct obstacle obstacle = {0};
    struct stoppage_text text;
    struct list *link;
    if (failure != NULL) {
        status = TOYSTORE_UNAVAILABLE;
        obstacle = *failure;
        stoppage_describe(core, (struct stoppage){STEP_BARRIER, obstacle}, &text);
        core_log(core, LOG_WARNING, "a snapshot is delayed, because %s; %s", text.problem,
                 text.remedy);
    } else if (verify->given_up > 0) {
        core_log(core, LOG_INFO,
                 "a snapshot does not wait for %llu recent writes that are incomplete, lost, or "
                 "refused by full disks",
                 (unsigned long long)verify->given_up);
    }
    blob_unref(&verify->after);
    while ((link = list_pop_front(&verify->waiting)) != NULL)
        barrier_answer(core, container_of(link, struct history_call, link), status, obstacle);
    walk_begin(core);
}

static void walk_on_rows(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    if (event->status != 0) {
        walk_end(core, &(struct obstacle){CAUSE_DISK_ERROR, core->id});
        return;
    }
    if (event->more && event->pair_count > 0)
        core->history->verify.after = blob_copy(event->pairs[event->pair_count - 1].key);
    verify_page_begin(core, event);
}

void verify_on_page(struct core *core, const struct obstacle *failure)
{
    const struct verify *verify = &core->history->verify;
    bool is_needed = verify->at_us != 0 || !list_empty(&verify->waiting);
    if (failure == NULL && verify->after != NULL && is_needed)
        walk_scan(core);
    else
        walk_end(core, failure);
}

static void call_on_deadline(struct core *core, struct timer *timer)
{
    struct history_call *call = container_of(timer, struct history_call, timer);
    const struct verify_page *page = core->history->verify.page;
    struct obstacle obstacle = {CAUSE_VERIFYING, core->id};
    if (page != NULL)
        obstacle_prefer(&obstacle, verify_page_obstacle(core, page));
    list_remove(&call->link);
    barrier_answer(core, call, TOYSTORE_UNAVAILABLE, obstacle);
}

void verify_journal(struct core *core, struct history_call *call)
{
    struct verify *verify = &core->history->verify;
    list_push_back(&verify->next, &call->link);
    timer_set_after_ms(core, &call->timer, ANSWER_MS, call_on_deadline);
    if (!verify->is_walking)
        walk_begin(core);
}

static void dismiss_calls(struct core *core, struct list *calls, uint64_t at_us)
{
    LIST_ITEMS (struct history_call, call, calls, link) {
        if (call->at_us != at_us)
            continue;
        list_remove(&call->link);
        barrier_answer(core, call, TOYSTORE_UNAVAILABLE,
                       (struct obstacle){CAUSE_VERIFYING, core->id});
    }
}

void verify_release(struct core *core, uint64_t at_us)
{
    struct verify *verify = &core->history->verify;
    dismiss_calls(core, &verify->waiting, at_us);
    dismiss_calls(core, &verify->next, at_us);
    if (verify->at_us == at_us)
        verify->at_us = 0;
}

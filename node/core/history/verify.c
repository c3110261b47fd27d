/* verify: walks through the journal, one page at a time; see verify.h. One walk serves all requests
 * that came before it began. The entries of verified keys are deleted, so a walk that fails or
 * takes too long leaves less to the next one. */
#include "core/history/history_priv.h"
#include "core/view/view.h"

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

/* A recovering node may have lost entries together with their writes. */
static bool is_recovering(const struct core *core)
{
    for (uint32_t partition = 0; partition < view_partition_count(core); partition++)
        if (view_mute(core, partition))
            return true;
    return false;
}

static void walk_on_rows(struct core *core, const struct core_event *event, struct resume resume);

static void walk_scan(struct core *core)
{
    struct verify *verify = &core->history->verify;
    journal_scan(core, verify->mark, blob_slice(verify->after), DURABLE_KEYS_MAX,
                 resume_to(walk_on_rows, 0, 0));
    blob_unref(&verify->after);
}

static void walk_begin(struct core *core)
{
    struct verify *verify = &core->history->verify;
    struct list *link;
    while ((link = list_pop_front(&verify->next)) != NULL) {
        struct history_call *call = container_of(link, struct history_call, link);
        if (is_recovering(core)) {
            barrier_answer(core, call, TOYSTORE_MUTE);
            continue;
        }
        verify->mark = call->mark;
        list_push_back(&verify->waiting, link);
    }
    verify->began_us = core->now_us;
    verify->given_up = 0;
    if (!list_empty(&verify->waiting))
        walk_scan(core);
}

static void walk_end(struct core *core, enum toystore_status status)
{
    struct verify *verify = &core->history->verify;
    struct list *link;
    if (status != TOYSTORE_OK)
        core_log(core, LOG_WARNING,
                 "a snapshot is delayed, because recent writes cannot be made durable on enough "
                 "replicas; see toystore status");
    else if (verify->given_up > 0)
        core_log(core, LOG_INFO,
                 "a snapshot does not wait for %llu recent writes that are incomplete, lost, or "
                 "refused by full disks",
                 (unsigned long long)verify->given_up);
    blob_unref(&verify->after);
    while ((link = list_pop_front(&verify->waiting)) != NULL)
        barrier_answer(core, container_of(link, struct history_call, link), status);
    walk_begin(core);
}

static void walk_on_rows(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    if (event->status != 0) {
        walk_end(core, TOYSTORE_IO);
        return;
    }
    if (event->more && event->pair_count > 0)
        core->history->verify.after = blob_copy(event->pairs[event->pair_count - 1].key);
    verify_page_begin(core, event);
}

void verify_on_page(struct core *core, bool verified)
{
    if (verified && core->history->verify.after != NULL)
        walk_scan(core);
    else
        walk_end(core, verified ? TOYSTORE_OK : TOYSTORE_UNAVAILABLE);
}

void verify_journal(struct core *core, struct history_call *call)
{
    struct verify *verify = &core->history->verify;
    list_push_back(&verify->next, &call->link);
    if (list_empty(&verify->waiting))
        walk_begin(core);
}

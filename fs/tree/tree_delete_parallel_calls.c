/* Runs a tree deletion's vfs calls in parallel, under an adaptive limit; see tree_delete_priv.h. */
#include "tree/tree_delete_priv.h"

#include "fs/core/store/fs_priv.h"

#include <stdlib.h>

enum { CALL_TARGET_MS = 300 };

struct item *reap_item_new(struct reap *reap, struct item *parent, const char *name)
{
    struct item *item = base_alloc(sizeof *item + strlen(name) + 1);
    *item = (struct item){.reap = reap, .parent = parent};
    memcpy(item->name, name, strlen(name) + 1);
    return item;
}

void reap_item_free(struct item *item)
{
    if (item != NULL)
        vfs_node_unref(item->node);
    free(item);
}

void reap_items_add(struct items *items, struct item *item)
{
    ARRAY_RESERVE(items->at, items->count, items->capacity, 16);
    items->at[items->count++] = item;
}

void reap_items_clear(struct items *items)
{
    while (items->count > 0)
        reap_item_free(items->at[--items->count]);
}

/* Starts calls for the next items, up to reap->window and one depth at a time, since parents and
 * entries depend on each other. Skips items whose directory is not known to be in the trash. */
static void start_calls(struct reap *reap)
{
    while (reap->next_item < reap->items->count && reap->calls < reap->window &&
           reap_goes_on(reap)) {
        struct item *item = reap->items->at[reap->next_item];
        if (reap->calls > 0 && item->depth != reap->depth)
            return;
        reap->depth = item->depth;
        reap->next_item++;
        if (item->parent->state != ITEM_READY)
            item->state = ITEM_SETTLED;
        item->called_ns = reap->face->now_ns(reap->face->arg);
        reap->calls += reap->start(item);
    }
    if (reap->calls == 0)
        reap_move_on(reap, reap->next_state);
}

void reap_call_for_each(struct reap *reap, const struct items *items, item_fn *start,
                        unsigned next_state)
{
    reap->items = items;
    reap->next_item = 0;
    reap->start = start;
    reap->next_state = next_state;
    start_calls(reap);
}

/* Adjusts the limit on concurrent calls to the latency `call_ns`. A long queue commits in cheaper
 * batches, but on a slow disk it must neither delay other clients nor make requests time out. */
static void adapt_window(struct reap *reap, uint64_t call_ns)
{
    bool is_slow = call_ns > CALL_TARGET_MS * 1000000ull;
    if (is_slow && reap->window > REAP_CALLS_MIN)
        reap->window--;
    else if (!is_slow && reap->window < REAP_CALLS_MAX && reap->calls >= reap->window)
        reap->window++;
}

void reap_call_end(struct item *item)
{
    struct reap *reap = item->reap;
    if (!reap->options.is_paced)
        adapt_window(reap, reap->face->now_ns(reap->face->arg) - item->called_ns);
    reap->calls--;
    start_calls(reap);
}

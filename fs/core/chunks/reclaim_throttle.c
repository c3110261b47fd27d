/* reclaim_throttle: see reclaim_throttle.h. */
#include "fs/core/chunks/reclaim_throttle.h"

#include <stdlib.h>

enum { THROTTLE_WAIT_MAX_MS = 1000, THROTTLE_REMOVED_PER_ADDED = 2 };

struct delayed_call {
    struct list link;
    uint64_t removed; /* the call resumes when throttle->removed reaches this value */
    void (*resume)(void *arg);
    void *arg;
};

void reclaim_throttle_init(struct reclaim_throttle *throttle, struct fs *fs)
{
    *throttle = (struct reclaim_throttle){.fs = fs};
    list_init(&throttle->calls);
}

static void throttle_on_timer(void *arg)
{
    struct reclaim_throttle *throttle = arg;
    throttle->timer = 0;
    reclaim_throttle_release(throttle, true);
}

void reclaim_throttle_pass(struct reclaim_throttle *throttle)
{
    throttle->charged = throttle->added;
}

void reclaim_throttle_wait(struct reclaim_throttle *throttle, void (*resume)(void *arg), void *arg)
{
    const struct store_face *face = &throttle->fs->face;
    uint64_t from = throttle->removed;
    if (!list_empty(&throttle->calls))
        from = container_of(throttle->calls.prev, struct delayed_call, link)->removed;
    uint64_t pieces = max_u64(1, throttle->added - throttle->charged);
    struct delayed_call *call = base_alloc(sizeof *call);
    *call = (struct delayed_call){
        .removed = from + THROTTLE_REMOVED_PER_ADDED * pieces, .resume = resume, .arg = arg};
    list_push_back(&throttle->calls, &call->link);
    throttle->charged = throttle->added;
    if (throttle->timer == 0)
        throttle->timer = face->after(face->arg, THROTTLE_WAIT_MAX_MS, throttle_on_timer, throttle);
}

void reclaim_throttle_release(struct reclaim_throttle *throttle, bool all)
{
    LIST_ITEMS (struct delayed_call, call, &throttle->calls, link) {
        if (!all && call->removed > throttle->removed)
            return;
        list_remove(&call->link);
        fs_pause(throttle->fs, 0, call->resume, call->arg);
        free(call);
    }
    fs_cancel_timer(throttle->fs, &throttle->timer);
}

void reclaim_throttle_discard(struct reclaim_throttle *throttle)
{
    for (struct list *link; (link = list_pop_front(&throttle->calls)) != NULL;)
        free(container_of(link, struct delayed_call, link));
    fs_cancel_timer(throttle->fs, &throttle->timer);
}

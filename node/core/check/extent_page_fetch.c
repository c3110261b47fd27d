/* extent_page_fetch: reads the few immutable values that contain references, for a check: extent
 * pages and copies of old versions. A read that fails for lack of answers is repeated
 * (check_may_retry()); then the check fails. */
#include "core/check/check_priv.h"

#include "core/coord/coord.h"

#include <stdlib.h>

enum { FETCHES_OPEN_MAX = 8 };

struct fetch {
    pool_handle check;
    char key[PART_KEY_SIZE_MAX];
    uint64_t asked_us;
};

struct fetched {
    enum fetch_state state;
    bool is_asked;
    struct check_retry retry;
    struct blob *value;
};

void fetch_pool_init(struct pool *pool, size_t checks_max)
{
    /* The requests of a check that has ended may still be in progress. */
    pool_init(pool, sizeof(struct fetch), 64 * checks_max * FETCHES_OPEN_MAX);
}

static void fetch_on_result(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    struct fetch fetch = *(struct fetch *)pool_get(&core->checker->fetches, handle);
    pool_delete(&core->checker->fetches, handle);
    struct check *check = check_find(core, fetch.check);
    if (check == NULL || check->problem[0] != '\0')
        return;
    struct fetched *fetched = map_get(&check->fetches.by_key, slice_str(fetch.key));
    assert(fetched != NULL && fetched->is_asked && check->fetches.open > 0);
    check->fetches.open--;
    fetched->is_asked = false;
    if (result->status == TOYSTORE_OK && result->version_count > 0) {
        fetched->state = FETCH_DONE;
        fetched->value = blob_copy(slice_public(result->versions[0].value));
        check_on_answer(core, check, fetch.asked_us);
    } else if (result->status == TOYSTORE_NOT_FOUND || result->status == TOYSTORE_IO) {
        fetched->state = FETCH_UNREADABLE;
        check_on_progress(core, check);
    } else if (check_may_retry(core, check, &fetched->retry, true)) {
        check->not_before_us = core->now_us + CHECK_RETRY_MS * 1000ULL;
    } else {
        check_fail(check, "%s cannot be read: %s; see toystore status", fetch.key,
                   toystore_status_meaning(result->status));
    }
    check_continue(core, check);
}

enum fetch_state fetch_value(struct core *core, struct check *check, struct slice key,
                             struct blob **ret_value)
{
    struct fetched *fetched = map_get(&check->fetches.by_key, key);
    if (fetched == NULL) {
        fetched = base_alloc(sizeof *fetched);
        map_put(&check->fetches.by_key, key, fetched);
    }
    *ret_value = fetched->value;
    if (fetched->state != FETCH_WAITS || fetched->is_asked ||
        check->fetches.open == FETCHES_OPEN_MAX || !check_may_ask(core, check))
        return fetched->state;
    pool_handle handle;
    struct fetch *fetch = pool_new(&core->checker->fetches, &handle);
    if (fetch == NULL) {
        check_fail(check, "too many reads of earlier checks are in progress; try again");
        return FETCH_WAITS;
    }
    *fetch = (struct fetch){.check = check->operation.handle, .asked_us = core->now_us};
    assert(key.size < sizeof fetch->key);
    memcpy(fetch->key, key.data, key.size);
    fetched->is_asked = true;
    check->fetches.open++;
    coord_fetch(core,
                &(struct toystore_request){.type = TOYSTORE_FETCH,
                                           .key = slice_to_public(key),
                                           .deadline_ms = CHECK_TIMEOUT_MS},
                fetch_on_result, handle);
    return FETCH_WAITS;
}

static void fetched_free(struct fetched *fetched)
{
    blob_unref(&fetched->value);
    free(fetched);
}

void fetch_drop(struct check *check, struct slice key)
{
    struct fetched *fetched = map_remove(&check->fetches.by_key, key);
    assert(fetched->state != FETCH_WAITS);
    fetched_free(fetched);
}

void fetches_free(struct fetches *fetches)
{
    MAP_EACH(entry, &fetches->by_key)
    fetched_free(entry->value);
    map_free(&fetches->by_key);
}

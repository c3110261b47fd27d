/* Requests the disk usage of directories and quotas; see disk_usage_requests.h. */
#include "cli/disk_usage_requests.h"

#include <stdio.h>
#include <stdlib.h>

REPORT_DEFINE(uncounted_quota)

enum { PROBE_MS = 2000, LIST_DEADLINE_MS = 1000 };

static struct toystore_request list_request(void)
{
    return (struct toystore_request){.type = TOYSTORE_GET,
                                     .key = slice_to_public(slice_str(KEY_QUOTAS)),
                                     .deadline_ms = LIST_DEADLINE_MS};
}

/* ---- counts ---- */

/* The connection counts as lost if nothing arrives for 35 s while no timer is set. So a count is
 * accompanied by small requests, each sent a while after the reply to the last. */
struct counting {
    struct store_face face;
    uint64_t timer;
    bool is_probing, is_counted, is_over;
    toystore_done_fn *done;
    void *arg;
};

static void probe_on_timer(void *arg);

static void probe_on_reply(void *arg, const struct toystore_result *result)
{
    struct counting *counting = arg;
    (void)result;
    counting->is_probing = false;
    counting->is_over = counting->is_counted;
    if (!counting->is_over)
        counting->timer =
            counting->face.after(counting->face.arg, PROBE_MS, probe_on_timer, counting);
}

static void probe_on_timer(void *arg)
{
    struct counting *counting = arg;
    struct toystore_request get = list_request();
    counting->timer = 0;
    counting->is_probing =
        counting->face.submit(counting->face.arg, &get, probe_on_reply, counting) == 0;
}

static void count_on_result(void *arg, const struct toystore_result *result)
{
    struct counting *counting = arg;
    counting->is_counted = true;
    counting->is_over = !counting->is_probing;
    counting->done(counting->arg, result);
}

bool usage_count(struct remote *remote, struct slice prefix, unsigned lines, toystore_done_fn *done,
                 void *arg)
{
    struct counting counting = {.face = remote_face(remote), .done = done, .arg = arg};
    struct toystore_request request = {
        .type = TOYSTORE_SUM, .key = slice_to_public(prefix), .limit = lines};
    counting.timer = counting.face.after(counting.face.arg, PROBE_MS, probe_on_timer, &counting);
    bool is_alive = remote_call(remote, &request, count_on_result, &counting);
    if (counting.timer != 0)
        counting.face.cancel(counting.face.arg, counting.timer);
    return is_alive && remote_run(remote, &counting.is_over);
}

/* ---- all quotas at once, so that a counter that is down delays the command only once ---- */

struct survey {
    struct blob *items; /* the entries of the list of quotas; NULL if it cannot be read */
    uint32_t count, open;
    bool is_over;
    struct surveyed {
        struct survey *survey;
        struct slice path;
        struct quota_usage usage;
    } *quotas;
};

static void survey_on_list(void *arg, const struct toystore_result *result)
{
    struct survey *survey = arg;
    struct quota_list list = {0};
    if (result->status == TOYSTORE_NOT_FOUND ||
        (result->status == TOYSTORE_OK && result->version_count > 0 &&
         quota_list_decode(slice_public(result->versions[0].value), &list))) {
        survey->items = blob_copy(list.quotas.items);
        survey->count = list.quotas.count;
    }
}

static void survey_on_usage(void *arg, const struct toystore_result *result)
{
    struct surveyed *quota = arg;
    usage_on_reply(&quota->usage, result);
    quota->survey->is_over = --quota->survey->open == 0;
}

static bool survey_run(struct remote *remote, struct survey *survey)
{
    struct store_face face = remote_face(remote);
    struct cursor cursor = cursor_of(blob_slice(survey->items));
    struct quota_item item;
    survey->quotas = base_alloc((survey->count + 1) * sizeof *survey->quotas);
    for (uint32_t i = 0; i < survey->count && quota_item_read(&cursor, &item); i++) {
        char key[PART_KEY_SIZE_MAX];
        struct buf value = {0};
        struct toystore_request use =
            quota_request(&item, (struct use_aged_request){.action = USE_SHOW}, key, &value);
        survey->quotas[i] = (struct surveyed){.survey = survey, .path = item.path};
        survey->open += face.submit(face.arg, &use, survey_on_usage, &survey->quotas[i]) == 0;
        buf_free(&value);
    }
    return survey->open == 0 || remote_run(remote, &survey->is_over);
}

struct uncounted_quota_list usage_first_counts(struct remote *remote, struct arena *arena)
{
    struct survey survey = {0};
    struct toystore_request get = list_request();
    bool is_read = *remote_error(remote) == '\0' &&
                   remote_call(remote, &get, survey_on_list, &survey) && survey.items != NULL &&
                   survey_run(remote, &survey);
    struct uncounted_quota_list uncounted = {.is_known = is_read};
    for (uint32_t i = 0; is_read && i < survey.count; i++) {
        const struct quota_usage *usage = &survey.quotas[i].usage;
        bool is_older = usage->state == USAGE_UNKNOWN && usage->problem[0] == '\0';
        if (usage->state == USAGE_KNOWN || is_older)
            continue;
        *REPORT_APPEND(arena, &uncounted) = (struct uncounted_quota){
            arena_copy(arena, survey.quotas[i].path), usage->state == USAGE_FIRST_COUNT};
    }
    free(survey.quotas);
    blob_unref(&survey.items);
    return uncounted;
}

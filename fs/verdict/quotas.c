/* quotas: the part of a verdict about quotas that are used up. The counters report the usage, and
 * the list of quotas has the paths and the current limits. A quota that holds is no fault of the
 * cluster, so the warning is advisory. */
#include "verdict/verdict_priv.h"

#include "rules/quota.h"

enum { NAMED_MAX = 10 }; /* the next ones appear when these have been dealt with */

static const struct full_quota_info *find_usage(const struct judgement *judgement, struct slice key)
{
    FOR_ANSWERED (member, judgement) {
        if (member->status->observed == NULL)
            continue;
        FOR_ITEMS (usage, member->status->observed->full_quotas)
            if (slice_equal(usage->usage_key, key))
                return usage;
    }
    return NULL;
}

/* Returns true if the quota is used up. */
static bool judge_quota(struct judgement *judgement, const struct quota_item *quota)
{
    char key[PART_KEY_SIZE_MAX];
    const struct full_quota_info *usage =
        find_usage(judgement, slice_public(key_part(key, KEY_QUOTA_USE, &quota->file, NULL)));
    if (usage == NULL)
        return false;
    bool has_bytes = quota->bytes == 0 || usage->used_bytes < quota->bytes;
    if (has_bytes && (quota->files == 0 || usage->used_files < quota->files))
        return false;
    double share = has_bytes ? (double)usage->used_files / (double)quota->files
                             : (double)usage->used_bytes / (double)quota->bytes;
    const char *path = arena_string(judgement->arena, quota->path);
    warning_add(judgement, KIND_quota_used_up, WARNING_ADVISORY, NULL,
                "the quota of %s/ is used up, with %.0f %% of its %s, so writes there fail" REMEDY
                "delete files there, or raise the quota; toystore quota shows its limits",
                *path != '\0' ? warning_path(path) : "", 100 * share,
                has_bytes ? "files" : "bytes");
    return true;
}

static bool is_any_used_up(const struct judgement *judgement)
{
    FOR_ANSWERED (member, judgement)
        if (member->status->observed != NULL && member->status->observed->full_quotas.count > 0)
            return true;
    return false;
}

void judge_quotas(struct judgement *judgement)
{
    const struct verdict_record *stored = &judgement->evidence->records->items[RECORD_QUOTAS];
    struct quota_list list;
    struct quota_item quota;
    if (stored->state == RECORD_ABSENT || !is_any_used_up(judgement))
        return;
    if (stored->state == RECORD_UNKNOWN || !quota_list_decode(buf_slice(&stored->value), &list)) {
        warning_add(judgement, KIND_quota_used_up, WARNING_ADVISORY, NULL,
                    "a quota is used up, and the list of quotas cannot be read" REMEDY "%s",
                    advise_on_unread_record(judgement));
        return;
    }
    struct cursor cursor = cursor_of(list.quotas.items);
    for (size_t named = 0; named < NAMED_MAX && quota_item_read(&cursor, &quota);)
        named += judge_quota(judgement, &quota);
}

/* quota: usage accounting between counts; see quota.h. */
#include "rules/quota.h"

/* ---- reports ---- */

static bool has_changes(const struct quota_report *report)
{
    uint64_t any = 0;
    for (int k = 0; k < QUOTA_KINDS; k++)
        any |= report->added[k] | report->removed[k];
    return any != 0;
}

bool quota_report_is_empty(const struct quota_report *report)
{
    uint64_t any = report->unreported_us;
    for (int k = 0; k < QUOTA_KINDS; k++)
        any |= report->unsure[k] | report->unsure_removed[k];
    return any == 0 && !has_changes(report) && !report->tree_left;
}

void quota_report_merge(struct quota_report *to, const struct quota_report *from)
{
    if (has_changes(from))
        to->first_us = has_changes(to) ? min_u64(to->first_us, from->first_us) : from->first_us;
    for (int k = 0; k < QUOTA_KINDS; k++) {
        to->added[k] += from->added[k];
        to->removed[k] += from->removed[k];
        to->unsure[k] += from->unsure[k];
        to->unsure_removed[k] += from->unsure_removed[k];
    }
    to->unreported_us = max_u64(to->unreported_us, from->unreported_us);
    to->tree_left = to->tree_left || from->tree_left;
    to->is_repeated = to->is_repeated || from->is_repeated;
}

void quota_report_failed(struct quota_report *report)
{
    report->is_repeated = report->is_repeated || has_changes(report);
    for (int k = 0; k < QUOTA_KINDS; k++) {
        report->unsure[k] += report->added[k];
        report->added[k] = 0;
    }
}

static uint64_t age_ms(uint64_t then_us, uint64_t now_us)
{
    return (now_us - min_u64(now_us, then_us) + 999) / 1000;
}

static uint64_t time_us(uint64_t ms_ago, uint64_t now_us)
{
    return ms_ago <= now_us / 1000 ? now_us - ms_ago * 1000 : 0;
}

struct use_aged_request quota_report_encode(const struct quota_report *report, uint64_t now_us)
{
    uint64_t unreported_ms = max_u64(age_ms(report->unreported_us, now_us), 1);
    return (struct use_aged_request){
        .added_bytes = report->added[QUOTA_BYTES],
        .added_files = report->added[QUOTA_FILES],
        .removed_bytes = report->removed[QUOTA_BYTES],
        .removed_files = report->removed[QUOTA_FILES],
        .moved = report->tree_left,
        .action = USE_REPORT,
        .age_ms = has_changes(report) ? age_ms(report->first_us, now_us) : 0,
        .unsure_bytes = report->unsure[QUOTA_BYTES],
        .unsure_files = report->unsure[QUOTA_FILES],
        .unreported_ms = report->unreported_us != 0 ? unreported_ms : 0,
        .is_repeated = report->is_repeated,
        .unsure_removed_bytes = report->unsure_removed[QUOTA_BYTES],
        .unsure_removed_files = report->unsure_removed[QUOTA_FILES]};
}

struct quota_report quota_report_decode(const struct use_aged_request *request, uint64_t now_us)
{
    return (struct quota_report){
        .added = {request->added_bytes, request->added_files},
        .removed = {request->removed_bytes, request->removed_files},
        .unsure = {request->unsure_bytes, request->unsure_files},
        .unsure_removed = {request->unsure_removed_bytes, request->unsure_removed_files},
        .first_us = time_us(request->age_ms, now_us),
        .unreported_us = request->unreported_ms ? time_us(request->unreported_ms, now_us) : 0,
        .tree_left = request->moved,
        .is_repeated = request->is_repeated};
}

struct toystore_request quota_request(const struct quota_item *item,
                                      struct use_aged_request request, char key[PART_KEY_SIZE_MAX],
                                      struct buf *value)
{
    struct toystore_bytes name = key_part(key, KEY_QUOTA_USE, &item->file, NULL);
    request.quota = slice_public(name);
    request.prefix = item->prefix;
    request.limit_bytes = item->bytes;
    request.limit_files = item->files;
    use_aged_request_encode(value, &request);
    return (struct toystore_request){
        .type = TOYSTORE_USE, .key = name, .value = slice_to_public(buf_slice(value))};
}

/* ---- usage ---- */

/* Wraps around, so that no number from a peer causes undefined behaviour. */
static int64_t shifted(int64_t number, uint64_t up, uint64_t down)
{
    return (int64_t)((uint64_t)number + up - down);
}

static int64_t figure_of(const struct quota_bounds *bounds)
{
    bool fits = bounds->low <= bounds->estimate && bounds->estimate <= bounds->high;
    return fits ? bounds->estimate : bounds->low;
}

void quota_begin(struct quota_use *use)
{
    use->count = QUOTA_COUNTING;
    for (int k = 0; k < QUOTA_KINDS; k++) {
        struct quota_bounds *bounds = &use->bounds[k];
        if (bounds->estimate != figure_of(bounds)) {
            bounds->estimate = bounds->low;
            use->estimate_since_us[k] = use->low_since_us;
        }
        use->added_during[k] = use->removed_during[k] = 0;
    }
}

void quota_end(struct quota_use *use, const uint64_t counted[QUOTA_KINDS], uint64_t now_us)
{
    for (int k = 0; counted != NULL && k < QUOTA_KINDS; k++) {
        use->bounds[k].high = shifted(0, counted[k] + use->added_during[k], 0);
        if (use->count == QUOTA_SPOILT)
            continue;
        use->bounds[k].low = shifted(0, counted[k], use->removed_during[k]);
        use->low_since_us = now_us;
    }
    use->known = use->known || counted != NULL;
    use->count = QUOTA_IDLE;
}

void quota_add_report(struct quota_use *use, const struct quota_report *report, uint64_t now_us)
{
    bool follows_count = report->first_us >= use->low_since_us;
    for (int k = 0; k < QUOTA_KINDS; k++) {
        struct quota_bounds *bounds = &use->bounds[k];
        uint64_t added = report->added[k], removed = report->removed[k];
        uint64_t removed_at_most = removed + report->unsure_removed[k];
        bool follows_estimate = report->first_us >= use->estimate_since_us[k];
        bounds->low = shifted(bounds->low, follows_count ? added : 0, removed_at_most);
        bounds->estimate = shifted(bounds->estimate, follows_estimate ? added : 0, removed);
        bounds->high =
            shifted(bounds->high, added + report->unsure[k], follows_count ? removed : 0);
        use->added_during[k] += added + report->unsure[k];
        use->removed_during[k] += removed_at_most;
    }
    if (!report->tree_left)
        return;
    /* The tree may have had everything, so only later additions are certain. */
    for (int k = 0; k < QUOTA_KINDS; k++) {
        use->bounds[k].low = use->bounds[k].estimate = 0;
        use->low_since_us = use->estimate_since_us[k] = now_us;
    }
    if (use->count == QUOTA_COUNTING)
        use->count = QUOTA_SPOILT;
}

/* Returns by how much `a` exceeds `b`, or 0. */
static uint64_t excess(int64_t a, int64_t b)
{
    return a > b ? (uint64_t)a - (uint64_t)b : 0;
}

void quota_adopt(struct quota_use *use, const struct quota_bounds stored[QUOTA_KINDS],
                 const struct quota_bounds found[QUOTA_KINDS], uint64_t counted_us)
{
    use->known = true;
    use->low_since_us = counted_us;
    for (int k = 0; k < QUOTA_KINDS; k++) {
        struct quota_bounds *own = &use->bounds[k];
        *own = (struct quota_bounds){
            .low = shifted(found[k].low, 0, excess(stored[k].low, own->low)),
            .estimate = shifted(found[k].estimate, 0, excess(stored[k].estimate, own->estimate)),
            .high = shifted(found[k].high, excess(own->high, stored[k].high), 0)};
        use->estimate_since_us[k] = counted_us;
        use->removed_during[k] += excess(figure_of(&stored[k]), figure_of(&found[k]));
        use->added_during[k] += excess(found[k].high, stored[k].high);
    }
}

void quota_record_bounds(const struct quota_record *record, struct quota_bounds ret[QUOTA_KINDS])
{
    ret[QUOTA_BYTES] = (struct quota_bounds){
        (int64_t)record->low_bytes, (int64_t)record->estimate_bytes, (int64_t)record->high_bytes};
    ret[QUOTA_FILES] = (struct quota_bounds){
        (int64_t)record->low_files, (int64_t)record->estimate_files, (int64_t)record->high_files};
}

uint64_t quota_used(const struct quota_use *use, enum quota_kind kind)
{
    return excess(figure_of(&use->bounds[kind]), 0);
}

uint64_t quota_used_at_most(const struct quota_use *use, enum quota_kind kind)
{
    return max_u64(excess(use->bounds[kind].high, 0), quota_used(use, kind));
}

bool quota_is_exact(const struct quota_use *use)
{
    for (int k = 0; k < QUOTA_KINDS; k++)
        if (use->bounds[k].low != use->bounds[k].high)
            return false;
    return true;
}

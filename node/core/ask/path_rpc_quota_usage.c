/* path_rpc_quota_usage: accounts for the changes of path-based puts and deletes in the quotas above
 * them (protocol/quotas.md#reports). A request that goes to the file layer is accounted for there.
 *
 * The reply to a put does not say how much it has replaced. Below a quota, a put therefore reads
 * the key first. So does every delete, which also reads the file record, if there is one. These
 * reads are short, and the request goes on if they fail. */
#include "core/ask/raw.h"
#include "core/coord/usage/directory_usage_and_quotas.h"
#include "rules/listing.h"
#include "wire/hard_link_list.h"

enum { MEASURE_TIMEOUT_MS = 1000 };

static bool is_below_quota(const struct core *core, const struct raw *raw)
{
    for (const struct raw_directory *at = raw->directory; at != NULL; at = at->parent)
        if (quota_relay_knows(core, at->prefix))
            return true;
    return quota_relay_knows(core, slice_of(NULL, 0));
}

bool raw_needs_measure(const struct core *core, const struct raw *raw)
{
    return raw->request.type == TOYSTORE_PUT && raw->request.change == TOYSTORE_SET_VALUE &&
           raw->request.condition != TOYSTORE_IF_ABSENT && is_below_quota(core, raw);
}

void raw_note_replaced(struct raw *raw, const struct toystore_version *version)
{
    uint64_t size =
        version->kind == TOYSTORE_REFERENCE ? version->attributes.size : version->value.size;
    raw->replaced =
        (struct raw_replaced){.is_known = true, .bytes = stored_blocks(size), .files = 1};
}

static void note_record(struct raw *raw, const struct toystore_version *record)
{
    const struct toystore_attributes *attributes = &record->attributes;
    struct arena arena = {0};
    struct file_names names;
    raw->replaced.bytes =
        stored_blocks(attributes->size - min_u64(attributes->rdev, attributes->size));
    raw->replaced.has_other_names =
        file_names_open(&arena, slice_public(record->value), &names) == 0 && names.count > 1;
    arena_free(&arena);
}

static void measure_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    if (result->status == TOYSTORE_OK && raw->request.change == TOYSTORE_DELETE)
        note_record(raw, &result->versions[0]);
    else if (result->status == TOYSTORE_OK)
        raw_note_replaced(raw, &result->versions[0]);
    else if (result->status == TOYSTORE_NOT_FOUND)
        raw->replaced = (struct raw_replaced){.is_known = true};
    raw_move(core, raw, RAW_DO);
}

void raw_measure(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    char record[PART_KEY_SIZE_MAX];
    struct toystore_request get = {
        .type = TOYSTORE_GET,
        .key = raw->request.change == TOYSTORE_DELETE
                   ? key_part(record, KEY_FILES, &raw->doomed, NULL)
                   : raw->request.key,
        .deadline_ms = (unsigned)min_u64(MEASURE_TIMEOUT_MS, raw_left_ms(core, raw) / 4 + 1)};
    ask(core, &get, &raw->session, measure_on_get, raw->op.handle);
}

static void relay(struct core *core, const struct raw *raw, struct quota_report change)
{
    change.first_us = core->now_us;
    if (quota_report_is_empty(&change))
        return;
    for (const struct raw_directory *at = raw->directory; at != NULL; at = at->parent)
        quota_relay_add(core, at->prefix, &change);
    quota_relay_add(core, slice_of(NULL, 0), &change);
}

void raw_account_directory(struct core *core, const struct raw *raw)
{
    relay(core, raw, (struct quota_report){.added[QUOTA_FILES] = 1});
}

void raw_account(struct core *core, const struct raw *raw, const struct toystore_result *result)
{
    const struct raw_replaced *old = &raw->replaced;
    uint64_t bytes = stored_blocks(raw->request.value.size);
    struct quota_report change;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_INDETERMINATE)
        return;
    bool is_sure = result->status == TOYSTORE_OK && !raw->request.retry;
    bool is_new = result->created || raw->request.condition == TOYSTORE_IF_ABSENT ||
                  (old->is_known && old->files == 0);
    if (raw->request.change == TOYSTORE_DELETE && old->has_other_names)
        change = (struct quota_report){.unsure_removed = {old->bytes, old->files}};
    else if (raw->request.change == TOYSTORE_DELETE)
        change = (struct quota_report){.removed = {old->bytes, old->files}};
    else if (is_sure && is_new)
        change = (struct quota_report){.added = {bytes, 1}};
    else if (is_sure && old->is_known)
        change = (struct quota_report){.added = {bytes - min_u64(bytes, old->bytes)},
                                       .removed = {old->bytes - min_u64(bytes, old->bytes)}};
    else
        change = (struct quota_report){.unsure = {bytes, 1}};
    relay(core, raw, change);
}

/* body_model: see body_model.h. A value of the index is a ticket, or 0 for a missing body, followed
 * by the origin if the key has one. All keys that share a body have its ticket. */
#include "sim/body_model.h"

#include <stdio.h>
#include <stdlib.h>

void body_model_free(struct body_model *model)
{
    for (size_t i = 0; i < model->count; i++) {
        blob_unref(&model->bodies[i].key);
        blob_unref(&model->bodies[i].bytes);
    }
    free(model->bodies);
    memset(model, 0, sizeof *model);
}

static struct model_body *body_at(const struct body_model *model, const struct blob *indexed)
{
    uint64_t ticket = 0;
    if (indexed != NULL)
        memcpy(&ticket, indexed->data, sizeof ticket);
    return ticket != 0 ? &model->bodies[ticket - 1] : NULL;
}

struct model_body *body_model_find(const struct body_model *model, const struct disk *index,
                                   struct slice key)
{
    return body_at(model, disk_get(index, DISK_BODIES, key));
}

static bool seems_readable(const struct body_model *model, const struct model_body *body)
{
    return body != NULL && body->state != MODEL_BAD && model->disks[body->disk] == DISK_OK;
}

bool body_model_has(const struct body_model *model, const struct disk *index, struct slice key)
{
    const struct model_body *body = body_model_find(model, index, key);
    return seems_readable(model, body) && body->state == MODEL_INTACT;
}

static struct slice origin_of(const struct disk_pair *pair)
{
    size_t size = pair->value->size - sizeof(uint64_t);
    return size > 0 ? slice_of(pair->value->data + sizeof(uint64_t), size) : blob_slice(pair->key);
}

static void put_entry(struct batch *batch, struct slice key, uint64_t ticket, struct slice origin)
{
    struct buf value = {0};
    buf_append(&value, &ticket, sizeof ticket);
    if (!slice_equal(key, origin))
        buf_append(&value, origin.data, origin.size);
    batch_put_blob(batch, DISK_BODIES, key, buf_take(&value));
}

void body_model_commit(const struct disk *index, const struct body_change *change,
                       struct batch *batch)
{
    const struct disk_space *space = &index->spaces[DISK_BODIES];
    struct slice key = blob_slice(change->key);
    bool known = disk_get(index, DISK_BODIES, key) != NULL;
    bool sets = change->kind == BODY_ATTACH || change->kind == BODY_RENEW;
    if (change->kind == BODY_REMOVE)
        batch_remove(batch, DISK_BODIES, key);
    if (change->kind == BODY_UNCHANGED || change->kind == BODY_REMOVE || (known && !sets))
        return;
    struct slice origin = known ? origin_of(&space->pairs[disk_find(index, DISK_BODIES, key)])
                          : change->kind == BODY_SHARE ? blob_slice(change->origin)
                                                       : key;
    uint64_t ticket = change->kind == BODY_ATTACH ? change->ticket : 0;
    for (size_t at = 0; at < space->count; at++) {
        const struct disk_pair *pair = &space->pairs[at];
        if (!slice_equal(origin_of(pair), origin))
            continue;
        if (sets)
            put_entry(batch, blob_slice(pair->key), ticket, origin);
        else
            memcpy(&ticket, pair->value->data, sizeof ticket);
    }
    if (!known)
        put_entry(batch, key, ticket, origin);
}

static void stage(struct body_model *model, const struct action *action, struct core_event *event)
{
    unsigned disk = (unsigned)(model->count % MODEL_DISKS), tried = 0;
    for (; tried < MODEL_DISKS && model->disks[disk] != DISK_OK; tried++)
        disk = (disk + 1) % MODEL_DISKS;
    bool pauses = model->is_tight && (action->body_call.flags & BODY_SPARES_SNAPSHOTS) != 0;
    if (tried == MODEL_DISKS || pauses) {
        event->status = pauses ? -EDQUOT : -EIO;
        return;
    }
    model->bodies = base_realloc(model->bodies, (model->count + 1) * sizeof *model->bodies);
    model->bodies[model->count++] =
        (struct model_body){.key = blob_ref(action->key),
                            .bytes = blob_copy(action->body_call.bytes),
                            .disk = disk,
                            .synced = (action->body_call.flags & BODY_DURABLE) != 0};
    event->ticket = model->count;
}

static bool load_or_check(struct body_model *model, const struct disk *index,
                          const struct action *action, struct core_event *event)
{
    const struct blob *indexed = disk_get(index, DISK_BODIES, blob_slice(action->key));
    struct model_body *body = body_at(model, indexed);
    model->checks += action->body_call.kind == BODY_CHECK;
    if (!seems_readable(model, body)) {
        bool absent = action->body_call.kind == BODY_CHECK && body != NULL &&
                      model->disks[body->disk] == DISK_ABSENT;
        event->status = indexed == NULL ? -ENOENT : absent ? -ENXIO : -ENODATA;
    } else if (action->body_call.kind == BODY_CHECK &&
               (body->state != MODEL_ROLLED_BACK || model->trusts_index)) {
        body->is_falsely_confirmed = body->state == MODEL_ROLLED_BACK;
        body->synced = body->synced || (action->body_call.flags & BODY_DURABLE) != 0;
    } else if (action->body_call.size != 0) {
        const struct body_call *call = &action->body_call;
        event->bytes = blob_copy(slice_of(body->bytes->data + call->offset, call->size));
        event->bytes->data[0] ^= body->state != MODEL_INTACT;
        model->bytes_read += call->size;
    } else if (body->state == MODEL_INTACT) {
        model->bytes_read += body->bytes->size;
        event->bytes = blob_ref(body->bytes);
    } else {
        body->state = MODEL_BAD;
        model->corrupt++;
        event->status = -ENODATA;
        return true;
    }
    return false;
}

static void measure(const struct body_model *model, const struct disk *index, struct slice key,
                    struct core_event *event)
{
    const struct disk_space *space = &index->spaces[DISK_BODIES];
    const struct model_body *body = body_model_find(model, index, key);
    if (disk_get(index, DISK_BODIES, key) == NULL) {
        event->status = -ENOENT;
        return;
    }
    struct slice origin = origin_of(&space->pairs[disk_find(index, DISK_BODIES, key)]);
    for (size_t at = 0; at < space->count; at++)
        event->usage.keys += slice_equal(origin_of(&space->pairs[at]), origin);
    if (event->usage.keys > 1)
        event->bytes = blob_copy(origin);
    if (seems_readable(model, body)) {
        event->usage.bytes = body->bytes->size;
        event->usage.pools = 1U << (model->has_own_devices ? SPACE_BODIES : SPACE_METADATA);
    }
}

static struct slice owned_copy(struct slice bytes)
{
    return slice_of(base_copy(bytes.data, bytes.size), bytes.size);
}

static void list_missing(const struct body_model *model, const struct disk *index,
                         const struct action *action, struct core_event *event)
{
    const struct disk_space *space = &index->spaces[DISK_BODIES];
    struct scan_pair *pairs =
        base_alloc((min_size(action->limit, space->count) + 1) * sizeof *pairs);
    event->type = EVENT_SCANNED;
    event->pairs = pairs;
    for (size_t at = 0; at < space->count && !event->more; at++) {
        struct slice key = blob_slice(space->pairs[at].key);
        const struct model_body *body = body_at(model, space->pairs[at].value);
        bool listed =
            body == NULL || body->state == MODEL_BAD || model->disks[body->disk] == DISK_FAILED;
        if (!listed || slice_compare(key, blob_slice(action->key)) <= 0)
            continue;
        if (event->pair_count == action->limit)
            event->more = true;
        else
            pairs[event->pair_count++] = (struct scan_pair){owned_copy(key), owned_copy(key)};
    }
}

bool body_model_serve(struct body_model *model, const struct disk *index,
                      const struct action *action, struct core_event *ret_event)
{
    ret_event->type = EVENT_BODY;
    ret_event->resume = action->resume;
    switch (action->body_call.kind) {
    case BODY_STAGE:
        stage(model, action, ret_event);
        break;
    case BODY_LOAD:
    case BODY_CHECK:
        return load_or_check(model, index, action, ret_event);
    case BODY_FLUSH:
        body_model_sync(model);
        break;
    case BODY_LIST_MISSING:
        list_missing(model, index, action, ret_event);
        break;
    case BODY_SCRUB:
        model->scrubbed += index->spaces[DISK_BODIES].count;
        return body_model_scrub(model);
    case BODY_DRAIN:
        model->drain_steps++;
        ret_event->status = -ENOENT;
        break;
    case BODY_MEASURE:
        measure(model, index, blob_slice(action->key), ret_event);
        break;
    case BODY_UNSTAGE:
        break;
    }
    return false;
}

const struct body_report *body_model_report(struct body_model *model, const struct disk *index)
{
    const struct disk_space *space = &index->spaces[DISK_BODIES];
    struct body_report *report = &model->report;
    report->missing = report->unverified = 0;
    report->corrupt = model->corrupt;
    report->scrubbed = model->scrubbed;
    report->disk_count = MODEL_DISKS;
    for (unsigned i = 0; i < MODEL_DISKS; i++) {
        report->disks[i].state = model->disks[i];
        report->disks[i].bodies = 0;
        snprintf(report->disks[i].path, sizeof report->disks[i].path, "/disk%u", i);
    }
    for (size_t at = 0; at < space->count; at++) {
        const struct model_body *body = body_at(model, space->pairs[at].value);
        report->missing += !seems_readable(model, body);
        report->unverified += seems_readable(model, body) && model->is_in_doubt[body->disk];
        if (body != NULL)
            report->disks[body->disk].bodies++;
    }
    return report;
}

void body_model_lose_unsynced(struct body_model *model)
{
    for (size_t i = 0; i < model->count; i++)
        if (!model->bodies[i].synced)
            model->bodies[i].state = MODEL_BAD;
}

void body_model_sync(struct body_model *model)
{
    for (size_t i = 0; i < model->count; i++)
        model->bodies[i].synced =
            model->bodies[i].synced || seems_readable(model, &model->bodies[i]);
}

void body_model_roll_back(struct body_model *model, unsigned disk, size_t count)
{
    model->is_in_doubt[disk] = true;
    for (size_t i = count; i < model->count; i++)
        if (model->bodies[i].disk == disk && model->bodies[i].state != MODEL_BAD)
            model->bodies[i].state = MODEL_ROLLED_BACK;
}

bool body_model_scrub(struct body_model *model)
{
    uint64_t before = model->corrupt;
    bool was_in_doubt = false;
    for (unsigned i = 0; i < MODEL_DISKS; i++) {
        was_in_doubt = was_in_doubt || model->is_in_doubt[i];
        model->is_in_doubt[i] = false;
    }
    for (size_t i = 0; i < model->count; i++) {
        if (model->bodies[i].state == MODEL_BAD_UNNOTICED ||
            model->bodies[i].state == MODEL_ROLLED_BACK) {
            model->bodies[i].state = MODEL_BAD;
            model->corrupt++;
        }
    }
    return model->corrupt != before || was_in_doubt;
}

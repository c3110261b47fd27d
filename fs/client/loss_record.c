/* loss_record: see loss_record.h. A change is a read and a conditional put, which are repeated
 * after a conflict. */
#include "client/loss_record.h"

#include "loss_spool.h"
#include "rules/delegation.h"

#include <stdlib.h>

#define KEY_ACKNOWLEDGED ".toystore/config/losses-acknowledged"

enum { TRIES_MAX = 50 };

struct record_call {
    struct remote *remote;
    const char *key;
    unsigned deadline_ms;
    struct loss_list *list;
    struct toystore_op version; /* zero: there is no record */
    enum toystore_status status;
};

static void call_on_result(void *arg, const struct toystore_result *result)
{
    ((struct record_call *)arg)->status = result->status;
}

static void call_on_read(void *arg, const struct toystore_result *result)
{
    struct record_call *call = arg;
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    call->status = result->status == TOYSTORE_NOT_FOUND ? TOYSTORE_OK : result->status;
    call->version = exists ? result->versions[0].op : (struct toystore_op){0};
    loss_list_clear(call->list);
    if (exists)
        loss_list_decode(slice_public(result->versions[0].value), call->list);
}

static void call_run(struct record_call *call, struct toystore_request request,
                     toystore_done_fn *done)
{
    request.key = slice_to_public(slice_str(call->key));
    request.deadline_ms = call->deadline_ms;
    if (!remote_call(call->remote, &request, done, call))
        call->status = TOYSTORE_STOPPING;
}

/* If the only copy of the record is corrupt, its version is still known, but not its value. It then
 * reads as one loss, whose acknowledgement replaces it. */
static bool call_read(struct record_call *call)
{
    call_run(call, (struct toystore_request){.type = TOYSTORE_GET, .strict = 1}, call_on_read);
    if (call->status == TOYSTORE_IO)
        call_run(call, (struct toystore_request){.type = TOYSTORE_STAT, .strict = 1}, call_on_read);
    return call->status == TOYSTORE_OK;
}

static void call_write(struct record_call *call)
{
    struct buf value = {0};
    loss_list_encode(call->list, &value);
    struct toystore_version version = {.kind = TOYSTORE_INTERNAL,
                                       .value = slice_to_public(buf_slice(&value))};
    struct toystore_request put = put_of_version(
        slice_str(call->key), &version, call->version.sequence != 0 ? &call->version : NULL);
    put.durable = true;
    call_run(call, put, call_on_result);
    buf_free(&value);
}

static enum toystore_status read_list(struct remote *remote, const char *key, unsigned deadline_ms,
                                      struct loss_list *list)
{
    struct record_call call = {
        .remote = remote, .key = key, .deadline_ms = deadline_ms, .list = list};
    call_read(&call);
    return call.status;
}

static enum toystore_status add_to_list(struct remote *remote, const char *key,
                                        unsigned deadline_ms, const struct loss_list *losses)
{
    struct record_call call = {.remote = remote,
                               .key = key,
                               .deadline_ms = deadline_ms,
                               .list = base_alloc(sizeof *call.list),
                               .status = TOYSTORE_CONFLICT};
    for (unsigned i = 0; i < TRIES_MAX && call.status == TOYSTORE_CONFLICT && call_read(&call);
         i++) {
        loss_list_merge(call.list, losses);
        call_write(&call);
    }
    loss_list_clear(call.list);
    free(call.list);
    return call.status == TOYSTORE_CONFLICT ? TOYSTORE_BUSY : call.status;
}

enum toystore_status loss_record_read(struct remote *remote, unsigned deadline_ms,
                                      struct loss_list *list)
{
    return read_list(remote, KEY_LOSSES, deadline_ms, list);
}

enum toystore_status loss_record_read_acknowledged(struct remote *remote, unsigned deadline_ms,
                                                   struct loss_list *list)
{
    return read_list(remote, KEY_ACKNOWLEDGED, deadline_ms, list);
}

/* Mirrors and incremental backups must find a loss in one of the two lists at any time. */
static enum toystore_status copy_to_acknowledged(struct remote *remote, uint64_t number,
                                                 const struct loss_list *record)
{
    struct loss_list *first = base_copy(record, sizeof *record); /* it borrows the paths */
    while (first->count > 0 && first->items[first->count - 1].number > number)
        first->count--;
    enum toystore_status status =
        first->count > 0 ? add_to_list(remote, KEY_ACKNOWLEDGED, 0, first) : TOYSTORE_OK;
    free(first);
    return status;
}

enum toystore_status loss_record_acknowledge(struct remote *remote, uint64_t number,
                                             struct loss_list *list)
{
    struct record_call call = {
        .remote = remote, .key = KEY_LOSSES, .list = list, .status = TOYSTORE_CONFLICT};
    for (unsigned i = 0; i < TRIES_MAX && call.status == TOYSTORE_CONFLICT && call_read(&call);
         i++) {
        if (number > list->last_number)
            return TOYSTORE_NOT_FOUND;
        call.status = copy_to_acknowledged(remote, number, list);
        if (call.status == TOYSTORE_OK && loss_list_acknowledge(list, number) > 0)
            call_write(&call);
    }
    return call.status == TOYSTORE_CONFLICT ? TOYSTORE_BUSY : call.status;
}

enum toystore_status loss_record_add(struct remote *remote, unsigned deadline_ms,
                                     const struct loss_list *losses)
{
    return add_to_list(remote, KEY_LOSSES, deadline_ms, losses);
}

struct delivery {
    struct remote *remote;
    unsigned deadline_ms;
    enum toystore_status status;
    struct loss_list spooled;
    struct loss_list *undelivered;
    size_t delivered_files;
};

static bool deliver_file(void *arg, struct slice bytes)
{
    struct delivery *delivery = arg;
    loss_list_decode(bytes, &delivery->spooled);
    if (delivery->status == TOYSTORE_OK) /* after one failure, the other files wait too */
        delivery->status =
            loss_record_add(delivery->remote, delivery->deadline_ms, &delivery->spooled);
    if (delivery->status != TOYSTORE_OK)
        loss_list_merge(delivery->undelivered, &delivery->spooled);
    delivery->delivered_files += delivery->status == TOYSTORE_OK;
    return delivery->status == TOYSTORE_OK;
}

bool loss_record_deliver(struct remote *remote, unsigned deadline_ms, const char *cluster,
                         struct loss_list *undelivered)
{
    struct delivery *delivery = base_alloc(sizeof *delivery);
    delivery->remote = remote;
    delivery->deadline_ms = deadline_ms;
    delivery->status = TOYSTORE_OK;
    delivery->undelivered = undelivered;
    loss_spool_take_all(cluster, deliver_file, delivery);
    loss_list_clear(&delivery->spooled);
    bool has_delivered = delivery->delivered_files > 0;
    free(delivery);
    return has_delivered;
}
